package mount

import (
	"testing"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// sharedACL returns an ACL that corresponds to a mode, and has a further entry for user 7.
func sharedACL(mode, userPerm uint16) []byte {
	return fsformat.ACL{
		{Tag: fsformat.ACLOwner, Perm: mode >> 6},
		{Tag: fsformat.ACLUser, Perm: userPerm, ID: 7},
		{Tag: fsformat.ACLOwningGroup},
		{Tag: fsformat.ACLMask, Perm: mode >> 3 & 7},
		{Tag: fsformat.ACLOther, Perm: mode & 7},
	}.Encode()
}

func settingXattr(ino Ino, name string, value []byte) func(*Call) error {
	return func(c *Call) error { return c.SetXattr(ino, name, value, 0) }
}

func (h *host) expectAccess(ino Ino, mode uint32, acl []byte) {
	h.w.t.Helper()
	a, err := result(h, func(c *Call) (Attr, error) { return c.GetAttr(ino) })
	check(h.w.t, "getattr", err, nil)
	check(h.w.t, "mode", a.Mode&fsformat.ModePerm, mode)
	check(h.w.t, "ACL", a.ACL, string(acl))
}

func TestStoredACLsNeedFormat2(t *testing.T) {
	w := newWorld(t)
	a, b := w.mount(), w.mount()
	dir := fsformat.Root
	minimal := fsformat.ACL{{Tag: fsformat.ACLOwner, Perm: 7}, {Tag: fsformat.ACLOwningGroup, Perm: 1}, {Tag: fsformat.ACLOther}}.Encode()
	b.must(settingXattr(dir, fsformat.AccessACL, minimal))
	check[error](t, "access ACL", b.do(settingXattr(dir, fsformat.AccessACL, sharedACL(0o750, 7))), EOPNOTSUPP)
	check[error](t, "default ACL", b.do(settingXattr(dir, fsformat.DefaultACL, minimal)), EOPNOTSUPP)
	a.expectAccess(dir, 0o710, nil)

	a.must((*Call).Freeze)
	a.must((*Call).Upgrade)
	a.must((*Call).EndFreeze)
	b.must(settingXattr(dir, fsformat.AccessACL, sharedACL(0o750, 7)))
	a.expectAccess(dir, 0o750, sharedACL(0o750, 7))
}

// The kernel refuses these calls itself, so only a program that uses the machine directly can make them.
func TestInvalidACLCalls(t *testing.T) {
	h := newWorld(t).mount()
	h.must((*Call).Upgrade)
	create := func(name string, n NewNode) Ino {
		a, err := result(h, func(c *Call) (Attr, error) { return c.Create(fsformat.Root, name, n) })
		check(t, "create", err, nil)
		return a.Ino
	}
	file, link := create("f", NewNode{Mode: fsformat.ModeRegular}), create("l", NewNode{Mode: fsformat.ModeSymlink, Target: "f"})
	acl := sharedACL(0o777, 7)
	check[error](t, "symbolic link", h.do(settingXattr(link, fsformat.AccessACL, acl)), EOPNOTSUPP)
	check[error](t, "default ACL of a file", h.do(settingXattr(file, fsformat.DefaultACL, acl)), EACCES)
	check[error](t, "missing entries", h.do(settingXattr(file, fsformat.AccessACL, acl[:12])), EINVAL)
	check[error](t, "unknown version", h.do(settingXattr(file, fsformat.AccessACL, acl[4:])), EOPNOTSUPP)
	check[error](t, "too large", h.do(settingXattr(file, fsformat.AccessACL, make([]byte, 4100))), E2BIG)
	h.expectAccess(file, 0, nil)
}

func TestRevocationNeedsNoSpace(t *testing.T) {
	h := newWorld(t).mount()
	h.must((*Call).Upgrade)
	dir := h.mkdir(fsformat.Root, "d")
	h.must(settingXattr(dir, fsformat.AccessACL, sharedACL(0o770, 7)))
	h.SetSpace(SpaceReport{Full: EDQUOT})
	check[error](t, "a new ACL", h.do(settingXattr(dir, fsformat.DefaultACL, sharedACL(0o770, 7))), EDQUOT)
	h.must(settingXattr(dir, fsformat.AccessACL, sharedACL(0o770, 0)))
	h.expectAccess(dir, 0o770, sharedACL(0o770, 0))
}
