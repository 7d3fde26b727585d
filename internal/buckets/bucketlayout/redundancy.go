package bucketlayout

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/bucketusage"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Redundancy describes how much disk space a bucket takes, and how many more failures it survives.
type Redundancy struct {
	// Code is the bucket's erasure code, such as "4+2". It is empty for a replicated bucket.
	Code string `json:"code,omitempty"`
	// State is "replicated", or the state of the erasure coding: "growing", "coding", "recoding", "expanding" or "leaving".
	State string `json:"state"`
	// ContentBytes is the size of one full copy of the bucket, before compression. Chunks that several objects share count once.
	ContentBytes int64 `json:"content_bytes"`
	// SavedBytes is the part of ContentBytes that compression saves.
	SavedBytes int64 `json:"saved_bytes,omitempty"`
	// DiskBytes is the size of all copies and shards, as the backends count them. It excludes record headers, the index,
	// and the history and garbage that compaction removes.
	DiskBytes int64 `json:"disk_bytes"`
	// DiskPerByte is DiskBytes divided by ContentBytes, or 0 if the bucket has no content.
	DiskPerByte float64 `json:"disk_per_byte"`
	// WaitingBytes is the content that the slowest group has yet to convert, to shards or to full copies. It counts
	// compressed content with its stored size.
	WaitingBytes int64 `json:"waiting_bytes"`
	// Scanning reports that a backend is still counting, so WaitingBytes and LostRecords may be too low.
	Scanning bool `json:"scanning,omitempty"`
	// MissingShards counts the shards that working backends have to rebuild.
	MissingShards int64 `json:"missing_shards"`
	// LostRecords counts the records whose missing shards cannot be rebuilt from the backends that respond.
	LostRecords int64 `json:"lost_records"`
	// UnavailableBackends counts the bucket's backends that are down, being refilled or out of quorum. Their part of
	// DiskBytes is extrapolated, and their shards do not count in MissingShards.
	UnavailableBackends int `json:"unavailable_backends"`
	// Tolerance is a lower bound. A backend that lacks a shard of the bucket, or has a damaged record, counts as
	// failed. Except in a file system, its fields Nodes and Disks also account for the default groups, which store the
	// users and the settings that S3 needs.
	Tolerance report.Tolerance `json:"tolerance"`
	// ObjectTolerance is like Tolerance for clients other than S3, which reach the objects without the default groups.
	ObjectTolerance report.Tolerance `json:"object_tolerance"`
}

// RedundancyOf returns the redundancy of a bucket. It reads counters, and waits up to three seconds for a backend that does
// not respond. The client needs the right to read or to write the bucket.
//
// Kinds of errors: Invalid, Denied, NoQuorum, Canceled.
func RedundancyOf(ctx context.Context, s *client.Session, bucket string) (Redundancy, error) {
	if err := foci.ValidateBucket(bucket); err != nil {
		return Redundancy{}, err
	}
	l, inv, err := takeInventory(ctx, s, []string{bucket})
	if err != nil {
		return Redundancy{}, err
	}
	return redundancyIn(ctx, l, inv, bucket)
}

// Redundancies returns the redundancy of the buckets that [client.Session.Usages] reports, in one round of requests. It omits a
// bucket if none of its backends responds. See [RedundancyOf].
func Redundancies(ctx context.Context, s *client.Session) (map[string]Redundancy, error) {
	return RedundanciesOf(ctx, s)
}

// RedundanciesOf is like [Redundancies] for the buckets that [client.Session.UsagesOf] reports.
func RedundanciesOf(ctx context.Context, s *client.Session, buckets ...string) (map[string]Redundancy, error) {
	if err := bucketusage.CheckSelection(buckets); err != nil {
		return nil, err
	}
	l, inv, err := takeInventory(ctx, s, buckets)
	if err != nil {
		return nil, err
	}
	all := map[string]Redundancy{}
	for _, name := range inv.Names() {
		if r, err := redundancyIn(ctx, l, inv, name); err == nil {
			all[name] = r
		}
	}
	return all, nil
}

// takeInventory asks all backends for their counters, and repeats that if a node has a newer layout.
func takeInventory(ctx context.Context, s *client.Session, buckets []string) (*layout.Snapshot, *bucketusage.Inventory, error) {
	p := peer.Of(s.Client())
	deadline := deadlineOf(ctx, s)
	for {
		l := p.Layout()
		hardware := func() (layout.Places, map[foci.BackendID][]uint64) { return p.Hardware(ctx, l.NodeIDs()) }
		inv := bucketusage.TakeInventory(ctx, bucketusage.Request{Layout: l, Buckets: buckets, Call: usageCall(s, deadline)}, hardware)
		if ctx.Err() != nil { // The backends that had not responded yet would seem to be down.
			return nil, nil, peer.Canceled(context.Cause(ctx))
		}
		epoch := peer.StaleEpoch(inv.Err())
		if epoch <= l.Epoch {
			return l, inv, nil
		}
		if err := p.AwaitLayout(ctx, epoch, deadline); err != nil {
			return nil, nil, err
		}
	}
}

func redundancyIn(ctx context.Context, l *layout.Snapshot, inv *bucketusage.Inventory, bucket string) (Redundancy, error) {
	r, err := inv.Of(bucket)
	if err = peer.OrCanceled(ctx, err); err != nil {
		return Redundancy{}, &foci.Error{Kind: foci.KindOf(err), Op: "redundancy", Where: "of bucket " + bucket, Msg: err.Error(), Err: foci.Cause(err)}
	}
	out := Redundancy{
		State: "replicated", ContentBytes: r.ContentBytes, SavedBytes: r.SavedBytes,
		DiskBytes: r.DiskBytes, WaitingBytes: r.WaitingBytes, Scanning: r.Scanning,
		MissingShards: r.MissingShards, LostRecords: r.LostRecords, UnavailableBackends: r.Unavailable,
		Tolerance: report.Tolerance(r.Tolerance), ObjectTolerance: report.Tolerance(r.ObjectTolerance),
	}
	if scheme := l.SchemeOf(bucket); scheme.HasTwoCodes() {
		out.Code, out.State = l.TargetOf(bucket).Erasure(), string(erasure.Recoding)
	} else if scheme != nil {
		out.Code, out.State = scheme.Code.String(), string(scheme.State)
	}
	if r.ContentBytes > 0 {
		out.DiskPerByte = float64(r.DiskBytes) / float64(r.ContentBytes)
	}
	return out, nil
}
