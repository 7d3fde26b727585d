package fscopy

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// CompareBlocks orders blocks as their keys are ordered.
func CompareBlocks(a, b fsformat.BlockID) int {
	return cmp.Or(cmp.Compare(a.Session, b.Session), cmp.Compare(a.Seq, b.Seq))
}

// Content is the part of a page that belongs to files and directories that have not been unlinked.
type Content struct {
	Rows   []fsformat.Row
	Blocks []fsformat.BlockID
	Pages  []fsformat.PageID // Pages lists a directory page's children, or the files' map pages and their unshared inode pages.
}

// IsTop reports whether a page is a top page, which means that no other page lists it in its [Content].
func IsTop(id fsformat.PageID) bool {
	return id.Kind != fsformat.MapPage && id.Depth == 0
}

// ContentOf returns the content of a page. The page must be a top page, or be listed in the content of another page.
func ContentOf(p *fsformat.Page) (c Content) {
	if p.ID.Kind == fsformat.DirectoryPage {
		if inode := p.Get(p.ID.Ino(0).RowKey(fsformat.InodeRow)); inode != "" && fsformat.DecodeInode(inode).Nlink == 0 {
			return c
		}
		for i := 0; i < fsformat.Fanout && p.IsSplit(); i++ {
			c.Pages = append(c.Pages, p.ID.Child(i))
		}
		c.Rows = p.Rows
		return c
	}
	var unlinked fsformat.Ino
	for _, row := range p.Rows {
		if row.Kind() == fsformat.InodeRow && fsformat.DecodeInode(row.Value).Nlink == 0 {
			unlinked = row.Ino(p.ID)
		}
		if row.Ino(p.ID) == unlinked {
			continue
		}
		switch c.Rows = append(c.Rows, row); row.Kind() {
		case fsformat.StripeRow:
			for _, e := range fsformat.DecodeExtents(row.Value) {
				c.Blocks = append(c.Blocks, e.Block)
			}
		case fsformat.MovedRow:
			c.Pages = append(c.Pages, row.Ino(p.ID).OwnPage())
		case fsformat.MapRow:
			c.Pages = append(c.Pages, fsformat.DecodeMapRef(row.Value).Page())
		}
	}
	return c
}

// Tree lists the objects of the files and directories that have names.
type Tree struct {
	Blocks []fsformat.BlockID // Blocks are sorted.
	// Damaged counts the pages that are missing or malformed. If it is not zero, the tree includes all blocks and
	// pages of the bucket, because the damaged pages may refer to any of them. A limited copy omits those blocks.
	Damaged int

	pages  map[fsformat.PageID]bool
	inodes int64
}

// Tree finds the objects that a backup needs. Call it before [Copy.Release].
func (s *Copy) Tree(ctx context.Context) (t Tree, err error) {
	t.pages = map[fsformat.PageID]bool{}
	for _, key := range s.Keys(fsformat.PagePrefix) {
		if id, ok := fsformat.ParsePageKey(key); ok && IsTop(id) && err == nil {
			err = cmp.Or(s.addToTree(&t, id), context.Cause(ctx))
		}
	}
	if t.Damaged > 0 && err == nil && !s.options.Limited {
		err = s.ListBlocks(ctx, func(id fsformat.BlockID, _ int64) { t.Blocks = append(t.Blocks, id) })
	}
	if err == nil {
		// The IDs of pages and blocks may refer to sessions that started during the copy. The session counter is read
		// again, so that a restored file system does not reuse the IDs of those sessions.
		err = s.addAll(ctx, fsformat.CounterKey)
	}
	slices.SortFunc(t.Blocks, CompareBlocks)
	t.Blocks = slices.Compact(t.Blocks)
	return t, err
}

func (s *Copy) addToTree(t *Tree, id fsformat.PageID) error {
	if _, visited := t.pages[id]; visited { // Only damage makes two rows refer to one page.
		t.Damaged++
		return nil
	}
	p, err := s.Page(id)
	switch {
	case errors.Is(err, ErrDisowned) && IsTop(id):
		return nil
	case IsDamage(err):
		t.Damaged++
		return nil
	case err != nil:
		return err
	}
	c := ContentOf(p)
	if err := s.spend(blockMemory * len(c.Blocks)); err != nil {
		return err
	}
	t.pages[id], t.Blocks = true, append(t.Blocks, c.Blocks...)
	for _, row := range c.Rows {
		if row.Kind() == fsformat.InodeRow {
			t.inodes++
		}
	}
	for _, next := range c.Pages {
		err = cmp.Or(err, s.addToTree(t, next))
	}
	t.pages[id] = !holdsInodes(id) || len(t.rows(id, c)) > 0
	return err
}

// holdsInodes reports whether a page is an inode page or the first page of a directory. Such a page is garbage as soon
// as it has no content.
func holdsInodes(id fsformat.PageID) bool {
	return id.Kind == fsformat.InodePage || id.Kind == fsformat.DirectoryPage && id.Depth == 0
}

// rows returns the rows of a page's content. It omits the [fsformat.MovedRow] of each deleted file.
func (t *Tree) rows(id fsformat.PageID, c Content) []fsformat.Row {
	return slices.DeleteFunc(c.Rows, func(r fsformat.Row) bool { return r.Kind() == fsformat.MovedRow && !t.pages[r.Ino(id).OwnPage()] })
}

// ListBlocks calls the each function, in order, for every block that the bucket has now. Until [Copy.Release], those
// blocks include all blocks of the copy's files, except for unlinked files.
func (s *Copy) ListBlocks(ctx context.Context, each func(id fsformat.BlockID, size int64)) error {
	for item, err := range s.session.List(ctx, s.bucket, client.ListOptions{Prefix: fsformat.BlockPrefix}) {
		if err != nil {
			return err
		}
		if id, ok := fsformat.ParseBlockKey(item.Key); ok {
			each(id, item.Size)
		}
	}
	return nil
}

// Export calls the each function for every object that a restore needs besides the superblock and the blocks. The
// restored file system has no sessions and no snapshots.
func (s *Copy) Export(ctx context.Context, t Tree, each func(Object) error) error {
	if err := s.unreadable(); err != nil {
		return err
	}
	for _, key := range s.Keys("") {
		data, needed, err := s.exported(t, key)
		if needed && err == nil {
			err = each(Object{Key: key, Data: data, SealedWith: s.objects[key].sealedWith})
		}
		if err = cmp.Or(err, context.Cause(ctx)); err != nil {
			return err
		}
	}
	if s.Generation == 0 {
		return nil
	}
	return s.exportCatalog(t, nil, each)
}

// unreadable returns the read error if an export needs an object that could not be read. Otherwise it returns nil.
func (s *Copy) unreadable() error {
	for key, err := range s.Damaged {
		if _, isSession := fsformat.ParseSessionKey(key); !isSession {
			return err
		}
	}
	return nil
}

// exportCatalog exports the tally, and a catalog with the given snapshots.
func (s *Copy) exportCatalog(t Tree, snapshots []fsformat.Snapshot, each func(Object) error) error {
	tally := fsformat.Tally{Counted: t.Damaged == 0, Initial: t.inodes}
	if err := each(Object{Key: fsformat.TallyKey, Data: tally.Encode()}); err != nil {
		return err
	}
	catalog := s.Catalog
	catalog.Snapshots, catalog.Attempts = snapshots, fsformat.Attempts{Since: s.Time.UnixNano()}
	return each(Object{Key: fsformat.CatalogKey, Data: catalog.Encode()})
}

// exported returns the content that a copied object has in a backup. The backup of a snapshot leaves out the garbage. A
// snapshot does not preserve the trash, so nothing would ever delete that garbage after a restore.
func (s *Copy) exported(t Tree, key string) (data []byte, needed bool, err error) {
	if id, ok := fsformat.ParsePageKey(key); ok {
		switch p, err := s.Page(id); {
		case errors.Is(err, ErrDisowned): // The backup lacks the session that disowns the page.
			return nil, false, nil
		case err == nil && s.Generation != 0 && t.Damaged == 0:
			p.Rows, p.Saved = t.rows(id, ContentOf(p)), nil
			return p.Encode(), t.pages[id], nil
		}
	}
	data, err = s.Read(key)
	return data, !strings.HasPrefix(key, fsformat.SavedPrefix), err
}
