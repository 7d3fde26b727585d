package account

import (
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestLostRoleOnFullDisks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var full atomic.Bool
		writes := []errorfs.OpKind{errorfs.OpFileWrite, errorfs.OpFileWriteAt, errorfs.OpCreate, errorfs.OpFilePreallocate}
		r := startRig(t, func(c *node.Config) {
			c.FS = vfs.WithErrors(vfs.OS(), func(op vfs.Op) error {
				if full.Load() && slices.Contains(writes, op.Kind) && strings.Contains(op.Path, "segments") {
					return syscall.ENOSPC
				}
				return nil
			})
		})
		ctx, p := t.Context(), r.startProvider("full")
		login := must(r.logIn(p, "full", "r", "w"))(t)
		key := r.ownKey(login, "laptop")

		full.Store(true)
		must(r.logIn(p, "full", "r", "w"))(t)
		wantError(t, errorOf(r.logIn(p, "full", "r")), ErrLossNotStored, "foci doctor")

		full.Store(false)
		testwait.True(t, time.Minute, "the loss is stored without another login", func() bool {
			ring, ringErr := r.readKeyring(ctx, login.Identity.Owner())
			h, historyErr := r.readHistory(ctx, login.Identity.Owner())
			return ringErr == nil && historyErr == nil && ring.Keys[0].Login.Roles[1].Proof == "" && h.Lost["full-w"] != 0
		})
		wantRights(t, r.client(key), "photos=r")
		wantRights(t, must(r.Resolve(ctx, login.Identity, r.later()))(t), "photos=r")
	})
}

// freeSpace reports a chosen amount of free space.
type freeSpace struct {
	vfs.FS
	mib atomic.Uint64
}

func (f *freeSpace) GetDiskUsage(string) (pebblevfs.DiskUsage, error) {
	return pebblevfs.DiskUsage{AvailBytes: f.mib.Load() << 20, TotalBytes: 1 << 40}, nil
}

// The disk has only the room for revocations. A person must not be able to use up that room with repeated requests.
func TestOnlyANewLossUsesTheRoomForRevocations(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		disk := &freeSpace{FS: vfs.OS()}
		disk.mib.Store(1 << 20)
		r := startRig(t, func(c *node.Config) { c.FS = disk })
		ctx, p := t.Context(), r.startProvider("full")
		id := must(r.logIn(p, "full", "r", "w"))(t).Identity
		id.Roles = id.Roles[:1]
		// observe reports whether the observation has changed the history.
		observe := func(isLogin bool, lacks ...string) bool {
			_, before, _ := r.historyTable().Get(ctx, id.Owner())
			id.Since += 10
			check(t, r.noteLostRoles(ctx, observation{id: id, person: &openid.Person{Login: isLogin, AsOf: time.Unix(id.Since, 0), Lacks: lacks}}))
			bubble.Sleep(2 * observationInterval)
			_, after, err := r.historyTable().Get(ctx, id.Owner())
			check(t, err)
			return after != before
		}

		disk.mib.Store(7)
		bubble.Sleep(10 * time.Second)
		if !observe(false, "full-w") {
			t.Error("the loss that a token shows is not stored")
		}
		if observe(false, "full-w") {
			t.Error("a token that repeats the loss uses the room")
		}
		if !observe(true, "full-w") {
			t.Error("the loss that a login shows is not stored")
		}
		id.Roles = append(id.Roles, RoleGrant{Name: "full-w"})
		if observe(true) {
			t.Error("a login that gains a role uses the room")
		}
	})
}
