package repo

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/protocol/record"
)

const (
	// readAhead is the size of the records that are fetched together.
	readAhead = 4 << 20
	// objectOverhead is the number of bytes that each object of a batch counts toward readAhead, so that a batch of
	// tiny objects stays small.
	objectOverhead = 4 << 10
	// maxGap is the largest gap between two records that one request spans, and maxRequest limits the request.
	maxGap     = 128 << 10
	maxRequest = 8 << 20
)

// Object reads the records of one entry. It is not safe for concurrent use.
type Object struct {
	*Entry
	reader *reader
	frames [][]byte // frames holds the fetched frame of each piece, or nil.
	chunks map[Key]int
}

// reader reads the packs of a catalog.
type reader struct {
	*Catalog
	unpackers []archive.Unpacker // unpackers is parallel to the catalog's packs.
}

// slot is a piece and the place for its frame.
type slot struct {
	*Piece
	frame *[]byte
}

func comparePieces(a, b *Piece) int {
	return cmp.Or(cmp.Compare(a.pack, b.pack), cmp.Compare(a.offset, b.offset))
}

func (c *Catalog) newReader(unwrap archive.UnwrapFunc) *reader {
	r := &reader{c, make([]archive.Unpacker, len(c.packs))}
	for i := range c.packs {
		r.unpackers[i].Keys, r.unpackers[i].Unwrap = c.packs[i].keys, unwrap
	}
	return r
}

// inPackOrder returns the wanted entries that have records, sorted by the positions of their last records.
func (c *Catalog) inPackOrder(want func(*Entry) bool) (entries []*Entry) {
	for i := range c.Entries {
		if e := &c.Entries[i]; len(e.Pieces) > 0 && want(e) {
			entries = append(entries, e)
		}
	}
	slices.SortFunc(entries, func(a, b *Entry) int { return comparePieces(&a.Pieces[len(a.Pieces)-1], &b.Pieces[len(b.Pieces)-1]) })
	return entries
}

// Each calls visit for the wanted entries that have records. It takes the entries in the order of their packs, so
// that few requests read many small objects. visit may keep the object. unwrap is as in [archive.Reader].
func (c *Catalog) Each(ctx context.Context, unwrap archive.UnwrapFunc, want func(*Entry) bool, visit func(*Object) error) error {
	r, entries := c.newReader(unwrap), c.inPackOrder(want)
	for len(entries) > 0 {
		var batch []*Object
		var slots []slot
		for room := int64(readAhead); room > 0 && len(entries) > 0; entries = entries[1:] {
			o := &Object{Entry: entries[0], reader: r, frames: make([][]byte, len(entries[0].Pieces))}
			batch = append(batch, o)
			slots, room = o.appendSlots(slots, 0, max(1, room-objectOverhead))
		}
		if err := r.fetch(ctx, slots); err != nil && !IsDamage(err) { // Object.Read reports the damage of each object.
			return err
		}
		for _, o := range batch {
			if err := cmp.Or(context.Cause(ctx), visit(o)); err != nil {
				return err
			}
		}
	}
	return nil
}

// appendSlots appends a slot for each record, starting at the given position and skipping chunks. It stops when the
// records' sizes have used up the room argument.
func (o *Object) appendSlots(slots []slot, from int, room int64) ([]slot, int64) {
	for i := from; i < len(o.Pieces) && room > 0; i++ {
		if p := &o.Pieces[i]; p.Flags&Chunk == 0 {
			slots, room = append(slots, slot{p, &o.frames[i]}), room-p.Size()
		}
	}
	return slots, room
}

// fetch fills the slots. It continues after damage, and then returns the first error.
func (r *reader) fetch(ctx context.Context, slots []slot) (damage error) {
	slices.SortFunc(slots, func(a, b slot) int { return comparePieces(a.Piece, b.Piece) })
	for len(slots) > 0 {
		start := int64(slots[0].offset)
		n, end := 1, start+slots[0].Size()
		for ; n < len(slots) && slots[n].pack == slots[0].pack && int64(slots[n].offset) <= min(end+maxGap, start+maxRequest); n++ {
			end = max(end, int64(slots[n].offset)+slots[n].Size())
		}
		b, err := r.store.Get(ctx, r.pathOf(slots[0].Piece), start, end-start)
		flaws, isPartial := errors.AsType[*Flaws](err)
		failed := err != nil && !isPartial
		for _, s := range slots[:n] {
			switch from := int64(s.offset) - start; {
			case failed, isPartial && flaws.affect(int64(s.offset), s.Size(), r.salvages):
			case from+s.Size() > int64(len(b)):
				err = corrupt("the file is truncated")
			case n == 1:
				*s.frame = b
			default: // Copy the frame, so that it does not keep the whole response in memory.
				*s.frame = bytes.Clone(b[from:][:s.length])
			}
		}
		if err = damaged(r.store, r.pathOf(slots[0].Piece), err); err != nil && !IsDamage(err) {
			return err
		}
		damage, slots = cmp.Or(damage, err), slots[n:]
	}
	return damage
}

func (r *reader) pathOf(p *Piece) string {
	at, _ := r.findPack(p.pack)
	return r.part.path(r.packs[at].name)
}

// Read returns the verified record of a piece, which the caller must not modify. It is fastest in ascending order.
func (o *Object) Read(ctx context.Context, i int) (*record.Record, error) {
	p, frame := &o.Pieces[i], o.frames[i]
	var err error
	switch {
	case p.Flags&Chunk != 0:
		err = o.reader.fetch(ctx, []slot{{p, &frame}})
	case frame == nil:
		clear(o.frames)
		slots, _ := o.appendSlots(nil, i, readAhead)
		err = o.reader.fetch(ctx, slots)
		frame = o.frames[i]
	}
	if frame == nil {
		return nil, err
	}
	at, _ := o.reader.findPack(p.pack)
	r, err := o.reader.unpackers[at].Record(frame)
	if noKey := new(archive.KeyError); errors.As(err, &noKey) {
		return nil, err
	}
	want := o.Key
	if p.Flags&Chunk != 0 {
		want = p.Tag
	}
	if err != nil || archive.FrameChecksum(frame) != p.checksum || KeyOf(r.ID) != want {
		return nil, damaged(o.reader.store, o.reader.pathOf(p), corrupt("the record at byte %d: %v", p.offset, cmp.Or(err, errMismatch)))
	}
	return r, nil
}

var errMismatch = errors.New("it does not match the catalog")

// ChunksOf returns the positions in o.Pieces of the chunks that a manifest record lists, in the order of the content.
func (o *Object) ChunksOf(r *record.Record) (positions []int, err error) {
	if o.chunks == nil {
		o.chunks = map[Key]int{}
		for i := range o.Pieces {
			if o.Pieces[i].Flags&Chunk != 0 {
				o.chunks[o.Pieces[i].Tag] = i
			}
		}
	}
	manifests, err := record.DecodeManifestList(r.Payload)
	for _, m := range manifests {
		for i := 0; i < m.Chunks() && err == nil; i++ {
			at, ok := o.chunks[KeyOf(foci.ChunkID(r.Name.Bucket, m.Upload, uint32(i)))]
			if positions = append(positions, at); !ok {
				err = errors.New("a chunk is missing")
			}
		}
	}
	if err != nil {
		return nil, damaged(o.reader.store, o.reader.part.path(""), corrupt("version %v of %v: %v", r.Version, r.Name, err))
	}
	return positions, nil
}

// Records returns the positions in o.Pieces of the records that are not chunks.
func (o *Object) Records() (positions []int) {
	for i := range o.Pieces {
		if o.Pieces[i].Flags&Chunk == 0 {
			positions = append(positions, i)
		}
	}
	return positions
}
