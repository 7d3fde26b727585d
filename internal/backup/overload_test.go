package backup

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestOnlyTheDefaultPatienceIsExtended: progress extends neither the deadline of a short record nor
// any deadline of a restore whose patience the caller has set.
func TestOnlyTheDefaultPatienceIsExtended(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, cl := start(t, 1)
		for what, tc := range map[string]struct {
			patience time.Duration
			length   uint32
			extended bool
		}{
			"default": {0, 1 << 20, true},
			"short":   {0, 64 << 10, false},
			"set":     {2 * time.Minute, 1 << 20, false},
		} {
			o := Options{Patience: tc.patience}.defaults()
			cfg := quorum.Config{Plan: quorum.Plan{Groups: []foci.Group{1, 2, 3}}, Level: foci.Quorum, Deadline: time.Minute}
			want, deadline := peer.ProgressTimeout{}, time.Minute
			if tc.extended {
				want, deadline = peer.ProgressTimeout{Length: requestTimeout, Ends: time.Minute, Need: 2}, noDeadline
			}
			if got := newCluster(cl, &o).extendOnProgress(&cfg, tc.length); got != want || cfg.Deadline != deadline {
				t.Errorf("%s: timeout %+v and deadline %v, want %+v and %v", what, got, cfg.Deadline, want, deadline)
			}
		}
	})
}

// TestOverloadedRestoreSendsEachRecordOnce: a restore loads more at a time than a slow disk stores
// in 30 s. The first attempt of each record succeeds.
func TestOverloadedRestoreSendsEachRecordOnce(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, cl := startWith(t, 1, func(_ int, cfg *node.Config) {
			cfg.FS = vfs.WithErrors(vfs.OS(), func(op vfs.Op) error {
				if (op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData) && strings.Contains(op.Path, ".seg") {
					time.Sleep(2 * time.Second) // at most 8 MiB a second
				}
				return nil
			})
		})
		o, content := Options{}.defaults(), random(foci.MaxPayload, 1)
		l := newLoader(t.Context(), newCluster(cl, &o))
		var stores sync.WaitGroup
		for i := range 72 {
			r := record.Record{Name: key("%d", i), Payload: content}
			r.ID, r.Op, r.Size, r.Version.Time = foci.ObjectID(r.Name), record.OpPut, foci.MaxPayload, time.Now().UnixNano()
			r.Seal()
			stores.Go(func() {
				payload := peer.NewPayload(func() {})
				defer payload.Release()
				if err := l.writeRecord(&r, payload); err != nil {
					t.Error(err)
				}
			})
		}
		stores.Wait()
	})
}
