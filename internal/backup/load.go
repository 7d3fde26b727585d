package backup

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/operation"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	maxBytesInFlight = 24 << 20 // limit per file
	minRecordCost    = 32 << 10 // minimum charge per record, which bounds the records in flight

	// noDeadline is a time far in the future, yet small enough that adding a duration does not overflow.
	noDeadline = math.MaxInt64 / 4
)

// loader stores the records of one file, several at a time.
type loader struct {
	*cluster
	ctx        context.Context
	end        context.CancelCauseFunc // cancels the load with the first error
	budget     *semaphore.Weighted
	storing    sync.WaitGroup
	shared     bool         // manifest records may share chunks, so replicas must rebuild their claims
	object     versionedLog // the object whose records are being stored
	lostChunks sync.Map     // lostChunks holds the versions of refused chunks. All chunks of an upload have one version.
}

func newLoader(ctx context.Context, c *cluster) *loader {
	l := &loader{cluster: c, budget: semaphore.NewWeighted(maxBytesInFlight)}
	l.ctx, l.end = context.WithCancelCause(ctx)
	return l
}

// store starts to store a record. A record that references chunks waits until all earlier records
// are stored, so that no reader sees the record without its chunks.
func (l *loader) store(r *record.Record) error {
	if r.Op != record.OpChunk {
		if r.ID != l.object.id {
			if err := l.completeObject(); err != nil {
				return err
			}
			l.object = versionedLog{id: r.ID, name: r.Name}
		}
		if !l.object.add(r) {
			return nil
		}
	}
	if r.Manifest {
		if l.storing.Wait(); l.lacksChunks(r) {
			l.failures.add(fmt.Errorf("%s: some of its chunks were not restored", describeRecord(r)))
			return nil
		}
	}
	cost := max(int64(r.Length), minRecordCost)
	if l.budget.Acquire(l.ctx, cost) != nil {
		return context.Cause(l.ctx)
	}
	// The slowest group may still be reading the payload after a quorum has acknowledged it.
	payload := peer.NewPayload(func() { l.budget.Release(cost) })
	l.storing.Go(func() {
		defer payload.Release()
		if err := l.retry(l.ctx, func() string { return describeRecord(r) }, func(int) error { return l.writeRecord(r, payload) }); err != nil {
			if foci.KindOf(err) == foci.BelowWatermark {
				err = &foci.Error{Kind: foci.BelowWatermark, Where: r.Name.String(), Msg: "the cluster refuses the backup's old versions, because garbage collection has run since the restore began", Err: err, Fix: "create a new cluster and restore again"}
			}
			if r.Op == record.OpChunk {
				l.lostChunks.Store(r.Version, true)
			}
			if err = l.failures.tolerate(err); err != nil {
				l.end(err)
			}
		}
	})
	return nil
}

func describeRecord(r *record.Record) string {
	return fmt.Sprintf("%v, %v %v", r.Name, r.Op, r.Version)
}

// lacksChunks reports whether the cluster has refused a chunk that a manifest record lists.
func (l *loader) lacksChunks(r *record.Record) bool {
	manifests, _ := record.DecodeManifestList(r.Payload) // The replicas refuse a malformed manifest record.
	return slices.ContainsFunc(manifests, func(m record.Manifest) bool {
		_, lost := l.lostChunks.Load(m.Version)
		return lost
	})
}

// settle blocks until all records so far are stored, and completes their object. The loader stays usable.
func (l *loader) settle() error {
	err := l.completeObject()
	l.object = versionedLog{}
	l.storing.Wait()
	return cmp.Or(err, context.Cause(l.ctx))
}

// wait blocks until all records are stored. It returns an error if a record could not be stored.
func (l *loader) wait() error {
	l.storing.Wait()
	err := context.Cause(l.ctx)
	l.end(nil)
	return err
}

// writeRecord sends a record to all groups of its bucket and waits for a quorum. The record keeps its
// original version, so storing it twice is harmless.
func (l *loader) writeRecord(r *record.Record, payload *peer.Payload) error {
	cfg, err := l.peer.Config(r.Name.Bucket, r.ID, foci.Quorum, l.peer.Now()+requestTimeout)
	if err != nil {
		return err
	}
	scope := wire.ObjectScope(r.Name)
	if r.Op == record.OpChunk {
		var place record.ChunkMeta
		if err := codec.Unmarshal(r.Meta, &place); err != nil {
			return err
		}
		scope = wire.ChunkScope(r.Name.Bucket, place.Upload, place.Index)
	}
	cfg.Shared = l.shared && r.Manifest
	timeout := l.extendOnProgress(&cfg, r.Length)
	w := quorum.NewRestore(cfg, *r)
	l.run(l.ctx, w, peer.Op{ID: r.ID, Scope: scope, Bucket: r.Name.Bucket, Class: foci.Recovery, Deadline: cfg.Deadline, Timeout: timeout, Payload: payload})
	_, err = w.Result()
	return err
}

// extendOnProgress lets the write of a large record run past the deadline in cfg, while the transfer makes progress.
// The progress of a write that is queued ahead of it counts too. It returns the timeout for the operation.
func (c *cluster) extendOnProgress(cfg *quorum.Config, length uint32) peer.ProgressTimeout {
	if !c.extendTimeout || length <= operation.LongPayload {
		return peer.ProgressTimeout{}
	}
	t := peer.ProgressTimeout{Length: requestTimeout, Ends: cfg.Deadline, Need: cfg.Level.Need(len(cfg.Plan.Groups))}
	cfg.Deadline = noDeadline
	return t
}
