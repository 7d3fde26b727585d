package account

import (
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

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
