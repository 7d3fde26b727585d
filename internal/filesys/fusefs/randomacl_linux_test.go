package fusefs_test

import (
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// supplementary lists further groups of a user.
var supplementary = map[int][]int{1002: {1000, 1001}}

// asMember is like asUser, but also gives the thread the user's supplementary groups.
func asMember(id int, f func()) {
	asUser(id, func() {
		own, _ := unix.Getgroups()
		_ = unix.Setgroups(supplementary[id]) // Unlike syscall.Setgroups, this call changes only one thread.
		defer func() { _ = unix.Setgroups(own) }()
		f()
	})
}

func (a *actor) aclName() string { return pick(a, fsformat.AccessACL, fsformat.DefaultACL) }

// acl returns an encoded ACL, which is sometimes empty, invalid or equivalent to a mode.
func (a *actor) acl() []byte {
	var acl fsformat.ACL
	add := func(tag fsformat.ACLTag, count int) {
		for range count {
			perm := uint16(min(a.IntN(14), 7)) // Half of the entries allow everything, so that other calls can succeed.
			acl = append(acl, fsformat.ACLEntry{Tag: tag, Perm: perm, ID: 1000 + a.Uint32N(3)})
		}
	}
	masks := min(a.IntN(4), 1)
	add(fsformat.ACLOwner, 1)
	add(fsformat.ACLUser, masks*a.IntN(3))
	add(fsformat.ACLOwningGroup, 1)
	add(fsformat.ACLGroup, masks*a.IntN(3))
	add(fsformat.ACLMask, masks)
	add(fsformat.ACLOther, 1)
	switch i := a.IntN(len(acl)); a.IntN(12) {
	case 0:
		acl = nil
	case 1:
		acl = slices.Delete(acl, i, i+1)
	}
	return pick(a, acl).Encode()
}

func (a *actor) setACL() (any, error) {
	path, name := a.path(), a.aclName()
	if name == fsformat.DefaultACL && pick(a, "there", "there", "there", "root") == "root" {
		path = a.root
	}
	return nil, unix.Lsetxattr(path, name, a.acl(), pick(a, 0, 0, unix.XATTR_CREATE, unix.XATTR_REPLACE))
}

func (a *actor) fsetACL() (any, error) {
	fd, name, acl := *a.slot(), a.aclName(), a.acl()
	var st unix.Stat_t
	if unix.Fstat(fd, &st) == nil && st.Mode&unix.S_IFMT == unix.S_IFDIR && st.Nlink == 0 {
		return "removed directory", nil // Unlike ext4, a mount refuses every change of a removed directory.
	}
	return nil, unix.Fsetxattr(fd, name, acl, 0)
}

// describeACLs returns both ACLs of a file.
func describeACLs(path string) (text string) {
	buf := make([]byte, fsformat.MaxACL)
	for _, name := range []string{fsformat.AccessACL, fsformat.DefaultACL} {
		n, err := unix.Lgetxattr(path, name, buf)
		text += fmt.Sprintf(" (%x %v)", buf[:max(n, 0)], err)
	}
	return text
}

// describeRights lists the combinations of read, write and execute that each user is allowed.
func describeRights(path string) (text string) {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return " " + err.Error()
	}
	defer unix.Close(fd)
	for user := 1000; user <= 1003; user++ {
		text += fmt.Sprintf(" %d:", user)
		asMember(user, func() {
			for _, want := range []uint32{unix.R_OK, unix.W_OK, unix.X_OK, unix.R_OK | unix.W_OK} {
				if unix.Faccessat2(fd, "", want, unix.AT_EACCESS|unix.AT_EMPTY_PATH) == nil {
					text += fmt.Sprint(want)
				}
			}
		})
	}
	return text
}
