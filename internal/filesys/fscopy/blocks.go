package fscopy

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// CompareBlocks orders blocks as their keys are ordered.
func CompareBlocks(a, b fsformat.BlockID) int {
	return cmp.Or(cmp.Compare(a.Session, b.Session), cmp.Compare(a.Seq, b.Seq))
}

// Blocks returns the sorted blocks of the files that have a name, and the number of pages that it
// could not decode. If that number is not zero, the result also has all other blocks of the bucket,
// because the damaged pages may refer to any of them.
func (s *Copy) Blocks(ctx context.Context) (blocks []fsformat.BlockID, damaged int, err error) {
	var visit func(id fsformat.PageID) error
	visit = func(id fsformat.PageID) error {
		p, err := s.Page(id)
		switch {
		case errors.Is(err, ErrDisowned) && id.Kind != fsformat.MapPage:
			return nil
		case IsDamage(err):
			damaged++
			return nil
		case err != nil || id.Kind == fsformat.DirectoryPage:
			return err
		}
		var unlinked fsformat.Ino
		for _, row := range p.Rows {
			switch kind := row.Kind(); {
			case kind == fsformat.InodeRow && fsformat.DecodeInode(row.Value).Nlink == 0:
				unlinked = row.Ino(id)
			case row.Ino(id) == unlinked:
			case kind == fsformat.StripeRow:
				for _, e := range fsformat.DecodeExtents(row.Value) {
					blocks = append(blocks, e.Block)
				}
			case kind == fsformat.MapRow:
				err = cmp.Or(err, visit(fsformat.DecodeMapRef(row.Value).Page()))
			}
		}
		return cmp.Or(err, context.Cause(ctx))
	}
	for _, key := range s.Keys(fsformat.PagePrefix) {
		if id, ok := fsformat.ParsePageKey(key); ok && id.Kind != fsformat.MapPage && err == nil {
			err = visit(id)
		}
	}
	if damaged > 0 && err == nil {
		err = s.ListBlocks(ctx, func(id fsformat.BlockID, _ int64) { blocks = append(blocks, id) })
	}
	slices.SortFunc(blocks, CompareBlocks)
	return slices.Compact(blocks), damaged, err
}

// ListBlocks calls each, in order, for the blocks that the bucket has now. Before [Copy.Release],
// they include all blocks that it had during the freeze.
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

// Export calls each for every object that a copy of the file system needs besides the superblock and
// the blocks. It leaves out disowned pages, because the copy lacks the sessions that disown them.
func (s *Copy) Export(ctx context.Context, each func(Object) error) error {
	for key, err := range s.Damaged {
		if _, isSession := fsformat.ParseSessionKey(key); !isSession {
			return err
		}
	}
	for _, key := range s.Keys("") {
		if id, ok := fsformat.ParsePageKey(key); ok {
			if _, err := s.Page(id); errors.Is(err, ErrDisowned) {
				continue
			}
		}
		data, err := s.Read(key)
		if err == nil {
			err = each(Object{Key: key, Data: data, Version: s.Version(key), SealedWith: s.objects[key].sealedWith})
		}
		if err = cmp.Or(err, context.Cause(ctx)); err != nil {
			return err
		}
	}
	return nil
}
