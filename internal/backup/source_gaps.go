package backup

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/protocol/record"
)

// A file of a single backup has no catalog, so only the neighbors of a gap show which objects the gap affects. A gap that
// may belong to an object counts as an unreadable record of that object.

// gap is a damaged stretch of a file.
type gap struct {
	// id and name come from the gap's first frame, and one of them may be damaged. Both are zero if they are unknown.
	id   foci.ID
	name foci.Name
	// others reports that the gap may hold records of objects that id and name do not identify.
	others bool
	err    error
}

// identifies reports whether the gap's first frame belongs to an object, which may be nil.
func (g *gap) identifies(o *fileObject) bool { return o != nil && (g.id == o.id || g.name == o.name) }

// salvage reads a damaged file again, and visits the objects that the first attempt has not reached. It returns the
// cause argument if it finds no gap that could have held a record.
func (x *fileIndex) salvage(ctx context.Context, want *archive.File, cause error) error {
	if r, err := archive.NewReader(io.NewSectionReader(x.file, 0, want.Size)); err == nil && r.Header.Backup != x.source.m.Backup {
		return lostFile(want, cause)
	}
	x.done, x.object, x.before = x.last, nil, nil
	x.unpacker, x.chunks = &archive.Unpacker{Unwrap: x.unpacker.Unwrap}, map[foci.ID]span{}
	err := archive.Salvage(x.file, want.Size, func(f *archive.Frame) error {
		if f.Damage == nil {
			return cmp.Or(context.Cause(ctx), x.add(f.Keys, span{f.Offset, f.Length}, f.Record))
		}
		cause = nil
		x.addGap(f)
		return nil
	})
	if err == nil {
		err = x.endObject(nil)
	}
	return cmp.Or(err, cause)
}

func lostFile(f *archive.File, cause error) error {
	if !isDamage(cause) {
		return cause
	}
	return fmt.Errorf("all objects of a file are lost (%d in total): %w", f.Objects, cause)
}

func (x *fileIndex) addGap(f *archive.Frame) {
	g := gap{others: f.Several || f.Record == nil, err: x.source.unreadable(x.name, f.Damage)}
	isChunk := f.Record != nil && f.Record.Op == record.OpChunk && f.Record.ID != foci.ObjectID(f.Record.Name)
	switch {
	case isChunk && !g.others: // Each manifest record that lists the chunk reports the damage.
		return
	case !isChunk && f.Record != nil:
		g.id, g.name = f.Record.ID, f.Record.Name
	}
	x.gaps = append(x.gaps, g)
}

// assignGaps assigns the gaps between the current object and the next object. Each of the two objects may be nil.
func (x *fileIndex) assignGaps(next *fileObject) error {
	for _, g := range x.gaps {
		unknown := g.id == foci.ID{}
		if g.identifies(x.object) || unknown && x.object != nil {
			x.object.addUnreadable(g.err)
		}
		if g.identifies(next) || g.others && next != nil {
			next.addUnreadable(g.err)
		}
		alone := !unknown && !g.identifies(x.object) && !g.identifies(next)
		named := alone && g.id == foci.ObjectID(g.name)
		if named && x.sel.has(g.name) {
			if err := x.visit(lostObject{g.name, g.err}); err != nil {
				return err
			}
		}
		if (g.others || alone && !named) && x.maySelectBefore(next) {
			if err := x.visit(lostObject{err: g.err}); err != nil {
				return err
			}
		}
	}
	x.gaps = nil
	return nil
}

// maySelectBefore reports whether a selected object could lie between the current object and the next object.
func (x *fileIndex) maySelectBefore(next *fileObject) bool {
	if x.sel.Key == "" {
		return true
	}
	id := x.sel.id()
	return (x.object == nil || compareIDs(&x.object.id, &id) < 0) && (next == nil || compareIDs(&id, &next.id) < 0)
}

// addUnreadable appends a record that fails with err.
func (o *fileObject) addUnreadable(err error) {
	if o.unreadable == nil {
		o.unreadable = map[int]error{}
	}
	o.unreadable[len(o.spans)] = err
	o.records, o.spans = append(o.records, len(o.spans)), append(o.spans, span{})
}

// salvageFileSystem reads a damaged file of a file system again. It returns the cause argument if it cannot locate the
// damage.
func (d *directory) salvageFileSystem(want *archive.FileSystemFile, cause error, unwrap archive.UnwrapFunc, visit func(string, []byte, string) error, lost func(error)) error {
	file, err := d.fs.Open(d.fs.PathJoin(d.dir, want.Name))
	if err != nil {
		if err = d.unreadable(want.Name, err); !isDamage(err) {
			return err
		}
		lost(err)
		return nil
	}
	defer func() { _ = file.Close() }() // The file was only read.
	err = archive.SalvageFileSystem(file, want.Size, unwrap, visit, func(err error) {
		cause = nil
		lost(d.unreadable(want.Name, err))
	})
	return cmp.Or(err, cause)
}
