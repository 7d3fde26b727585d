package paging

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Action is what the caller of [Reader.Next] must do.
type Action uint8

// These are the actions of a [Step].
const (
	// End means that the complete range has been returned.
	End Action = iota
	// Deliver means that Step.Data is the next content.
	Deliver
	// FetchChunk means that Step.Chunk is the next content. Chunks are immutable, so
	// the caller may go on to later steps while it fetches the chunk.
	FetchChunk
	// Fetch means that the caller must send [Reader.Request] and pass the reply to
	// [Reader.Add]. Until then, Next returns this step again.
	Fetch
	// Decompress means that the next content must be read through Step.Compressed. As with a chunk, the caller may go on to later steps.
	Decompress
)

// Step is the result of [Reader.Next].
type Step struct {
	Do Action
	// Data is a slice of the body that was last passed to [Reader.Add]. Before the first call of
	// Add, it is a slice of the body that the snapshot refers to.
	Data  []byte
	Chunk Chunk
	// Compressed refers to the same body as Data.
	Compressed *Compressed
}

// Reader reads one range of a snapshot.
type Reader struct {
	snapshot *Snapshot
	// groups is the number of groups that may be asked.
	groups int
	// skip is the number of content bytes from the start of records[0] to the next byte to return.
	skip int64
	// remaining is the number of bytes that are still to be returned.
	remaining int64

	// nextSpan is the index of the snapshot's next span (one page of its listing).
	nextSpan int
	// listed is the most recently listed span. An earlier reader may have listed it.
	listed *Listed
	// records are the unread records of the current span.
	records []record.Entry
	// page is the last reply with payload.
	page page
	// chunks holds the unread chunks of the previous record, if that record is stored in chunks.
	chunks chunks

	// request is the pending request.
	request wire.Fetch
	// listing is the part of the next span that has been listed again, or nil.
	listing *listing
	// single reports that the next record must be requested alone.
	single bool
	// demoted counts the groups that were moved to the end of the request order because their
	// replies were wrong.
	demoted int
}

// listing is the state of listing a span again.
type listing struct {
	Listed
	state record.ReplicaState
	from  foci.Version
	// tries counts the listings that differed from the span's summary.
	tries int
}

// Reader returns a reader for length bytes from offset, or fewer if the content ends earlier. The groups argument is
// the number of the bucket's groups. The argument named "cached" may be nil, or the result of [Reader.Listed] from an
// earlier reader of the same snapshot. Passing it saves a request when this reader begins in the same span.
func (s *Snapshot) Reader(offset, length int64, groups int, cached *Listed) Reader {
	at := s.spanAt(offset)
	return Reader{
		snapshot: s, groups: groups, skip: offset - s.spans[at].offset, remaining: max(min(length, s.Size()-offset), 0),
		nextSpan: at, listed: cached, page: s.first,
	}
}

// Snapshot returns the snapshot that the reader reads.
func (r *Reader) Snapshot() *Snapshot { return r.snapshot }

// SetGroups updates the number of the bucket's groups, which can change during a long read.
func (r *Reader) SetGroups(groups int) { r.groups = groups }

// Listed returns the span that was listed last, or nil.
func (r *Reader) Listed() *Listed { return r.listed }

// Request returns the request of a [Fetch] step. The nearest group is asked first, even if it is
// not one of [Object.Holders]: the reply is verified, and the holders may have gone down.
func (r *Reader) Request() Request {
	return Request{Fetch: r.request, demoted: r.demoted}
}

// Next returns the next step. It fails with Corrupt if a record contradicts itself.
func (r *Reader) Next() (Step, error) {
	for r.remaining > 0 {
		switch {
		case r.chunks.more():
			c := r.chunks.next(r.remaining)
			r.remaining -= int64(c.Length)
			return Step{Do: FetchChunk, Chunk: c}, nil
		case len(r.records) == 0:
			if !r.enterSpan() {
				return Step{Do: Fetch}, nil
			}
		case r.skip >= int64(r.records[0].Size):
			r.skip -= int64(r.records[0].Size)
			r.records = r.records[1:]
		case r.records[0].Manifest:
			if ready, err := r.enterManifests(); err != nil || !ready {
				return Step{Do: Fetch}, err
			}
		case r.records[0].IsCompressed():
			return r.decompress(), nil
		default:
			return r.deliver(), nil
		}
	}
	return Step{Do: End}, nil
}

// enterSpan moves on to the next span if its records are known. Otherwise it prepares
// the request that lists them.
func (r *Reader) enterSpan() bool {
	s := &r.snapshot.spans[r.nextSpan] // r.remaining > 0, so there is another span
	known := s.listed
	if known == nil && r.listed != nil && r.listed.span == r.nextSpan {
		known = r.listed
	}
	if known != nil {
		r.records = known.records
		r.nextSpan++
		return true
	}
	if r.listing == nil {
		r.listing = &listing{Listed: Listed{span: r.nextSpan}, from: s.from}
	}
	r.request = wire.Fetch{ID: r.snapshot.object.ID, From: r.listing.from, To: s.to, Limit: r.snapshot.cfg.Entries}
	if r.skip == 0 && r.listing.from == s.from {
		r.request.MaxBytes = r.budget()
	}
	return false
}

// enterManifests moves on to the chunks of the next record if the page contains that record's [record.ManifestList].
// Otherwise it prepares the request for the list.
func (r *Reader) enterManifests() (bool, error) {
	e := &r.records[0]
	if int(e.Length) > record.MaxManifestList {
		return false, foci.Errorf(foci.Corrupt, "version %v: the chunk manifest has %d bytes, want at most %d", e.Version, e.Length, record.MaxManifestList)
	}
	manifest := r.page.payload(e, 0)
	if len(manifest) < int(e.Length) {
		r.requestPayload(0, max(r.budget(), e.Length))
		return false, nil
	}
	var err error
	if r.chunks, err = openChunks(e, manifest, r.skip); err != nil {
		return false, err
	}
	r.skip, r.records = 0, r.records[1:]
	return true, nil
}

// deliver returns the next record's bytes if the current page contains any. Otherwise it prepares a
// request for them.
func (r *Reader) deliver() Step {
	data := r.page.payload(&r.records[0], uint32(r.skip))
	if len(data) == 0 {
		r.requestPayload(uint32(r.skip), r.budget())
		return Step{Do: Fetch}
	}
	data = data[:min(int64(len(data)), r.remaining)]
	r.skip += int64(len(data))
	r.remaining -= int64(len(data))
	return Step{Do: Deliver, Data: data}
}

// decompress returns the wanted range of the next record, which is compressed.
func (r *Reader) decompress() Step {
	e := &r.records[0]
	n := min(int64(e.Size)-r.skip, r.remaining)
	c := &Compressed{Entry: *e, Offset: uint32(r.skip), Length: uint32(n), Start: r.page.payload(e, 0)}
	r.skip += n
	r.remaining -= n
	return Step{Do: Decompress, Compressed: c}
}

// budget returns how much payload to ask for.
func (r *Reader) budget() uint32 { return Prefetch(r.snapshot.cfg, r.remaining) }

// Prefetch returns how much payload to ask for when length bytes of content are wanted.
func Prefetch(cfg Config, length int64) uint32 {
	const mostManifestLists = 1 << 10 // enough for most manifest lists; even a short range needs the entire list
	return uint32(min(max(length, mostManifestLists), int64(cfg.Bytes)))
}

// requestPayload prepares the request for the next record from an offset on, and for
// the following records that fit into maxBytes.
func (r *Reader) requestPayload(offset, maxBytes uint32) {
	last, bytes := 0, int64(r.records[0].Length-offset)
	for !r.single && last+1 < len(r.records) && bytes+int64(r.records[last+1].Length) <= int64(maxBytes) {
		last++
		bytes += int64(r.records[last].Length)
	}
	r.request = wire.Fetch{
		ID: r.snapshot.object.ID, From: r.records[0].Version, To: r.records[last].Version,
		Limit: r.snapshot.cfg.Entries, Offset: offset, MaxBytes: maxBytes,
	}
}

// Add processes the reply to a [Fetch] step. It reports whether the reader retains the body argument in place of the
// previous body. It fails with Gone if no group has the records of the snapshot any more.
func (r *Reader) Add(reply *wire.FetchReply, body []byte) (kept bool, err error) {
	p, err := newPage(&r.request, reply, body)
	if err != nil {
		return false, err
	}
	if kept = r.request.MaxBytes > 0; kept {
		r.page = p
	}
	if r.listing != nil {
		return kept, r.addListing(p.entries, reply.More)
	}
	e := &r.records[0]
	got := len(r.page.payload(e, r.request.Offset))
	switch {
	case got > 0 && (!e.Manifest || got == int(e.Length)):
		r.single = false
	case r.request.From == r.request.To:
		return kept, foci.Errorf(foci.Corrupt, "version %v: a replica did not send the bytes that were requested", e.Version)
	default:
		// The group lacks the record and sent later records. Request only this record. A group that lacks it then sends
		// an empty reply, so the caller asks the next group.
		r.single = true
		r.demoted++
	}
	return kept, nil
}

// addListing processes one part of the listing of a span that is being listed again.
func (r *Reader) addListing(entries []wire.FetchedEntry, more bool) error {
	l, s := r.listing, &r.snapshot.spans[r.nextSpan]
	l.add(&r.snapshot.object, &l.state, entries)
	last := entries[len(entries)-1].Version
	switch {
	case more && last != s.to && l.state.Count <= s.state.Count:
		l.from = last.Next()
	case sameRecords(&l.state, &s.state):
		r.listed, r.listing = &l.Listed, nil
	case l.tries+1 < r.groups:
		r.listing = &listing{Listed: Listed{span: r.nextSpan}, from: s.from, tries: l.tries + 1}
		r.demoted++
	default:
		return foci.Errorf(foci.Gone, "version %v was partly destroyed or changed during the read; read the object again", r.snapshot.object.ReplicaState.Newest)
	}
	return nil
}
