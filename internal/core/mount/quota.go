package mount

import (
	"maps"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// quotaDebt limits the pages that are saved for snapshots after the quota is exhausted. The nodes cannot refuse those
// copies, because a checkpoint must always succeed. Without a limit, every snapshot could add another copy of all
// metadata, which includes the content of small files. The mount follows these rules:
//
//  1. A deletion may always save a page, because users need deletions to get below the quota. A lock request may do so
//     too, because programs take locks even to read.
//  2. Any other change may save a page until the file system exceeds the quota by 1/changeShare.
//  3. A page is saved at most once for each snapshot. Refusing new snapshots therefore limits the copies of rule 1.
//     Manual snapshots are refused once the file system exceeds the quota by 1/snapshotShare. Scheduled and temporary
//     snapshots are still allowed, because they expire. Moreover, an old scheduled snapshot expires only when a new one
//     is taken.
type quotaDebt struct {
	quota, excess int64 // quota and excess come from the last [SpaceReport].
	// savedOverQuota holds the size of the page copies that this mount has saved beyond the quota. The key is the span
	// of generations that needs the copies. The space reports show those copies only after a delay.
	savedOverQuota map[fsformat.Span]int64
	refusalLogged  bool // refusalLogged reports that rule 2 has refused a change since the quota last had room.
}

const changeShare, snapshotShare = 8, 2

// allowsChange applies rule 2. A copy stops counting when its snapshots are removed.
func (q *quotaDebt) allowsChange(catalog *fsformat.Catalog) bool {
	maps.DeleteFunc(q.savedOverQuota, func(s fsformat.Span, _ int64) bool { return !catalog.Needs(s) })
	var debt int64
	for _, size := range q.savedOverQuota {
		debt += size
	}
	return max(debt, q.excess) <= q.quota/changeShare
}

// allowsSnapshot applies rule 3 to a manual snapshot. The first snapshot is always allowed, so removing snapshots helps
// even if the quota has been lowered far below the size of the files.
func (q *quotaDebt) allowsSnapshot(catalog *fsformat.Catalog) bool {
	return q.excess <= q.quota/snapshotShare || len(catalog.Visible()) == 0
}

func (q *quotaDebt) noteSavedOverQuota(s fsformat.Span, size int64) {
	if q.savedOverQuota == nil {
		q.savedOverQuota = map[fsformat.Span]int64{}
	}
	q.savedOverQuota[s] += size
}

// refuseCopy returns the error for a change that needs a saved copy of a page, when there is no room for the copy. An
// errno cannot name the remedy, so the first refusal by the quota is also logged.
func (s *space) refuseCopy() Errno {
	if s.errno == EDQUOT && !s.refusalLogged {
		s.refusalLogged = true
		s.emit(Event{Kind: SnapshotsExceedQuota})
		s.wake()
	}
	return s.errno
}
