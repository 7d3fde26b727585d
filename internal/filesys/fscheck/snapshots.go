package fscheck

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// earlierSnapshots returns the snapshots that can contain an object which is not in the checked tree. Such an object
// never counts as leaked if it is older than one of these snapshots. Even if a held list (the list of garbage that a
// snapshot still needs) is lost, a reclaim therefore cannot delete the snapshot's data.
func (c *checker) earlierSnapshots() []fsformat.Snapshot {
	return c.snap.Catalog.Before(c.snap.Generation)
}

func (c *checker) pageMayBeInSnapshot(id fsformat.PageID) bool {
	return slices.ContainsFunc(c.earlierSnapshots(), func(s fsformat.Snapshot) bool {
		_, existed := c.snap.KeyAt(id, s.Generation)
		return existed
	})
}

// isHeld reports whether a block that the tree does not use is kept for a snapshot.
func (c *checker) isHeld(id fsformat.BlockID) bool {
	_, listed := slices.BinarySearchFunc(c.heldBlocks, id, fscopy.CompareBlocks)
	return (listed || !c.willBeDeleted(id)) && slices.ContainsFunc(c.earlierSnapshots(), func(s fsformat.Snapshot) bool { return s.Follows(id) })
}

// snapshotSet holds the generations of snapshots that share a page.
type snapshotSet = []fsformat.Generation

// snapshotChecker looks for the missing objects of named snapshots. It decodes each version of a page once, however
// many snapshots share that version.
type snapshotChecker struct {
	*checker
	blocks map[fsformat.BlockID][]snapshotSet // blocks holds the blocks that only snapshots use.
	lacks  map[fsformat.Generation]string     // lacks maps each incomplete snapshot to the key of one missing object.
}

// checkSnapshots verifies the named snapshots. It skips them if the tree is damaged, because it assumes that the
// objects shared with the tree are intact.
func (c *checker) checkSnapshots() {
	var all snapshotSet
	for _, s := range c.snap.Catalog.Visible() {
		all = append(all, s.Generation)
	}
	if c.Snapshots = len(all); len(all) == 0 || c.Damage > 0 {
		return
	}
	s := snapshotChecker{c, map[fsformat.BlockID][]snapshotSet{}, map[fsformat.Generation]string{}}
	s.requirePage(fsformat.Root.Page(), all)
	for id, state := range c.pages {
		if fscopy.IsTop(id) && state != disowned && !c.failed() {
			s.visit(id, all)
		}
	}
	if len(s.blocks) > 0 && !c.failed() {
		c.err = c.snap.ListBlocks(c.ctx, func(id fsformat.BlockID, _ int64) { delete(s.blocks, id) })
	}
	for id, users := range s.blocks {
		s.lack(id.Key(), slices.Concat(users...)...)
	}
	current, err := c.snap.CurrentCatalog(c.ctx) // A snapshot may have been removed during the check.
	c.err = cmp.Or(c.err, err)
	for _, snapshot := range current.Visible() {
		if key := s.lacks[snapshot.Generation]; key != "" {
			c.problem(IncompleteSnapshot, 0, key, "snapshot %q needs this object, which is missing or damaged", snapshot.Name)
		}
	}
}

func (s *snapshotChecker) lack(key string, snapshots ...fsformat.Generation) {
	for _, g := range snapshots {
		s.lacks[g] = max(s.lacks[g], key) // The result must not depend on the order of the calls.
	}
}

func (s *snapshotChecker) requirePage(id fsformat.PageID, snapshots snapshotSet) {
	for _, g := range snapshots {
		if _, existed := s.snap.KeyAt(id, g); !existed || s.pages[id] == disowned {
			s.lack(id.Key(), g)
		}
	}
}

// visit checks the versions that a page has in some snapshots.
func (s *snapshotChecker) visit(id fsformat.PageID, snapshots snapshotSet) {
	versions := map[string]snapshotSet{}
	for _, g := range snapshots {
		if key, existed := s.snap.KeyAt(id, g); existed {
			versions[key] = append(versions[key], g)
		}
	}
	for key, users := range versions {
		switch p, err := s.snap.PageIn(id, key); {
		case fscopy.IsDamage(err):
			s.lack(key, users...)
		case err != nil:
			s.err = cmp.Or(s.err, err)
		default:
			s.visitVersion(p, users)
		}
	}
}

func (s *snapshotChecker) visitVersion(p *fsformat.Page, users snapshotSet) {
	content := fscopy.ContentOf(p)
	for _, id := range content.Blocks {
		if _, inTree := slices.BinarySearchFunc(s.uses, id, func(u blockUse, id fsformat.BlockID) int { return fscopy.CompareBlocks(u.block, id) }); !inTree {
			s.blocks[id] = append(s.blocks[id], users)
		}
	}
	for _, id := range content.Pages {
		s.requirePage(id, users)
		s.visit(id, users)
	}
	if p.ID.Kind == fsformat.DirectoryPage && len(content.Rows) > 0 {
		// A page that exists in the oldest snapshot also exists in the later ones.
		for _, row := range p.WithPrefix(fsformat.EntryPrefix) {
			id := fsformat.DecodeEntry(row.Value).Ino.Page()
			if _, existed := s.snap.KeyAt(id, users[0]); !existed {
				s.requirePage(id, users)
			}
		}
	}
}
