package topology

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/report"
)

// CollectOptions are the options of [Collect]. The zero value aborts no upload that can still be
// completed.
type CollectOptions struct {
	// AbortUploads aborts the unfinished uploads that began more than AbortOlderThan ago. Completing such
	// an upload then fails with Gone. Each part of a multipart upload has its own age.
	AbortUploads   bool
	AbortOlderThan time.Duration
	// AwaitExpiry waits until the history of recent deletions has expired, unless the history age is
	// longer than two minutes. A node whose disk is nearly full always waits.
	AwaitExpiry bool
	// DeletedOnly frees only the chunks of deleted and replaced objects. The nodes neither wait nor look
	// for abandoned uploads. It cannot be combined with AbortUploads or AwaitExpiry.
	DeletedOnly bool
	// Progress, if not nil, receives the reports while nodes are still working.
	Progress func([]peer.ProcessStatus[report.CollectionReport])
}

const (
	collectPoll    = 100 * time.Millisecond // interval at which Collect asks the nodes for progress
	collectTimeout = 10 * time.Second       // timeout of one such request
)

// Collect makes every node free the chunks that no object uses, and waits until the nodes have
// finished. Compaction then reclaims the disk space; see [Compactions]. Nodes also collect
// automatically. Collect requires administrator rights.
//
// The result has one entry for each node, in layout order, except for the nodes whose backends are all vacant.
// A node that did not take part has an error instead of a report. If ctx ends, the nodes still finish the collection.
func Collect(ctx context.Context, c *client.Client, o CollectOptions) ([]peer.ProcessStatus[report.CollectionReport], error) {
	switch {
	case o.AbortOlderThan < 0, o.AbortOlderThan > 0 && !o.AbortUploads:
		return nil, foci.Errorf(foci.Invalid, "AbortOlderThan is %v: it must not be negative, and needs AbortUploads", o.AbortOlderThan)
	case o.DeletedOnly && (o.AbortUploads || o.AwaitExpiry):
		return nil, foci.Errorf(foci.Invalid, "DeletedOnly cannot be combined with AbortUploads or AwaitExpiry")
	}
	snap := peer.Of(c).Layout()
	nodes := storageNodes(snap)
	all := make([]peer.ProcessStatus[report.CollectionReport], len(nodes))
	topic := status.CollectRequest{Abort: o.AbortUploads, OlderThan: o.AbortOlderThan, Await: o.AwaitExpiry, ManifestsOnly: o.DeletedOnly}.Topic()
	running := func(p peer.ProcessStatus[report.CollectionReport]) bool { return p.Is != nil && p.Is.Running }
	for first := true; ; first, topic = false, status.AskCollect {
		one, cancel := context.WithTimeout(ctx, collectTimeout)
		for i, p := range peer.Ask[report.CollectionReport](one, c, snap, nodes, topic) {
			if p.Is != nil && !p.Is.Running && p.Is.Ended.IsZero() {
				p.Is, p.Error = nil, "the node restarted during the collection"
			}
			if first || running(all[i]) {
				all[i] = p
			}
		}
		cancel()
		if ctx.Err() != nil {
			return all, peer.Canceled(context.Cause(ctx))
		}
		if !slices.ContainsFunc(all, running) {
			return all, nil
		}
		if o.Progress != nil {
			o.Progress(slices.Clone(all))
		}
		wait.For(ctx, collectPoll)
	}
}
