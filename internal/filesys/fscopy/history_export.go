package fscopy

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// An export cannot take the stored pages and held lists as they are. They refer to garbage, and the trash that would free
// that garbage is not in the copy. The export therefore builds each page's history anew:
//
//  1. It takes the page's content, without garbage, in each snapshot and in the tree.
//  2. Each run of snapshots with the same content becomes one version. The version of the tree is the page itself, and
//     the other versions are saved pages.
//  3. A page that is not in the tree becomes a vacant page, which has no rows and only lists its saved copies.
//  4. The vacant pages, and the blocks that are not in the tree, go into the held lists of the newest snapshots that need them.
//
// A version keeps the span of its stored object where possible. Its key and its content then stay the same when other
// snapshots are created or removed, so that an incremental backup stores the version only once.

// heldItems is the number of blocks or pages in one held list.
const heldItems = 4096

// version is the content that a page has in a run of snapshots.
type version struct {
	fsformat.Page
	stored fsformat.Span // stored is the span of the object that the rows come from.
	span   fsformat.Span // span covers the run. Its upper bound is endless until the run has ended.
}

// Export is like [Copy.Export], but the restored file system also has the snapshots that were not removed during the
// copy. If a snapshot was removed after [Copy.History], the restored file system frees that snapshot's objects, as
// after any removal.
func (h *History) Export(ctx context.Context, each func(Object) error) error {
	s := h.copy
	if len(h.snapshots) == 0 {
		return s.Export(ctx, h.tree, each)
	}
	exportPages := h.exportPages
	if h.tree.Damaged > 0 {
		exportPages = h.exportStored
	}
	emit := func(o Object) error { return cmp.Or(each(o), context.Cause(ctx)) }
	if err := s.unreadable(); err != nil {
		return err
	}
	if err := exportPages(emit); err != nil {
		return err
	}
	for _, key := range s.Keys(fsformat.CounterKey) {
		if err := s.exportAs(key, emit); err != nil {
			return err
		}
	}
	return s.exportCatalog(h.tree, h.Snapshots(), emit)
}

// exportAs passes a copied object on without a change.
func (s *Copy) exportAs(key string, each func(Object) error) error {
	data, err := s.Read(key)
	if err != nil {
		return err
	}
	return each(Object{Key: key, Data: data, SealedWith: s.objects[key].sealedWith})
}

// exportStored exports the pages of a damaged tree with their garbage. A snapshot may have the only intact copy of a file.
func (h *History) exportStored(each func(Object) error) error {
	s, kept := h.copy, fsformat.Catalog{Generation: h.copy.Catalog.Generation, Snapshots: h.snapshots}
	for _, key := range s.Keys(fsformat.SavedPrefix) {
		if span, ok := fsformat.ParseSpanKey(fsformat.SavedPrefix, key); ok && len(kept.In(span)) > 0 {
			if err := s.exportAs(key, each); err != nil {
				return err
			}
		}
	}
	for _, key := range s.Keys(fsformat.PagePrefix) {
		data, needed, err := s.exported(h.tree, key)
		id, _ := fsformat.ParsePageKey(key)
		if header := s.headers[id]; err == nil && header != nil && header.Generation > s.Generation {
			// A saved copy has taken the page's place, and does not list the older copies.
			if p, malformed := fsformat.DecodePage(id, data); malformed == nil {
				p.Saved = slices.DeleteFunc(slices.Clone(header.Saved), func(saved fsformat.Span) bool { return saved.To > p.Generation })
				data = p.Encode()
			}
		}
		if needed && err == nil {
			err = each(Object{Key: key, Data: data, SealedWith: s.objects[key].sealedWith})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// exportPages performs the steps above.
func (h *History) exportPages(each func(Object) error) error {
	// garbage holds the items that only snapshots need, by the index of the newest such snapshot.
	garbage := make([]fsformat.Garbage, len(h.snapshots))
	for _, id := range h.Blocks {
		if users, held := h.held[id]; held {
			garbage[users.last].Blocks = append(garbage[users.last].Blocks, id)
		}
	}
	kept := fsformat.Catalog{Snapshots: h.snapshots}
	for _, id := range slices.SortedFunc(maps.Keys(h.copy.headers), fsformat.PageID.Compare) {
		versions, err := h.versions(id)
		if err != nil {
			return err
		}
		if len(versions) == 0 {
			continue
		}
		if last := versions[len(versions)-1]; last.span.To != endless {
			holder := &garbage[len(kept.Before(last.span.To))-1]
			holder.Pages = append(holder.Pages, id)
			vacant := version{Page: fsformat.Page{ID: id}, stored: last.stored, span: fsformat.Span{From: last.span.To, To: endless}}
			versions = append(versions, vacant)
		}
		if err := h.exportVersions(versions, each); err != nil {
			return err
		}
	}
	for i, g := range garbage {
		if err := exportHeld(h.snapshots[i].Generation, g, each); err != nil {
			return err
		}
	}
	return nil
}

// exportVersions exports the last version as the page itself, and the earlier versions as the page's saved copies.
func (h *History) exportVersions(versions []version, each func(Object) error) error {
	var saved []fsformat.Span
	for _, v := range versions {
		p := fsformat.Page{ID: v.ID, Rows: v.Rows}
		if v.span.To == endless {
			p = v.Page
			p.Saved = saved
		}
		p.Generation = v.span.From
		saved = append(saved, v.span)
		sealedWith := h.copy.objects[keyOfVersion(v.ID, v.stored)].sealedWith
		if err := each(Object{Key: keyOfVersion(v.ID, v.span), Data: p.Encode(), SealedWith: sealedWith}); err != nil {
			return err
		}
	}
	return nil
}

func exportHeld(holder fsformat.Generation, g fsformat.Garbage, each func(Object) error) error {
	var lists []fsformat.Garbage
	for blocks := range slices.Chunk(g.Blocks, heldItems) {
		lists = append(lists, fsformat.Garbage{Blocks: blocks})
	}
	for pages := range slices.Chunk(g.Pages, heldItems) {
		lists = append(lists, fsformat.Garbage{Pages: pages})
	}
	for _, list := range lists {
		data := (&fsformat.Trash{Garbage: list, Generation: holder + 1}).Encode()
		if err := each(Object{Key: fsformat.HeldKey(holder, data), Data: data}); err != nil {
			return err
		}
	}
	return nil
}

// generation returns the generation of a snapshot. The index after the last snapshot stands for the tree.
func (h *History) generation(i int) fsformat.Generation {
	if i == len(h.snapshots) {
		return h.copy.Generation
	}
	return h.snapshots[i].Generation
}

// has reports whether a snapshot or the tree needs a page.
func (h *History) has(i int, id fsformat.PageID) bool {
	if i == len(h.snapshots) {
		return h.tree.pages[id]
	}
	return h.pages[id] != nil && h.pages[id].Bit(i) == 1
}

// versions returns the versions of a page, oldest first.
func (h *History) versions(id fsformat.PageID) (all []version, err error) {
	reader := versionReader{History: h, id: id}
	for i := range len(h.snapshots) + 1 {
		v, present, err := reader.at(i)
		if err != nil {
			return nil, err
		}
		if n := len(all); n > 0 && all[n-1].span.To == endless {
			last := &all[n-1]
			if present && v.stored == last.stored && (!reader.hasMoved || slices.Equal(v.Rows, last.Rows)) {
				continue
			}
			last.span.To = last.stored.To
			if last.stored.Contains(h.generation(i)) { // The stored version is still valid, but some or all of its rows are garbage.
				last.span.To = h.generation(i-1) + 1
			}
		}
		if !present {
			continue
		}
		v.span = fsformat.Span{From: v.stored.From, To: endless}
		if i > 0 {
			v.span.From = max(v.span.From, h.generation(i-1)+1)
		}
		all = append(all, v)
	}
	return all, nil
}

// versionReader returns a page's content for each snapshot in turn. It decodes each stored version only once.
type versionReader struct {
	*History
	id fsformat.PageID

	decoded version // decoded is the last stored version, without the rows of unlinked files.
	// hasMoved reports that the decoded field has a [fsformat.MovedRow]. Such a row is garbage in any snapshot that
	// does not contain the row's file.
	hasMoved bool
}

func (r *versionReader) at(i int) (v version, present bool, err error) {
	if !r.has(i, r.id) {
		return v, false, nil
	}
	if span, _ := r.copy.spanAt(r.id, r.generation(i)); span != r.decoded.stored {
		p, err := r.copy.PageIn(r.id, keyOfVersion(r.id, span))
		if err != nil {
			return v, false, err
		}
		p.Rows = ContentOf(p).Rows
		r.decoded = version{Page: *p, stored: span}
		r.hasMoved = slices.ContainsFunc(p.Rows, func(row fsformat.Row) bool { return row.Kind() == fsformat.MovedRow })
	}
	v = r.decoded
	if r.hasMoved {
		v.Rows = slices.DeleteFunc(slices.Clone(v.Rows), func(row fsformat.Row) bool {
			return row.Kind() == fsformat.MovedRow && !r.has(i, row.Ino(r.id).OwnPage())
		})
	}
	return v, len(v.Rows) > 0 || !holdsInodes(r.id), nil
}
