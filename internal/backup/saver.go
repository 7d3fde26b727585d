package backup

import (
	"context"
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/remote/job"
)

// sink receives the records that a [saver] reads: one object after the other, each in version order.
type sink interface {
	// prepare is called before the chunks that a record lists.
	prepare(r *record.Record)
	// hasChunk reports whether the current object can refer to a chunk without reading it.
	hasChunk(bucket string, upload foci.UploadID, index int) bool
	// add stores a record or a chunk. A chunk may be added although its manifest record never follows.
	add(ctx context.Context, r *record.Record) error
	// markIncomplete notes that the current object lacks a lost record, so that no later run treats the object as saved.
	markIncomplete()
}

// saver reads objects and passes their records to a sink.
type saver struct {
	*reader
	out sink
	// omits reports whether to leave out an object. It must be false for the empty name.
	omits func(foci.Name) bool
	// skipping is set after a record whose content was freed or lost. The appends to that record are left out too.
	skipping bool
	// confirming serializes the use of the reader by concurrent chunk reads; see [saver.isReplaced].
	confirming wait.Mutex
}

// neverScanned reports whether every scan of the ring leaves out an object:
//
//   - A reference record and its manifest records are read at different times and could disagree.
//   - The progress of jobs and restores is useless in another cluster.
//   - The definitions of jobs and the objects of file systems are saved separately.
func (c *cluster) neverScanned(n foci.Name) bool {
	k := reserved.KindOf(n)
	return k.Bucket != "" && !k.Has(reserved.Saved) || n == job.Definitions || holdsFileSystem(c.peer.Layout(), n.Bucket)
}

// readLogs is like [reader.logs], with retries.
func (s *saver) readLogs(ctx context.Context, ids []foci.ID) (all []log, err error) {
	err = s.read(ctx, func() string { return "objects starting at ID " + hex(ids[0].Prefix()) }, func() (err error) {
		all, err = s.logs(ctx, ids)
		return err
	})
	return all, err
}

// withoutOmitted removes the omitted objects from ids, which must be sorted, so that the scan
// of a token range does not download their content. It asks only one replica, so some of those objects may
// remain.
func (s *saver) withoutOmitted(ctx context.Context, ids []foci.ID) (others []foci.ID, err error) {
	for len(ids) > 0 {
		var m *wire.Pulled
		err := s.read(ctx, func() string { return "objects starting at ID " + hex(ids[0].Prefix()) }, func() (err error) {
			o := s.owners(ids[0].Prefix())
			batch := ids[:min(len(ids), batchSize)]
			if n := slices.IndexFunc(batch, func(id foci.ID) bool { return id.Prefix() > o.tokenRange.Last }); n > 0 {
				batch = batch[:n]
			}
			m, err = s.outlines(ctx, o.target(0), foci.Version{}, batch)
			if err == nil && (len(m.Logs) == 0 || len(m.Logs) > len(batch)) {
				err = foci.Errorf(foci.Protocol, "the response has %d logs for %d objects", len(m.Logs), len(batch))
			}
			s.observe(o.all[0].Backend, err)
			return err
		})
		if err != nil {
			return nil, err
		}
		for i := range m.Logs {
			if !s.omits(m.Logs[i].Name) {
				others = append(others, ids[i])
			}
		}
		ids = ids[len(m.Logs):]
	}
	return others, nil
}

// log writes one object's log to the sink.
func (s *saver) log(ctx context.Context, l *log) error {
	s.skipping = false
	if !l.complete {
		return s.object(ctx, l.id, foci.Version{})
	}
	records := l.unexpired()
	for i := range records {
		r := &records[i]
		err := s.write(ctx, r)
		if foci.KindOf(err) == foci.NotFound || errors.Is(err, errLost) {
			return s.object(ctx, l.id, r.Version)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
