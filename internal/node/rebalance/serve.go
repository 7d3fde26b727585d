package rebalance

import (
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

// Serve returns the logs that a pull requests from b. The requester is a backend that is being
// filled, or a backup.
func Serve(b *store.Backend, m *wire.Pull) (reply wire.Pulled, body []byte, err error) {
	reply.Epoch = m.Epoch
	from, heads := m.From, 0
	for _, id := range m.IDs {
		log, payload, err := readPart(b, id, from, m.Part, foci.MaxPayload-len(body))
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
func readPart(b *store.Backend, id foci.ID, from foci.Version, want wire.PullPart, maxBytes int) (wire.FetchReply, []byte, error) {
	if want == wire.PullAll {
		return readLog(b, id, from, maxBytes)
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
	return readLog(b, id, from, maxBytes)
}

// readLog reads an object's log, starting at the given version. It stops before the first payload that
// does not fit. maxBytes is the number of payload bytes that the response can still hold.
func readLog(b *store.Backend, id foci.ID, from foci.Version, maxBytes int) (wire.FetchReply, []byte, error) {
	log, payload, err := b.Fetch(&wire.Fetch{ID: id, From: from, Limit: maxLogEntries, MaxBytes: uint32(maxBytes)}, nil)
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
