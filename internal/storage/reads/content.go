package reads

import (
	"io"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/protocol/compress"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/atrest"
	"github.com/foci-store/foci/internal/storage/envelope"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Content streams the payload of a fetch response. ReadAt reads one block at a time and
// verifies the block before returning any of it, so memory use is small and damage results in a
// Corrupt error.
//
// A Content holds no file open between reads. If the backend is closed, ReadAt fails with
// Closed. A Content must be read sequentially and is not safe for concurrent use.
type Content struct {
	reader *reader.Reader
	codec  atrest.Codec
	damage *damageReporter
	id     foci.ID
	parts  []payloadPart
	size   int64

	needsDecoding bool

	at       int64                 // offset of the next byte to return
	part     int                   // index of the current part
	done     uint32                // bytes of the current part that have been loaded
	header   *segment.RecordHeader // header of the current part; nil until it is read
	cipher   *envelope.Cipher      // decrypts the current part; valid with header; nil if the payload is stored as it is
	block    []byte                // verified bytes that come next
	sum      uint32                // checksum of the block that was loaded last
	sumValid bool                  // sum covers exactly the bytes that ReadAt returned last
	spare    *buffer.Buffer        // memory of block
}

// readAheadThreshold is the part size above which read-ahead is requested.
const readAheadThreshold = 4 * segment.Block

// payloadPart is a range of one record's payload.
type payloadPart struct {
	version foci.Version
	loc     segment.Loc  // where the record was; compaction may have moved it since
	shard   record.Shard // the form to which off and n apply
	off, n  uint32
}

// isPrefetched reports whether all blocks of the part are requested from the disk in advance. Reading two blocks of a
// longer payload one by one would start the kernel's own read-ahead, which loads more than the part needs.
func (p *payloadPart) isPrefetched() bool {
	return p.n > readAheadThreshold || p.n < p.loc.Length && p.off%segment.Block+p.n > segment.Block
}

// isTableOf reports whether the part is exactly the table of a compressed record. The table is read without verification, because
// verifying its 64 KiB block would double the cost of a short range. The requester verifies each block of content against the
// table, and fetches the complete payload if they disagree.
func (p *payloadPart) isTableOf(h *segment.RecordHeader) bool {
	return h.IsCompressed() && h.Shard.Position == 0 && p.off == 0 && p.n == compress.TableLength(uint32(h.Entry.Size)) && p.n < h.Length
}

// Size returns the length of the content in bytes.
func (c *Content) Size() int64 { return c.size }

// NeedsDecoding reports that the content is empty because the replica lacks the requested bytes of the
// response's first record. The caller must decode those bytes from the shards of several replicas.
func (c *Content) NeedsDecoding() bool { return c.needsDecoding }

// Held estimates the memory that c uses, excluding one block.
func (c *Content) Held() int64 { return int64(len(c.parts))*56 + segment.MaxRecordHeader }

// add appends a payload range to the content. h is the record's header, and cipher is the result of
// [atrest.Codec.DecryptHeader] for it.
func (c *Content) add(p *index.Placed, h *segment.RecordHeader, cipher *envelope.Cipher, off, n uint32) {
	if n == 0 {
		return
	}
	if len(c.parts) == 0 {
		c.header, c.cipher = h, cipher
	}
	c.parts = append(c.parts, payloadPart{p.Entry.Version, p.Loc, p.Entry.Shard, off, n})
	c.size += int64(n)
}

// prefetch asks the disk for a long part. Call it before the part's header is read; see [segment.File.ReadAhead].
func (c *Content) prefetch(part payloadPart) {
	if !part.isPrefetched() {
		return
	}
	if r, err := c.reader.Files().Acquire(part.loc.Segment); err == nil { // The read of the header reports the error.
		r.ReadAhead(part.loc, part.off, part.n)
		r.Done()
	}
}

// ReadAt reads the next bytes. off must equal the number of bytes read so far.
//
// Kinds of errors: Corrupt, Closed, NotReady, Invalid, Gone (the version was reclaimed
// meanwhile, see [store.Options.HistoryAge]).
func (c *Content) ReadAt(p []byte, off int64) (int, error) {
	if off != c.at {
		return 0, foci.Errorf(foci.Invalid, "content must be read in order: byte %d is next, not %d", c.at, off)
	}
	n := 0
	c.sumValid = false
	for n < len(p) {
		if len(c.block) == 0 {
			if err := c.next(p[n:]); err != nil {
				return n, err
			}
			c.sumValid = c.sumValid && n == 0 && len(c.block) == len(p)
		}
		k := copy(p[n:], c.block) // copies nothing if the block was read directly into p
		n, c.block = n+k, c.block[k:]
		c.at += int64(k)
	}
	return n, nil
}

// Sum returns the verified CRC32C of the bytes that ReadAt returned last. known is true only if
// those bytes were exactly one block.
func (c *Content) Sum() (sum uint32, known bool) { return c.sum, c.sumValid }

// Close releases the buffer and discards the unread content.
func (c *Content) Close() error {
	c.spare.Free()
	c.parts, c.header, c.block, c.spare = nil, nil, nil, nil
	return nil
}

// all appends the unread content to dst.
func (c *Content) all(dst []byte) ([]byte, error) {
	at := len(dst)
	if n := at + int(c.size-c.at); n > cap(dst) {
		dst = append(make([]byte, 0, n), dst...)
	}
	dst = dst[:at+int(c.size-c.at)]
	_, err := c.ReadAt(dst[at:], c.at)
	return dst, err
}

// next reads and verifies the next block. It reads directly into p if p is long enough. It returns
// io.EOF after the last block.
func (c *Content) next(p []byte) error {
	if c.part >= len(c.parts) {
		return io.EOF
	}
	if err := c.reader.Enter(); err != nil {
		return err
	}
	defer c.reader.Leave()
	return c.load(p)
}

// load implements next. The block must exist, and the caller must have called [reader.Reader.Enter].
func (c *Content) load(p []byte) error {
	first, part := true, &c.parts[c.part]
	return reader.RetryIfMoved(func() error {
		if !first {
			if err := c.follow(part); err != nil {
				return err
			}
		}
		first = false
		err := c.loadPart(p)
		c.damage.report(&c.id, part.version, part.loc, err)
		return err
	})
}

// follow finds the new location of a record that compaction has moved. If the record has another form
// there, the error wraps [segment.ErrRemoved], so that [API.Open] starts again.
func (c *Content) follow(part *payloadPart) error {
	p, _, found, err := c.reader.Locate(&c.id, part.version)
	if err == nil && !found {
		err = foci.Errorf(foci.Gone, "version %v was replaced by a newer version and reclaimed during the read; read the object again", part.version)
	}
	if err == nil && p.Entry.Shard != part.shard {
		return foci.Errorf(foci.NotReady, "version %v changed its form during the read; read it again: %w", part.version, segment.ErrRemoved)
	}
	part.loc, c.header = p.Loc, nil
	return err
}

func (c *Content) loadPart(p []byte) error {
	part := &c.parts[c.part]
	r, err := c.reader.Files().Acquire(part.loc.Segment)
	if err != nil {
		return err
	}
	defer r.Done()
	if c.header == nil {
		c.prefetch(payloadPart{loc: part.loc, off: part.off + c.done, n: part.n - c.done})
		if c.header, err = r.ReadRecordHeader(part.loc); err == nil {
			err = reader.SameObject(c.header, &c.id)
		}
		if err == nil {
			c.cipher, err = c.codec.DecryptHeader(c.header)
		}
		if err != nil {
			c.header = nil
			return err
		}
	}
	from := part.off + c.done
	n := min(part.n-c.done, segment.Block-from%segment.Block)
	switch {
	case c.cipher != nil:
		err = c.loadEncrypted(r.File, p, from, n)
	case part.isTableOf(c.header):
		c.block, c.sumValid = make([]byte, n), false
		err = r.ReadUnverified(c.block, c.header, 0)
	default:
		err = c.loadPlain(r.File, p, from, n)
	}
	if err != nil {
		c.block = nil
		return err
	}
	if c.done += n; c.done == part.n {
		c.part, c.done, c.header = c.part+1, 0, nil
	}
	return nil
}

// loadPlain sets c.block to n verified payload bytes, which start at the given offset and lie in one
// block. It reads the block into p if it fits.
func (c *Content) loadPlain(f *segment.File, p []byte, from, n uint32) (err error) {
	if most := int(min(segment.Block, c.header.Length)); len(p) < most {
		if c.spare == nil || cap(c.spare.B) < most {
			c.spare.Free()
			c.spare = buffer.New(most)
		}
		p = c.spare.B
	}
	if c.block, err = f.AppendRange(p[:0], c.header, from, n); err == nil {
		c.sum, c.sumValid = c.header.Sum(from, n)
	}
	return err
}

// Open is like [API.Fetch], but the caller reads the payload from the returned Content. Open
// has already read and verified the first block. Instead of failing with [ErrCoded], it returns the complete
// response with an empty Content; see [Content.NeedsDecoding].
//
// Kinds of errors: NotReady, Corrupt (stored bytes are damaged), Gone (the version was
// reclaimed meanwhile), NotFound (see [wire.FetchLocal]), Closed.
func (a *API) Open(f *wire.Fetch) (rep wire.FetchReply, c *Content, err error) {
	c = &Content{reader: a.reader, codec: a.codec, damage: a.damage, id: f.ID}
	if err := a.reader.Enter(); err != nil {
		return rep, c, err
	}
	defer a.reader.Leave()
	err = reader.RetryIfMoved(func() error {
		*c = Content{reader: a.reader, codec: a.codec, damage: a.damage, id: f.ID}
		rep, err = a.openContent(f, c)
		return err
	})
	return rep, c, err
}

func (a *API) openContent(f *wire.Fetch, c *Content) (rep wire.FetchReply, err error) {
	places, more, err := a.logEntries(f)
	if err != nil || len(places) == 0 {
		return rep, err
	}
	rep.More = more
	rep.Entries = make([]wire.FetchedEntry, len(places))
	for i := range places {
		if rep.Entries[i].Entry = places[i].Entry; f.Mode != wire.FetchStored || places[i].Entry.Shard.Form.IsLossMarker() {
			rep.Entries[i].Entry = places[i].Entry.Full()
		}
	}
	builder := fetchBuilder{reader: a.reader, codec: a.codec, f: f, rep: &rep, content: c}
	proceed := true
	for i := 0; i < len(places) && proceed && err == nil; i++ {
		proceed, err = builder.add(i, &places[i])
	}
	if err == nil {
		err = builder.addVoidMeta(places)
	}
	if oneVersion := f.From == f.To && f.From == places[0].Entry.Version && index.InVersionSet(places[0].Entry.Op); err == nil && !oneVersion {
		rep.Since, err = a.history.DroppedBelow(f)
	}
	if err == nil && c.size > 0 {
		err = c.load(nil)
	}
	if err != nil {
		return wire.FetchReply{}, err
	}
	return rep, nil
}

// loadEncrypted sets c.block to n bytes of an encrypted payload, which start at the given offset and lie
// in one block. It decrypts the block into p if it fits. The block's tag replaces its checksum.
func (c *Content) loadEncrypted(f *segment.File, p []byte, from, n uint32) error {
	start := from - from%segment.Block
	length := int(min(segment.Block, c.header.Length-start))
	if c.spare == nil || cap(c.spare.B) < length+envelope.TagSize {
		c.spare.Free()
		c.spare = buffer.New(length + envelope.TagSize)
	}
	sealed := c.spare.B[:length]
	if len(p) < length || int(n) < length {
		p = sealed
	}
	err := f.ReadUnverified(sealed, c.header, start)
	if err == nil {
		err = c.cipher.OpenBlock(p[:length], int(start/segment.Block), sealed)
	}
	c.sumValid = false
	if err == nil {
		c.block = p[from-start:][:n]
	}
	return err
}
