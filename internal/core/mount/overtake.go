package mount

import (
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// overtaking builds a slot that commits deletions ahead of the open batch during a [stall]. It applies each deletion to
// the committed rows, which it finds in the undo maps of the pages. The slot is an ordinary one, and leaves a
// consistent tree if the mount crashes. A file loses its last committed name only if it has no name in memory either.
type overtaking struct {
	cache   *pageCache
	journal *journal
	session *session

	rows map[fsformat.PageID]map[string]string
	slot fsformat.Slot
}

// unlink is the removal of a file's committed name.
type unlink struct {
	Link
	leaf  fsformat.PageID // leaf and key identify the directory entry.
	key   string
	after fsformat.Inode // after is the file's inode after the removal.
}

// noteUnlink lets the removal of a name overtake a stalled batch. A removal stays in order if it was made before space
// became low, or if it removes a directory, an uncommitted name or one of the [originals].
func (c *Call) noteUnlink(l Link, at place, n *node) {
	m := c.m
	if !m.space.isLow() || l.Ino.IsDir() || m.originals.mayBeReplaced(l.Ino, c.start) {
		return
	}
	_, open := at.page.undoOpen[at.key]
	if _, flushing := at.page.undoFlushing[at.key]; !open && !flushing {
		m.journal.noteUnlinked(unlink{l, at.page.ID, at.key, n.Inode})
	}
}

// overtake commits deletions of the open batch as slot n. No other batch may be uncommitted.
func (f *flusher) overtake(t *task, n uint64, unlinks []unlink, reaped []Ino) {
	o := overtaking{
		cache: f.cache, journal: f.journal, session: f.session,
		rows: map[fsformat.PageID]map[string]string{}, slot: fsformat.Slot{NextBlock: f.checkpoints.committedBlocks},
	}
	f.emit(Event{Kind: BatchPostponed, Session: f.session.id, Slot: n})
	for _, u := range unlinks {
		if o.unlink(u) {
			f.emit(Event{Kind: UnlinkOvertook, Session: f.session.id, Slot: n, Link: u.Link})
		}
	}
	for _, ino := range reaped {
		o.reap(ino)
	}
	for _, id := range slices.SortedFunc(maps.Keys(o.rows), fsformat.PageID.Compare) {
		change := fsformat.PageChange{Page: id}
		for _, key := range slices.Sorted(maps.Keys(o.rows[id])) {
			change.Rows = append(change.Rows, fsformat.Row{Key: key, Value: o.rows[id][key]})
		}
		o.slot.Changes = append(o.slot.Changes, change)
	}
	if f.catalog.format2() {
		o.slot.Inodes = f.session.record.Inodes - int64(len(o.slot.Delayed.Inodes))
	}
	f.storeSlot(t, n, &o.slot)
	f.journal.shrinkBatch(&o.slot)
}

// get returns the committed value of a row, including the changes of the slot.
func (o *overtaking) get(id fsformat.PageID, key string) string {
	if value, ok := o.rows[id][key]; ok {
		return value
	}
	p := o.cache.pages[id]
	if value, ok := p.undoOpen[key]; ok {
		return value
	}
	return p.Get(key)
}

func (o *overtaking) set(id fsformat.PageID, key, value string) {
	if o.rows[id] == nil {
		o.rows[id] = map[string]string{}
	}
	o.rows[id][key] = value
}

// pageOf returns the page that holds the committed rows of an inode. The open batch may have moved the inode since.
func (o *overtaking) pageOf(ino Ino) fsformat.PageID {
	if own := o.cache.pages[ino.OwnPage()]; own != nil && own.held() && own.Born <= o.journal.committed {
		return own.ID
	}
	return ino.Page()
}

func (o *overtaking) inodeRow(ino Ino) string {
	return o.get(o.pageOf(ino), ino.RowKey(fsformat.InodeRow))
}

// unlink adds the removal of a name to the slot, unless the file's remaining names are all uncommitted.
func (o *overtaking) unlink(u unlink) bool {
	file, dir := fsformat.DecodeInode(o.inodeRow(u.Ino)), fsformat.DecodeInode(o.inodeRow(u.Dir))
	if file.Nlink--; file.Nlink == 0 {
		if u.after.Nlink > 0 {
			return false
		}
		file.Keeper = u.after.Keeper
		o.slot.Delayed.Inodes = append(o.slot.Delayed.Inodes, u.Ino)
	}
	file.Ctime, dir.Ctime, dir.Size = u.after.Ctime, u.after.Ctime, max(dir.Size-1, 0)
	o.session.countChange(&dir)
	o.set(u.leaf, u.key, "")
	o.set(o.pageOf(u.Ino), u.Ino.RowKey(fsformat.InodeRow), file.Encode())
	o.set(u.Dir.Page(), u.Dir.RowKey(fsformat.InodeRow), dir.Encode())
	return true
}

// reap removes the committed rows of a file that the batch has reaped, if the file has no committed name.
func (o *overtaking) reap(ino Ino) {
	if row := o.inodeRow(ino); row == "" || fsformat.DecodeInode(row).Nlink > 0 {
		return
	}
	id, prefix, due := o.pageOf(ino), ino.RowPrefix(), &o.slot.Due
	for _, key := range slices.Sorted(maps.Keys(o.cache.pages[id].undoOpen)) {
		row := fsformat.Row{Key: key, Value: o.get(id, key)}
		switch {
		case !strings.HasPrefix(key, prefix) || row.Value == "":
			continue
		case row.Kind() == fsformat.StripeRow:
			due.Blocks = append(due.Blocks, blocksOf(fsformat.DecodeExtents(row.Value))...)
		case row.Kind() == fsformat.MapRow:
			due.Pages = append(due.Pages, fsformat.DecodeMapRef(row.Value).Page())
		}
		o.set(id, key, "")
	}
}
