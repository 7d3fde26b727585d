package fusefs

import (
	"errors"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

func TestKernelWithoutACLs(t *testing.T) {
	fs := &fileSystem{capabilities: ^uint64(fuse.CAP_POSIX_ACL)}
	for acl, want := range map[string]uint32{"": 0o664, "any": 0o600} {
		var out fuse.Attr
		if fs.fillAttr(&out, &mount.Attr{Mode: 0o664, ACL: acl}); out.Mode != want {
			t.Errorf("ACL %q: got mode %o, want %o", acl, out.Mode, want)
		}
	}
	if err := (&request{fs: fs}).setACL(fsformat.AccessACL, nil, 0); !errors.Is(err, mount.EOPNOTSUPP) {
		t.Errorf("removing an ACL: got %v, want EOPNOTSUPP", err)
	}
}

func TestChangedACLSuspendsCaching(t *testing.T) {
	table := newNodeTable()
	lookup := func(acl string, want time.Duration) {
		t.Helper()
		a := &mount.Attr{Ino: 2, ACL: acl, Valid: time.Second}
		table.found(link{1, "f"}, a)
		sent, _ := table.aclOf(2)
		if got := table.sending(a); got != want || sent != acl {
			t.Errorf("got the timeout %v and the ACL %q, want %v and %q", got, sent, want, acl)
		}
	}
	lookup("first", time.Second)
	lookup("", 0)
	lookup("", 0)
	table.droppedACL(2)
	lookup("", time.Second)
	if table.forget(2, 4); len(table.acls) != 0 {
		t.Error("the table keeps the ACL of a forgotten inode")
	}
}
