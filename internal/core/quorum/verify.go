package quorum

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Verify validates the response to a fetch: it must fit the request, and payloads must match their hashes. If the
// validation fails, another group is asked. Verify hashes the body, so the shell calls it before the machine's event
// and outside of its locks.
func Verify(f *wire.Fetch, m *wire.FetchReply, body []byte) error {
	if limit := int(f.Limit); limit > 0 && len(m.Entries) > limit {
		return foci.Errorf(foci.Protocol, "%d entries received, at most %d requested", len(m.Entries), limit)
	}
	rest := body
	for i := range m.Entries {
		e := &m.Entries[i]
		offset := uint32(0)
		if i == 0 {
			offset, _ = f.PayloadRange(&e.Entry)
		}
		switch {
		case int(e.Bytes) > len(rest) || e.Bytes > e.Length-offset:
			return foci.Errorf(foci.Protocol, "version %v: the entry announces %d of %d bytes from offset %d, but %d were received", e.Version, e.Bytes, e.Length, offset, len(rest))
		case !e.Shard.IsFull() && f.Mode != wire.FetchStored:
			return foci.Errorf(foci.Protocol, "version %v: a shard was received instead of content", e.Version)
		case !e.HasValidLength():
			return foci.Errorf(foci.Corrupt, "version %v: the content size %d differs from the payload length %d", e.Version, e.Size, e.Length)
		case i == 0 && !f.IsRedirected(&e.Entry) && e.Bytes < min(f.MaxBytes, e.Length-offset):
			return foci.Errorf(foci.Protocol, "version %v: %d bytes received, want %d", e.Version, e.Bytes, min(f.MaxBytes, e.Length-offset))
		case i > 0 && !m.Entries[i-1].Version.Less(e.Version), e.Version.Less(f.From), !f.To.IsZero() && f.To.Less(e.Version):
			return foci.Errorf(foci.Protocol, "version %v is out of order", e.Version)
		}
		data := rest[:e.Bytes]
		rest = rest[e.Bytes:]
		if e.Length > 0 && e.Bytes == e.Length && !e.Matches(e.Meta, data) {
			return foci.Errorf(foci.Corrupt, "version %v: its content does not match its hash", e.Version)
		}
	}
	if len(rest) > 0 {
		return foci.Errorf(foci.Protocol, "the response has %d extra bytes after its last entry", len(rest))
	}
	return nil
}
