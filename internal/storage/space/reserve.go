package space

import (
	"strings"

	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Ordinary writes stop when the free space falls to the reserve. The rest of the disk is for the records that free
// space or revoke access:
//
//   - Small objects, such as lock files, have an allowance of a sixteenth of the reserve; see [Disk.FitsAllowance].
//   - The records of jobs may use an eighth of the reserve, so that lifecycle rules can free space.
//   - File content that a file system has already accepted may use a quarter of the reserve.
//   - Copies that a read or a delete depends on may use three eighths of the reserve.
//   - Large records that a deletion needs may use half of the reserve. This includes a file system's
//     metadata, because deleting a file changes the metadata first. A form that replaces a larger form
//     has the same limit.
//   - Small metadata records of a file system may use three quarters of the reserve.
//   - Small records that a deletion needs may use seven eighths of the reserve.
//   - Revocations may use a further 1/32 of the reserve. Deletions must not use that part, because any user could fill
//     it with tombstones.
//   - Items that set [commit.Item.Reserved] have no limit here. Each such item either writes almost nothing, or comes
//     from a caller such as compaction that checks the free space itself.
//
// The rest is left for the index, because compaction cannot remove a segment without flushing
// the index.

// smallRecordBytes is the size up to which a record counts as small.
const smallRecordBytes = 16 << 10

// ToLeave returns how much of the reserve must remain free after the write s, which takes the given
// bytes. s is nil for a control record or a copy.
func (d *Disk) ToLeave(s *wire.Store, bytes int64) int64 {
	reserve := d.reserve
	deletes := s == nil || helpsDeleting(s)
	switch {
	case s != nil && s.Access == wire.AccessRevocation:
		return reserve/8 - reserve/32
	case !deletes && s.Access == wire.AccessObject && s.Record.Name.Bucket == reserved.JobBucket:
		return reserve - reserve/8
	case !deletes && shrinks(s):
		return reserve / 2
	case !deletes && s.Access < wire.AccessAccepted:
		return reserve
	case !deletes && s.Access == wire.AccessAccepted:
		return reserve - reserve/4
	case !deletes && s.Access == wire.AccessCopy:
		return reserve - 3*reserve/8
	case bytes > smallRecordBytes:
		return reserve / 2
	case !deletes:
		return reserve / 4
	}
	return reserve / 8 // this includes hints and watermarks
}

// shrinks reports whether a write can only replace a form of its record by a smaller form.
func shrinks(s *wire.Store) bool {
	return (s.Reform || s.Recode) && s.Record.Length < s.From.Length(s.Record.StoredSize())
}

// helpsDeleting reports whether a deletion or garbage collection may depend on the record.
func helpsDeleting(s *wire.Store) bool {
	r, effect := &s.Record, s.Effect()
	if r.Name.Bucket == reserved.Bucket && strings.HasPrefix(r.Name.Key, reserved.Witnesses) && s.Access == wire.AccessCopy {
		return true // Removing a user or a setting must first raise the version of its witness object.
	}
	if r.Name.Bucket == reserved.Bucket && strings.HasPrefix(r.Name.Key, reserved.Logouts) {
		return true // Any user can log out repeatedly, so a logout ranks with deletions instead of revocations.
	}
	return effect == record.Deletes || effect == record.Restates || rights.IsReferences(r.Name.Bucket) || rights.IsLocks(r.Name.Bucket)
}
