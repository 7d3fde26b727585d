package store

import (
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Ordinary writes stop when the free space falls to Options.ReserveBytes. The rest of the disk is for
// the records that free space:
//
//   - File content that a file system has already accepted may use a quarter of the reserve.
//   - Copies that a read or a delete depends on may use three eighths of the reserve.
//   - Large records that a deletion needs may use half of the reserve. This includes a file system's
//     metadata, because deleting a file changes the metadata first. A form that replaces a larger form
//     has the same limit.
//   - Small metadata records of a file system may use three quarters of the reserve.
//   - Small records that a deletion needs may use seven eighths of the reserve.
//   - Items with the reserved flag have no limit here. They write almost nothing or, like compaction,
//     check the free space themselves.
//
// The last eighth is left for the index, because compaction cannot remove a segment without flushing
// the index.

// smallRecordBytes is the size up to which a record counts as small.
const smallRecordBytes = 16 << 10

// spaceToLeave returns how much of the reserve must remain free after an item has been written.
func (i *item) spaceToLeave(reserve int64) int64 {
	deletes := i.store == nil || helpsDeleting(i.store)
	switch {
	case !deletes && shrinks(i.store):
		return reserve / 2
	case !deletes && i.store.Access < wire.AccessAccepted:
		return reserve
	case !deletes && i.store.Access == wire.AccessAccepted:
		return reserve - reserve/4
	case !deletes && i.store.Access == wire.AccessCopy:
		return reserve - 3*reserve/8
	case i.bytes > smallRecordBytes:
		return reserve / 2
	case !deletes:
		return reserve / 4
	}
	return reserve / 8 // this includes hints and watermarks
}

// shrinks reports whether a write can only replace a form of its record by a smaller form.
func shrinks(s *wire.Store) bool { return s.Reform && s.Record.Length < s.From.Length(s.Record.Size) }

// helpsDeleting reports whether a deletion or garbage collection may depend on the record.
func helpsDeleting(s *wire.Store) bool {
	r, effect := &s.Record, s.Effect()
	return effect == record.Deletes || effect == record.Restates || rights.IsReferences(r.Name.Bucket) || rights.IsLocks(r.Name.Bucket)
}

// refuseRegular fails the batch's items that are not allowed to use the remaining disk space.
func (c *committer) refuseRegular(batch *commitBatch, err error) {
	free, _ := vfs.Free(c.opts.FS, c.opts.Dir)
	left, reserve := int64(free), c.opts.ReserveBytes
	kept := batch.taken[:0]
	for _, it := range batch.taken {
		if leave := it.spaceToLeave(reserve); it.reserved || leave < reserve && left-it.bytes >= leave {
			it.reserved = true // storing this item does not show that the disk has space again
			kept, left = append(kept, it), left-it.bytes
		} else {
			c.queue.refuse([]item{it}, err)
		}
	}
	clear(batch.taken[len(kept):])
	batch.taken = kept
}

// diskFullMessage is the message of the error for a disk on which only the reserve is free.
const diskFullMessage = "the disk is full"

// DiskSpace returns the size of the backend's disk and the space that ordinary writes may still use,
// both without the reserve. The result is zero if the disk cannot be measured.
func (b *Backend) DiskSpace() wire.DiskSpace {
	u, err := b.opts.FS.GetDiskUsage(b.opts.Dir)
	if err != nil {
		return wire.DiskSpace{}
	}
	id, err := vfs.DiskID(b.opts.FS, b.opts.Dir)
	if err != nil {
		return wire.DiskSpace{}
	}
	reserve := uint64(max(b.opts.ReserveBytes, 0))
	return wire.DiskSpace{ID: id, Total: u.TotalBytes - min(u.TotalBytes, reserve), Free: u.AvailBytes - min(u.AvailBytes, reserve)}
}

// hasRoom reports whether the disk has space for the largest batch in addition to the reserve.
func (h *health) hasRoom() bool { return h.hasRoomFor(h.opts.MaxBatchBytes) }

func (h *health) hasRoomFor(bytes int64) bool {
	free, ok := vfs.Free(h.opts.FS, h.opts.Dir)
	return !ok || h.opts.ReserveBytes < 0 || free >= uint64(h.opts.ReserveBytes+bytes)
}

// noteRoom ends the report of a full disk if there is space again, even if no write has arrived.
func (h *health) noteRoom() {
	if e := h.full.Load(); e != nil && e.Msg == diskFullMessage && h.hasRoom() {
		h.full.CompareAndSwap(e, nil)
	}
}

// sealIfFull seals the open segment if the disk is full and that segment has enough garbage. Only sealed
// segments are compacted, and without ordinary writes the open segment would never reach its size.
// A segment whose live records do not fit into the free space is sealed even if little of it is garbage,
// so that further garbage goes into a segment that can be compacted.
func (k *compactor) sealIfFull() error {
	if k.health.hasRoom() {
		return nil
	}
	v, space := &k.reader.visible, k.space()
	size, live := v.offset.Load(), v.live.clone()[v.segment.Load()].Bytes
	least := uint64(min(mib, k.opts.SegmentBytes/2))
	if space.Critical {
		least = min(least, compaction.CriticalGarbageBytes)
	}
	if garbage := size - min(size, live); garbage < least || garbage < size/20 && live <= space.Free && !space.Critical {
		return nil
	}
	return k.sealOpen()
}

func wantsNewSegment(items []item) bool {
	for i := range items {
		if items[i].newSegment {
			return true
		}
	}
	return false
}
