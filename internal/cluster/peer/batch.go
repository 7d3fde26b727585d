package peer

import (
	"context"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
)

// Batch collects settings for one layout change, because a layout change costs about as much for a thousand settings as
// for one setting. See [Options.Batch]. The zero value is empty. A Batch is not safe for concurrent use.
type Batch struct{ settings []layout.Setting }

// Add appends a setting.
func (b *Batch) Add(s layout.Setting) { b.settings = append(b.settings, s) }

// Len returns the number of settings. A batch with more than [layout.MaxSettings] is refused.
func (b *Batch) Len() int { return len(b.settings) }

// Commit applies all settings of a batch or none, and empties the batch. The settings must either all change buckets, or all
// change quotas. Commit waits like [Peer.SetBucket] or [Peer.ChangeSettingOnce]. The Watch may be nil.
func (p *Peer) Commit(ctx context.Context, b *Batch, why string, w *Watch) error {
	q := &status.ChangeRequest{Batch: b.settings, Why: why}
	b.settings = nil
	switch changes := layout.BucketChanges(q.Batch); {
	case len(q.Batch) == 0:
		return nil
	case len(changes) == 0:
		return p.ChangeSettingOnce(ctx, q, w)
	default:
		return p.setBuckets(ctx, q, changes, w)
	}
}
