package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/foci-store/foci"
)

// The values of [Difference.Change].
const (
	Added    = "added"
	Removed  = "removed"
	Modified = "modified"
)

// Difference is an item that differs between two backups.
type Difference struct {
	Change string `json:"change"`
	// Item comes from the newer backup, unless the item was removed.
	Item
}

// Diff calls visit for the selected items that differ between two backups, in the order of their names. It compares the
// records and not their content, so an object that was written again can count as modified although it has the same
// content. Diff notes the damage of both backups in the report of the newer backup's browser.
func Diff(ctx context.Context, older, newer *Browser, l Listing, visit func(Difference) error) error {
	l.Recursive, older.failures = true, newer.failures
	// Each item of the older backup is entered as Removed. If the newer backup has the same item, the newer entry sorts
	// right after the older one.
	items := &sorter[Difference]{compare: func(a, b Difference) int {
		return cmp.Or(compareItems(a.Item, b.Item), cmp.Compare(b.Change, a.Change))
	}}
	defer items.close()
	for _, side := range []struct {
		from, other *Browser
		change      string
	}{{older, newer, Removed}, {newer, older, Added}} {
		if err := side.from.listForDiff(ctx, l, side.other, func(item Item) error { return items.add(Difference{side.change, item}) }); err != nil {
			return err
		}
	}
	var old *Difference
	found := false
	for d, err := range items.sorted() {
		if err := cmp.Or(err, context.Cause(ctx)); err != nil {
			return orCanceled(ctx, err)
		}
		found = true
		paired := old != nil && compareItems(old.Item, d.Item) == 0
		if old != nil && !paired {
			err = visit(*old)
		}
		switch was := old; {
		case err != nil:
		case d.Change == Removed:
			old = &d
		case !paired:
			old, err = nil, visit(d)
		case was.Type != d.Type || was.Stamp != d.Stamp && (d.Sum == 0 || was.Sum != d.Sum):
			old, err = nil, visit(Difference{Modified, d.Item})
		default:
			old = nil
		}
		if err != nil {
			return err
		}
	}
	if old != nil {
		return visit(*old)
	}
	if found || l.Bucket == "" {
		return nil
	}
	return newer.requireMatch(ctx, l)
}

// listForDiff calls add for the selected items, but may skip the objects that are the same in both backups.
func (b *Browser) listForDiff(ctx context.Context, l Listing, other *Browser, add func(Item) error) error {
	covered := b.from.report().Buckets
	if l.Bucket == "" && !slices.Equal(covered, other.from.report().Buckets) || l.Bucket != "" && len(covered) > 0 && !slices.Contains(covered, l.Bucket) {
		return &foci.Error{Kind: foci.Invalid, Where: b.from.String(), Msg: "the two backups cover different buckets", Fix: "compare a bucket that both cover, with --path BUCKET"}
	}
	b.noteOmissions(l.selection())
	if err := b.check(l); err != nil {
		return err
	}
	for i := range b.m.FileSystems {
		files := Listing{Bucket: b.m.FileSystems[i].Bucket, Prefix: l.Prefix, Recursive: true}
		if l.Bucket != "" && l.Bucket != files.Bucket {
			continue
		}
		if err := foci.Except(b.listFiles(ctx, files, add), foci.NotFound); err != nil {
			return err
		}
	}
	if b.IsFileSystem(l.Bucket) {
		return nil
	}
	return b.listObjects(ctx, l, other.from, add)
}

// requireMatch fails if the backup has nothing that the listing selects, so that a mistyped name does not produce an
// empty diff.
func (b *Browser) requireMatch(ctx context.Context, l Listing) error {
	stop := func(Item) error { return errFound }
	list := func() error { return b.listObjects(ctx, l, nil, stop) }
	if b.IsFileSystem(l.Bucket) {
		list = func() error { return cmp.Or(b.listFiles(ctx, l, stop), errFound) }
	}
	switch err := list(); {
	case errors.Is(err, errFound):
		return nil
	case err != nil:
		return err
	}
	return b.requireBucket(ctx, l.selection())
}
