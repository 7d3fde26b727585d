package rebalance

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/regroup"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
)

// A response holds at least one object. No further object is added once the response reaches these
// sizes, in bytes.
const (
	targetBodyBytes   = 1 << 20
	targetHeaderBytes = 512 << 10              // entries and metadata
	maxHeaderBytes    = wire.MaxHeader * 3 / 4 // exceeded only by a single object
)

// maxLogEntries is the maximum number of records of one object in a response with payloads.
const maxLogEntries = targetHeaderBytes / foci.MaxMetaLen

// Convert changes a large record from its stored form into the form that a pull asks for. It returns false if the record is to be left out.
type Convert func(*record.Record) (bool, error)

// maxServeTime is the time after which a source sends the records that it has read so far. On a busy disk, a complete
// response could take longer than the request's timeout.
const maxServeTime = 2 * time.Second

var errStopping = foci.Errorf(foci.Closed, "the source backend's node is stopping")

// Source serves one request of a backend that is being filled, or of a backup.
type Source struct {
	Backend *store.Backend
	Convert Convert
	Pace    *pace.Task
}

// NewSource returns the source for a receiver in the given group, which is zero for a backup.
func NewSource(l *layout.Snapshot, b *store.Backend, to foci.Group, convert Convert) *Source {
	priority := pace.Normal
	isMerging := func(m layout.Move) bool { return m.Group == to && m.Switched != 0 }
	if slices.ContainsFunc(l.Moves, isMerging) || l.Regroup != nil && l.Regroup.Stage == regroup.Merge {
		priority = pace.Restore
	}
	return &Source{Backend: b, Convert: convert, Pace: b.Device().NewTask(priority, nil)}
}

// Pull returns the logs that a pull requests. A backup limits its own rate, so only a pull for a group waits for its turn on the device.
func (s *Source) Pull(ctx context.Context, m *wire.Pull) (reply wire.Pulled, body []byte, err error) {
	reply.Epoch = m.Epoch
	from, headers, lastSize := m.From, 0, 0
	deadline := time.Now().Add(maxServeTime)
	turns := s.Pace.Loop(ctx.Done())
	defer turns.Release()
	source := logSource{b: s.Backend, lossMarkers: m.LossMarkers, convert: func(r *record.Record) (bool, error) {
		turns.Release() // A conversion may wait for other nodes.
		return s.Convert(r)
	}}
	for _, id := range m.IDs {
		if m.For != 0 && !turns.Next(int64(lastSize)) {
			return reply, nil, errStopping
		}
		log, payload, err := source.readPart(id, from, m.Part, foci.MaxPayload-len(body))
		if err != nil && len(reply.Logs) > 0 {
			break // the next request starts with this object and gets the error
		}
		if err != nil {
			return reply, nil, err
		}
		size := 0
		for i := range log.Entries {
			size += len(log.Entries[i].Meta) + len(log.Entries[i].Encryption) + 64
		}
		if log.More && len(log.Entries) == 0 || headers > 0 && headers+size > maxHeaderBytes { // the object does not fit
			break
		}
		headers += size
		body = append(body, payload...)
		reply.Logs = append(reply.Logs, log)
		from, lastSize = foci.Version{}, len(payload)
		if log.More || len(body) >= targetBodyBytes || headers >= targetHeaderBytes || m.For != 0 && time.Now().After(deadline) {
			break
		}
	}
	return reply, body, nil
}

// logSource reads the logs for one pull.
type logSource struct {
	b           *store.Backend
	convert     Convert
	lossMarkers bool // lossMarkers is the value of [wire.Pull.LossMarkers].
}

// readPart reads the requested part of an object's log.
func (s *logSource) readPart(id foci.ID, from foci.Version, want wire.PullPart, maxBytes int) (wire.FetchReply, []byte, error) {
	if want == wire.PullAll {
		return s.readConverted(id, from, maxBytes)
	}
	outline := wire.Fetch{ID: id, From: from, Limit: 1}
	if want == wire.PullOutline {
		outline.Limit = wire.MaxFetchEntries
	}
	log, err := s.readOutline(&outline)
	switch {
	case err != nil:
		return log, nil, err
	case len(log.Entries) > 0 && log.Entries[0].Op == record.OpChunk:
		return wire.FetchReply{}, nil, nil
	case want == wire.PullOutline:
		return log, nil, nil
	}
	return s.readConverted(id, from, maxBytes)
}

// readOutline reads a log without payloads. It describes each record as a full copy.
func (s *logSource) readOutline(f *wire.Fetch) (wire.FetchReply, error) {
	log, _, err := s.b.Fetch(f, nil)
	if foci.KindOf(err) != foci.Corrupt {
		return log, err
	}
	log, _, err = s.salvage(&wire.Fetch{ID: f.ID, From: f.From, To: f.To, Limit: min(f.Limit, maxLogEntries), MaxBytes: foci.MaxPayload}, err)
	for i := range log.Entries {
		e := &log.Entries[i]
		e.Entry, e.Bytes = e.Full(), 0
	}
	return log, err
}

// salvage reads a log after its fetch has failed with the given Corrupt error. It returns that error if the log needs a
// loss marker and the requester has not allowed loss markers. Damage in expired history therefore blocks no requester.
func (s *logSource) salvage(f *wire.Fetch, damage error) (wire.FetchReply, []byte, error) {
	log, body, err := s.b.Salvage(f)
	isComplete := err == nil && !slices.ContainsFunc(log.Entries, func(e wire.FetchedEntry) bool { return e.Shard.Form.IsLossMarker() })
	if !isComplete && !s.lossMarkers {
		err = damage
	}
	if err != nil {
		return wire.FetchReply{}, nil, err
	}
	return log, body, nil
}

// hasForms reports whether the receiver may need a record in another form than the stored one.
func hasForms(e *record.Entry) bool {
	return (e.IsCodable() || !e.Shard.IsFull()) && !e.Shard.Form.IsLossMarker()
}

// readConverted is like readLog, but passes the large records through convert.
func (s *logSource) readConverted(id foci.ID, from foci.Version, maxBytes int) (wire.FetchReply, []byte, error) {
	log, payload, err := s.readLog(id, from, maxBytes)
	if err != nil || !slices.ContainsFunc(log.Entries, func(e wire.FetchedEntry) bool { return hasForms(&e.Entry) }) {
		return log, payload, err
	}
	stored := log.Entries
	log.Entries = nil
	var body []byte
	for _, e := range stored {
		r, keep := record.Record{Entry: e.Entry, ID: id, Name: log.Name, Meta: e.Meta, Payload: payload[:e.Bytes:e.Bytes]}, true
		if payload = payload[e.Bytes:]; hasForms(&r.Entry) {
			if keep, err = s.convert(&r); err != nil {
				return log, nil, err
			}
		}
		switch {
		case !keep:
			continue
		case len(body)+len(r.Payload) > maxBytes:
			log.More = true
			return log, body, nil
		case body == nil:
			body = r.Payload
		default:
			body = append(body, r.Payload...)
		}
		log.Entries = append(log.Entries, wire.FetchedEntry{Entry: r.Entry, Bytes: r.Length, Meta: r.Meta})
	}
	if log.More && len(log.Entries) == 0 {
		return s.readConverted(id, stored[len(stored)-1].Version.Next(), maxBytes)
	}
	return log, body, nil
}

// readLog reads an object's log in the stored forms, starting at the given version. It stops before the first payload that
// does not fit. maxBytes is the number of payload bytes that the response can still hold.
func (s *logSource) readLog(id foci.ID, from foci.Version, maxBytes int) (wire.FetchReply, []byte, error) {
	f := &wire.Fetch{ID: id, From: from, Limit: maxLogEntries, MaxBytes: uint32(maxBytes), Mode: wire.FetchStored}
	log, payload, err := s.b.Fetch(f, nil)
	if foci.KindOf(err) == foci.Corrupt {
		return s.salvage(f, err)
	}
	if err != nil {
		return log, nil, err
	}
	size := 0
	for i := range log.Entries {
		e := &log.Entries[i]
		if e.Bytes < e.Length {
			log.Entries, log.More = log.Entries[:i], true
			break
		}
		size += int(e.Bytes)
	}
	return log, payload[:size], nil
}
