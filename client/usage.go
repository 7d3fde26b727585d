package client

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/bucketusage"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// Usage describes the contents of a bucket. Sizes are those of one replica. A copy counts with its
// full size even if it shares its chunks with another object.
type Usage struct {
	Objects      int64 `json:"objects"`       // current objects
	Bytes        int64 `json:"bytes"`         // size of the current objects
	Versions     int64 `json:"versions"`      // noncurrent versions and delete markers
	VersionBytes int64 `json:"version_bytes"` // size of the noncurrent versions
	// UploadBytes is the size of the chunks that no record lists. Such a chunk either belongs to an unfinished upload,
	// or awaits garbage collection because compaction has dropped its object. UploadBytes is a lower bound.
	UploadBytes int64 `json:"upload_bytes"`
	// ChunkBytes is the size of all stored chunks, including the chunks of objects, versions and uploads, and the
	// chunks that await garbage collection.
	ChunkBytes int64 `json:"chunk_bytes"`
	// StoredBytes is TotalBytes minus the bytes that compression saves, before replication or erasure coding. It equals
	// TotalBytes if nothing is compressed. Quotas ignore it. While objects share chunks, or the retained history includes
	// large objects, StoredBytes is an estimate that applies the average compression ratio of the bucket's chunks.
	StoredBytes int64 `json:"stored_bytes"`
	// Estimated reports that the numbers are extrapolated from a subset of the backends, because every group has a
	// backend that is down or is receiving a token range.
	Estimated bool `json:"estimated,omitempty"`
}

// TotalBytes returns the bytes that count towards the bucket's quota.
func (u Usage) TotalBytes() int64 { return u.Bytes + u.VersionBytes + u.UploadBytes }

// TotalObjects returns the objects that count towards the bucket's quota.
func (u Usage) TotalObjects() int64 { return u.Objects + u.Versions }

// Usage returns the usage of a bucket. It reads counters, so its cost does not depend on the number of
// objects. The counters come from one group, and lack the writes that this group has not received yet.
// The client needs the right to read or to write the bucket.
//
// Kinds of errors: Invalid, Denied, NoQuorum, Canceled.
func (s *Session) Usage(ctx context.Context, bucket string) (Usage, error) {
	if err := foci.ValidateBucket(bucket); err != nil {
		return Usage{}, err
	}
	round, err := s.collectUsage(ctx, []string{bucket})
	if err != nil {
		return Usage{}, err
	}
	return usageIn(ctx, round, bucket)
}

// Usages returns the usage of all buckets on which the client has a right, in one round of requests.
// It omits empty buckets and the cluster's reserved buckets. See [Session.Usage].
func (s *Session) Usages(ctx context.Context) (map[string]Usage, error) { return s.UsagesOf(ctx) }

// UsagesOf is like [Session.Usages], but reads only the counters of up to 1,024 given buckets. The client needs a right
// on each of them. If no bucket is given, it reads all counters.
func (s *Session) UsagesOf(ctx context.Context, buckets ...string) (map[string]Usage, error) {
	if err := bucketusage.CheckSelection(buckets); err != nil {
		return nil, err
	}
	round, err := s.collectUsage(ctx, buckets)
	if err != nil {
		return nil, err
	}
	// A bucket whose backends are all down must not look empty. The empty name stands for the buckets
	// on the default groups.
	names := buckets
	if len(names) == 0 {
		names = slices.AppendSeq(append(round.Names(), ""), maps.Keys(s.client.layout.Load().Buckets))
	}
	all := map[string]Usage{}
	for _, name := range names {
		u, err := usageIn(ctx, round, name)
		if err != nil {
			return nil, err
		}
		if u != (Usage{Estimated: u.Estimated}) {
			all[name] = u
		}
	}
	return all, nil
}

// usageCall returns a function that sends a request for counters to one backend.
func (s *Session) usageCall(deadline time.Duration) bucketusage.Call {
	return s.client.peer.UsageCall(deadline, s.maxOutage())
}

// collectUsage asks the backends for their counters, and repeats that if a node has a newer layout.
func (s *Session) collectUsage(ctx context.Context, buckets []string) (*bucketusage.Round, error) {
	p, deadline := s.client.peer, s.deadline(ctx)
	call := s.usageCall(deadline)
	for {
		l := s.client.layout.Load()
		round := bucketusage.Collect(ctx, bucketusage.Request{Layout: l, Buckets: buckets, Call: call, IsDown: p.IsDown})
		epoch := peer.StaleEpoch(round.Err())
		if epoch <= l.Epoch {
			return round, nil
		}
		if err := p.AwaitLayout(ctx, epoch, deadline); err != nil {
			return nil, err
		}
	}
}

func usageIn(ctx context.Context, round *bucketusage.Round, bucket string) (Usage, error) {
	sum, err := round.Of(bucket)
	if err != nil {
		err = orCanceled(ctx, err)
		where := "of all buckets"
		if bucket != "" {
			where = "of bucket " + bucket
		}
		return Usage{}, &foci.Error{Kind: foci.KindOf(err), Op: "usage", Where: where, Msg: err.Error(), Err: foci.Cause(err)}
	}
	return Usage{
		Objects: sum.Objects, Bytes: sum.Bytes, Versions: sum.Versions, VersionBytes: sum.VersionBytes,
		UploadBytes: sum.UploadBytes(), ChunkBytes: sum.ChunkBytes, StoredBytes: sum.StoredTotal(), Estimated: !sum.Exact,
	}, nil
}
