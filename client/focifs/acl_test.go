package focifs_test

import (
	"bytes"
	"io/fs"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestACLs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x := newFixture(t, focifs.CreateOptions{})
		a, b := x.open(focifs.Options{}), x.open(focifs.Options{AttrTimeout: time.Hour})
		withMask := func(mask uint16) []byte {
			return fsformat.ACL{
				{Tag: fsformat.ACLOwner, Perm: 6},
				{Tag: fsformat.ACLUser, Perm: 7, ID: 1000},
				{Tag: fsformat.ACLOwningGroup},
				{Tag: fsformat.ACLMask, Perm: mask},
				{Tag: fsformat.ACLOther},
			}.Encode()
		}
		wantMask := func(what string, mask uint16) {
			info, err := b.Stat("f")
			must(t, err)
			acl, err := b.GetXattr("f", fsformat.AccessACL)
			if info.Mode() != fs.FileMode(0o600|mask<<3) || !bytes.Equal(acl, withMask(mask)) {
				t.Errorf("after %s, the mode is %v and the ACL is %x, %v; want the mask %o", what, info.Mode(), acl, err, mask)
			}
		}
		// The new file inherits the current default ACL, although b has cached the directory without that ACL.
		must(t, errorOf(b.Stat(".")))
		must(t, a.SetXattr(".", fsformat.DefaultACL, withMask(7)))
		must(t, b.WriteFile("f", nil, 0o666))
		wantMask("WriteFile", 6)
		must(t, b.Chmod("f", 0o640))
		wantMask("Chmod", 4)
		must(t, b.SetXattr("f", fsformat.AccessACL, withMask(1)))
		wantMask("SetXattr", 1)
		must(t, b.RemoveXattr("f", fsformat.AccessACL))
		wantError(t, "a removed ACL", errorOf(b.GetXattr("f", fsformat.AccessACL)), syscall.ENODATA)
	})
}
