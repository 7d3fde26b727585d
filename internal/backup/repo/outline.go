package repo

import (
	"cmp"
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/protocol/record"
)

const (
	// outlineBytes is how much of a frame is read for its header. A record with more metadata is read completely.
	outlineBytes = 4 << 10
	// outlineBatch is the size of the headers that are fetched together.
	outlineBatch = 256 << 10
	// outlineRequests is the number of concurrent requests for the headers of one batch.
	outlineRequests = 8
)

// Outline is an [Object] that reads only the headers of its large records.
type Outline struct {
	*Object
	headers [][]byte // headers holds the beginning of each record's frame, or nil.
	hasKeys bool
}

// EachOutline is like [Catalog.Each] for a reader that needs no content. It skips the payloads of large records.
func (c *Catalog) EachOutline(ctx context.Context, unwrap archive.UnwrapFunc, want func(*Entry) bool, visit func(*Outline) error) error {
	r, entries := c.newReader(unwrap), c.inPackOrder(want)
	for len(entries) > 0 {
		var batch []*Outline
		var slots []slot
		for room := int64(outlineBatch); room > 0 && len(entries) > 0; entries = entries[1:] {
			e := entries[0]
			o := &Outline{&Object{Entry: e, reader: r, frames: make([][]byte, len(e.Pieces))}, make([][]byte, len(e.Pieces)), unwrap != nil}
			for _, i := range o.Records() {
				header := e.Pieces[i]
				header.length = min(header.length, outlineBytes)
				slots, room = append(slots, slot{&header, &o.headers[i]}), room-header.Size()
			}
			batch = append(batch, o)
		}
		if err := r.fetchScattered(ctx, slots); err != nil {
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

// fetchScattered is like fetch, but sends the requests for distant slots concurrently. A damaged slot stays empty.
func (r *reader) fetchScattered(ctx context.Context, slots []slot) error {
	slices.SortFunc(slots, func(a, b slot) int { return comparePieces(a.Piece, b.Piece) })
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(outlineRequests)
	for len(slots) > 0 {
		n := 1
		for n < len(slots) && slots[n].pack == slots[0].pack && slots[n].offset-slots[n-1].offset <= maxGap {
			n++
		}
		near := slots[:n]
		eg.Go(func() error {
			if err := r.fetch(ctx, near); !IsDamage(err) {
				return err
			}
			return nil
		})
		slots = slots[n:]
	}
	return eg.Wait()
}

// header returns the record in the header of a piece, or nil if the header does not belong to the object.
func (o *Outline) header(i int) *record.Record {
	if r := archive.Outline(o.headers[i]); r != nil && KeyOf(foci.ObjectID(r.Name)) == o.Key {
		return r
	}
	return nil
}

// Name is like [Object.Name].
func (o *Outline) Name(ctx context.Context) (foci.Name, error) {
	if r := o.header(len(o.headers) - 1); r != nil {
		return r.Name, nil
	}
	return o.Object.Name(ctx)
}

// Read is like [Object.Read], but the record may lack its payload. Only the name of such a record is verified. The
// frame's checksum cannot be checked, because it covers the payload too.
func (o *Outline) Read(ctx context.Context, i int) (*record.Record, error) {
	r := o.header(i)
	switch {
	case r == nil:
	case archive.IsOutline(r) && !(o.hasKeys && r.Op.IsVersioned()):
		return r, nil
	case int64(len(o.headers[i])) == o.Pieces[i].Size():
		o.frames[i] = o.headers[i]
	case !archive.IsOutline(r): // The ID of an encrypted version is in the payload.
		return r, nil
	}
	return o.Object.Read(ctx, i)
}

// SameRecords reports whether two entries have the same frames. The argument may be nil.
func (e *Entry) SameRecords(o *Entry) bool {
	same := func(a, b Piece) bool { return a.checksum == b.checksum && a.length == b.length && a.Tag == b.Tag }
	return o != nil && e.Sum == o.Sum && slices.EqualFunc(e.Pieces, o.Pieces, same)
}
