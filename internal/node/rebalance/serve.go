package rebalance

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

// A response holds at least one object. No further object is added once the response reaches these
// sizes, in bytes.
const (
	targetBodyBytes = 1 << 20
	targetHeadBytes = 512 << 10            // entries and metadata
	maxHeadBytes    = wire.MaxHead * 3 / 4 // exceeded only by a single object
)

// maxLogEntries is the maximum number of records of one object in a response with payloads.
const maxLogEntries = targetHeadBytes / foci.MaxMetaLen

// Convert changes a large record from its stored form into the form that a pull asks for. It returns false if the record is to be left out.
type Convert func(*record.Record) (bool, error)

// Serve returns the logs that a pull requests from b. The requester is a backend that is being
// filled, or a backup.
func Serve(b *store.Backend, m *wire.Pull, convert Convert) (reply wire.Pulled, body []byte, err error) {
	reply.Epoch = m.Epoch
	from, heads := m.From, 0
	for _, id := range m.IDs {
		log, payload, err := readPart(b, id, from, m.Part, foci.MaxPayload-len(body), convert)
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
		if log.More && len(log.Entries) == 0 || heads > 0 && heads+size > maxHeadBytes { // the object does not fit
			break
		}
		heads += size
		body = append(body, payload...)
		reply.Logs = append(reply.Logs, log)
		from = foci.Version{}
		if log.More || len(body) >= targetBodyBytes || heads >= targetHeadBytes {
			break
		}
	}
	return reply, body, nil
}

// readPart reads the requested part of an object's log.
func readPart(b *store.Backend, id foci.ID, from foci.Version, want wire.PullPart, maxBytes int, convert Convert) (wire.FetchReply, []byte, error) {
	if want == wire.PullAll {
		return readConverted(b, id, from, maxBytes, convert)
	}
	outline := wire.Fetch{ID: id, From: from, Limit: 1}
	if want == wire.PullOutline {
		outline.Limit = wire.MaxFetchEntries
	}
	log, _, err := b.Fetch(&outline, nil)
	switch {
	case err != nil:
		return log, nil, err
	case len(log.Entries) > 0 && log.Entries[0].Op == record.OpChunk:
		return wire.FetchReply{}, nil, nil
	case want == wire.PullOutline:
		return log, nil, nil
	}
	return readConverted(b, id, from, maxBytes, convert)
}

// readConverted is like readLog, but passes the large records through convert.
func readConverted(b *store.Backend, id foci.ID, from foci.Version, maxBytes int, convert Convert) (wire.FetchReply, []byte, error) {
	log, payload, err := readLog(b, id, from, maxBytes)
	isLarge := func(e *record.Entry) bool { return e.IsCodable() || !e.Shard.IsFull() }
	if err != nil || !slices.ContainsFunc(log.Entries, func(e wire.FetchedEntry) bool { return isLarge(&e.Entry) }) {
		return log, payload, err
	}
	stored := log.Entries
	log.Entries = nil
	var body []byte
	for _, e := range stored {
		r, keep := record.Record{Entry: e.Entry, ID: id, Name: log.Name, Meta: e.Meta, Payload: payload[:e.Bytes:e.Bytes]}, true
		if payload = payload[e.Bytes:]; isLarge(&r.Entry) {
			if keep, err = convert(&r); err != nil {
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
		return readConverted(b, id, stored[len(stored)-1].Version.Next(), maxBytes, convert)
	}
	return log, body, nil
}

// readLog reads an object's log in the stored forms, starting at the given version. It stops before the first payload that
// does not fit. maxBytes is the number of payload bytes that the response can still hold.
func readLog(b *store.Backend, id foci.ID, from foci.Version, maxBytes int) (wire.FetchReply, []byte, error) {
	log, payload, err := b.Fetch(&wire.Fetch{ID: id, From: from, Limit: maxLogEntries, MaxBytes: uint32(maxBytes), Mode: wire.FetchStored}, nil)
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
