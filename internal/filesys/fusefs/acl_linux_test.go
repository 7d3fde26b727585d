package fusefs_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const alice, bob = 1000, 1001

// aclFor returns an ACL that admits only the owner and the given users. The corresponding mode is 0o770.
func aclFor(users ...uint32) []byte {
	acl := fsformat.ACL{{Tag: fsformat.ACLOwner, Perm: 7}}
	for _, id := range users {
		acl = append(acl, fsformat.ACLEntry{Tag: fsformat.ACLUser, Perm: 7, ID: id})
	}
	return append(acl, fsformat.ACL{{Tag: fsformat.ACLOwningGroup}, {Tag: fsformat.ACLMask, Perm: 7}, {Tag: fsformat.ACLOther}}...).Encode()
}

func shareWith(t *testing.T, path string, users ...uint32) {
	t.Helper()
	must(t, unix.Setxattr(path, fsformat.AccessACL, aclFor(users...), 0))
}

func wantReadable(t *testing.T, user int, path string, want bool) {
	t.Helper()
	var err error
	asUser(user, func() {
		var f *os.File
		if f, err = os.Open(path); err == nil {
			err = f.Close()
		}
	})
	if want && err != nil || !want && !errors.Is(err, unix.EACCES) {
		t.Errorf("user %d opens %s: got %v, want success: %v", user, path, err, want)
	}
}

// pinned returns a path through which the kernel reaches a file without a lookup on the mount.
func pinned(t *testing.T, path string) string {
	return fmt.Sprint("/proc/self/fd/", open(t, path, unix.O_PATH).Fd())
}

// Each change keeps the mode, so only the ACL shows the revocation.
func TestACLChangeReachesOtherMounts(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	a := c.mount()
	others := []*mounted{c.mountWith(volume.Options{AttrTimeout: -1}), c.mountWith(volume.Options{AttrTimeout: -1, ReadOnly: true})}
	write(t, a.path("f"), "")
	must(t, os.Mkdir(a.path("d"), 0o700))
	root := open(t, a.dir, os.O_RDONLY)
	for _, name := range []string{"f", "d", "."} {
		must(t, root.Sync())
		var paths []string
		for _, m := range append(others, a) {
			paths = append(paths, pinned(t, m.path(name)), m.path(name))
		}
		for _, user := range []uint32{alice, bob} {
			shareWith(t, a.path(name), user)
			must(t, root.Sync())
			for _, path := range paths {
				wantReadable(t, alice, path, user == alice)
				wantReadable(t, bob, path, user == bob)
			}
		}
	}
}

// When the kernel finds an inode under a new name, it renews the attributes but keeps its cached ACL.
func TestNewNameDoesNotProlongOldACL(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	write(t, a.path("f"), "")
	write(t, a.path("same page"), "")
	shareWith(t, a.path("f"), alice)
	path := pinned(t, b.path("f"))
	wantReadable(t, alice, path, true)

	shareWith(t, a.path("f"), bob)
	must(t, os.Link(a.path("f"), a.path("g")))
	wantContent(t, b.path("same page"), "")
	wantReadable(t, alice, b.path("g"), false)
	wantReadable(t, bob, path, true)
}

// The owning group has no access before or after the change. The old mode without the old ACL would admit the group.
func TestOldModeIsNotCombinedWithNewACL(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	write(t, a.path("f"), "")
	write(t, a.path("same page"), "")
	must(t, os.Chown(a.path("f"), 0, bob))
	shareWith(t, a.path("f"), alice)
	path := pinned(t, b.path("f"))

	must(t, os.Chmod(a.path("f"), 0o700))
	must(t, unix.Removexattr(a.path("f"), fsformat.AccessACL))
	wantContent(t, b.path("same page"), "")
	wantReadable(t, bob, path, false)
}

func TestACLsInSnapshotsAndSubdirectories(t *testing.T) {
	c := newCluster(t)
	m := c.mount()
	must(t, os.Mkdir(m.path("d"), 0o700))
	write(t, m.path("f"), "")
	for name, user := range map[string]uint32{"alice": alice, "bob": bob} {
		shareWith(t, m.path("d"), user)
		shareWith(t, m.path("f"), user)
		_, err := m.volume.CreateSnapshot(t.Context(), name)
		must(t, err)
	}
	shareWith(t, m.path("d"), bob)
	for path, user := range map[string]int{
		m.path(".snapshots/alice/f"):                             alice,
		m.path(".snapshots/alice/d"):                             alice,
		m.path(".snapshots/bob/f"):                               bob,
		c.mountWith(volume.Options{Snapshot: "alice"}).path("f"): alice,
		c.mountWith(volume.Options{Subdir: "d"}).dir:             bob,
	} {
		wantReadable(t, alice, path, user == alice)
		wantReadable(t, bob, path, user == bob)
	}
	old := m.path(".snapshots/alice/f")
	wantErrno(t, "setting an ACL", unix.Setxattr(old, fsformat.AccessACL, aclFor(bob), 0), unix.EROFS)
	wantErrno(t, "removing an ACL", unix.Removexattr(old, fsformat.AccessACL), unix.EROFS)
	run(t, exec.Command("cp", "-a", old, m.path("restored")))
	wantReadable(t, alice, m.path("restored"), true)
	wantReadable(t, bob, m.path("restored"), false)
}

func TestACLClearsSetgidOutsideTheGroup(t *testing.T) {
	t.Parallel()
	path := newCluster(t).mount().path("f")
	write(t, path, "")
	for user, want := range map[int]uint32{0: 0o2770, alice: 0o770, bob: 0o2770, 1002: 0o2770} {
		must(t, os.Chown(path, user, bob))
		must(t, unix.Chmod(path, 0o2755))
		var err error
		asMember(user, func() { err = unix.Setxattr(path, fsformat.AccessACL, aclFor(7), 0) })
		if got := stat(t, path).Mode & 0o7777; err != nil || got != want {
			t.Errorf("user %d: got mode %o, %v; want %o", user, got, err, want)
		}
	}
}

func TestLargestACL(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	a := c.mount()
	var users []uint32
	for i := range uint32(507) {
		users = append(users, bob+i)
	}
	shareWith(t, a.dir, users...)
	wantErrno(t, "one more entry", unix.Setxattr(a.dir, fsformat.AccessACL, aclFor(append(users, 9999)...), 0), unix.E2BIG)
	b, buf := c.mount(), make([]byte, 8192)
	if n, err := unix.Getxattr(b.dir, fsformat.AccessACL, buf); err != nil || !bytes.Equal(buf[:n], aclFor(users...)) {
		t.Errorf("got %d bytes, %v", n, err)
	}
	wantReadable(t, bob+506, b.dir, true)
	wantReadable(t, alice, b.dir, false)
}

func TestOwnerCausesNoRequestsForACLs(t *testing.T) {
	t.Parallel()
	m := newCluster(t).mount()
	got := m.count(func() {
		must(t, os.Mkdir(m.path("d"), 0o755))
		open(t, m.path("d/f"), os.O_CREATE)
		stat(t, m.path("d/f"))
	})
	if got["getxattr"] != 0 || got["create"] != 1 {
		t.Errorf("got requests %v", got)
	}
}
