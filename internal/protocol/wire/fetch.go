package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/compress"
	"github.com/foci-store/foci/internal/protocol/record"
)

// MaxFetchEntries is the maximum number of entries in one response to Fetch.
const MaxFetchEntries = 4096

// Fetch asks for an object's log in version order, starting at From. The
// response includes the payloads of as many leading entries as fit in MaxBytes.
// The first payload starts at Offset and is truncated if it is too long. If
// MaxBytes is zero, no payloads are returned.
type Fetch struct {
	Target
	ID       foci.ID
	From     foci.Version // inclusive
	To       foci.Version // inclusive; zero: no end
	Limit    uint32       // Limit is the maximum number of entries. 0 or more than MaxFetchEntries means MaxFetchEntries.
	Offset   uint32       // Offset is where to start in the first entry's payload.
	MaxBytes uint32       // MaxBytes limits the payload returned. It is at most foci.MaxPayload.
	Scope
	// Mode says what a replica returns if it holds the first record as a shard or stub. The fields Mode and
	// Derive are omitted from the encoding if Mode and OfContent are zero.
	Mode FetchMode
	// Derive asks a replica that has a full copy to return only this shard. It needs the mode FetchStored.
	Derive record.Shard
	// OfContent reports that Offset and MaxBytes select a range of the content, because the requester does not know whether
	// the record is compressed. For a compressed record, the response has at most the bytes that [Fetch.PayloadRange] names.
	// OfContent is omitted from the encoding when false.
	OfContent bool
}

// IsRedirected reports whether the request selects a range of the content although e is compressed. The offsets of such
// a range do not apply to the stored payload. The entry e is the first entry of the response.
func (f *Fetch) IsRedirected(e *record.Entry) bool { return f.OfContent && e.IsCompressed() }

// PayloadRange returns the offset in the first entry's payload at which the response begins, and the maximum number of
// bytes in the response. A redirected request (see IsRedirected) gets the complete payload if it asks for all content,
// and otherwise the table of blocks. In a mode other than FetchContent, a redirected request gets no payload.
func (f *Fetch) PayloadRange(first *record.Entry) (offset, maxBytes uint32) {
	switch {
	case !f.IsRedirected(first):
		return min(f.Offset, first.Length), f.MaxBytes
	case f.Mode != FetchContent:
		return 0, 0
	case f.Offset == 0 && uint64(f.MaxBytes) >= first.Size:
		return 0, first.Length
	}
	return 0, compress.TableLength(uint32(first.Size))
}

// FetchMode says how a [Fetch] treats shards and stubs.
type FetchMode uint8

// The modes of a fetch. In the first two modes, the response describes every record as a full copy.
const (
	// FetchContent returns content. The replica's node decodes it from the other replicas if necessary. The payloads end
	// before any later record that is a shard or stub.
	FetchContent FetchMode = iota
	// FetchLocal is like FetchContent, but fails with NotFound if the replica does not hold the requested range itself.
	FetchLocal
	// FetchStored returns the records in the forms that the replica holds. If the target names a backend, that backend
	// may be a former owner of the ID.
	FetchStored
)

// Append appends the binary encoding to b.
func (f *Fetch) Append(b []byte) []byte {
	b = append(f.append(b), f.ID[:]...)
	b = codec.AppendVersion(codec.AppendVersion(b, f.From), f.To)
	b = f.appendScope(codec.AppendU32(codec.AppendU32(codec.AppendU32(b, f.Limit), f.Offset), f.MaxBytes))
	if f.Mode != FetchContent || f.OfContent {
		b = f.Derive.Append(append(b, byte(f.Mode)))
	}
	if f.OfContent {
		b = codec.AppendBool(b, true)
	}
	return b
}

// Decode reads the encoding that Append writes.
func (f *Fetch) Decode(r *codec.Reader) {
	f.decode(r)
	r.Fixed(f.ID[:])
	f.From = r.Version()
	f.To = r.Version()
	f.Limit = r.U32()
	f.Offset = r.U32()
	f.MaxBytes = r.U32()
	f.decodeScope(r)
	if f.Mode, f.Derive, f.OfContent = FetchContent, (record.Shard{}), false; r.More() {
		f.decodeMode(r)
	}
	if f.Limit == 0 || f.Limit > MaxFetchEntries {
		f.Limit = MaxFetchEntries
	}
	if f.Offset > foci.MaxPayload || f.MaxBytes > foci.MaxPayload {
		r.Fail()
	}
}

// decodeMode reads the optional fields. An unknown mode means FetchContent, whose response cannot be misread.
func (f *Fetch) decodeMode(r *codec.Reader) {
	if mode := FetchMode(r.U8()); mode <= FetchStored && (mode != FetchContent || r.More()) {
		f.Mode = mode
		f.Derive.Decode(r)
		f.OfContent = readOptional(r)
	}
}

// FetchedEntry is a log entry. Bytes is how much of its payload is in the body.
// Meta is set for the first entry and for every entry whose payload is
// complete. For other entries it holds only the prefix that [record.Standing] returns.
type FetchedEntry struct {
	record.Entry
	Bytes uint32
	Meta  []byte
}

// FetchReply is the response to Fetch. The payloads are concatenated in the body.
type FetchReply struct {
	Epoch   foci.Epoch
	Name    foci.Name
	Entries []FetchedEntry
	More    bool // more entries follow, up to the request's To version

	// Since is set when history was requested. Transactions below it may be missing
	// because of the replica's history limit. Zero means that the log is complete.
	Since foci.Version
}

// Append appends the binary encoding to b.
func (f *FetchReply) Append(b []byte) []byte {
	b = codec.AppendU64(b, uint64(f.Epoch))
	b = codec.AppendString(codec.AppendString(b, f.Name.Bucket), f.Name.Key)
	return codec.AppendVersion(appendEntries(b, f.More, f.Entries), f.Since)
}

func appendEntries(b []byte, more bool, entries []FetchedEntry) []byte {
	b = codec.AppendU32(codec.AppendBool(b, more), uint32(len(entries)))
	for i := range entries {
		e := &entries[i]
		b = codec.AppendBytes(codec.AppendU32(e.Entry.Append(b), e.Bytes), e.Meta)
	}
	return b
}

func decodeEntries(r *codec.Reader) (more bool, entries []FetchedEntry) {
	more = r.Bool()
	n := r.Count(MaxFetchEntries, record.EntrySize+8)
	entries = make([]FetchedEntry, n)
	for i := range entries {
		e := &entries[i]
		e.Entry.Decode(r)
		e.Bytes = r.U32()
		e.Meta = r.Bytes(foci.MaxMetaLen)
		if e.Bytes > e.Length {
			r.Fail()
		}
	}
	return more, entries
}

// Decode reads the encoding that Append writes.
func (f *FetchReply) Decode(r *codec.Reader) {
	f.Epoch = foci.Epoch(r.U64())
	f.Name.Bucket = r.String(foci.MaxBucketLen)
	f.Name.Key = r.String(foci.MaxKeyLen)
	f.More, f.Entries = decodeEntries(r)
	if f.Since = (foci.Version{}); r.More() {
		f.Since = r.Version()
	}
}

// About returns the ID of the object or chunk.
func (f *Fetch) About() foci.ID { return f.ID }

func (f *Fetch) needs() Need {
	return f.reads(f.ID)
}
