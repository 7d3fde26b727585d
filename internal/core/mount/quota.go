package mount

import (
	"maps"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// quotaDebt limits the pages that a mount saves for snapshots after the quota is exhausted. The nodes cannot refuse
// those copies, because a checkpoint must always succeed. Without a limit, every snapshot could add another copy of
// all metadata, which includes the content of small files.
type quotaDebt struct {
	quota, excess int64 // quota and excess come from the last [SpaceReport].
	// savedOverQuota holds the size of those copies, by the span that needs them.
	savedOverQuota map[fsformat.Span]int64
}

// Deletions may exceed the quota by 1/deletionShare of its size, and other changes by 1/changeShare.
const deletionShare, changeShare = 2, 8

// mayExceedQuota reports whether a call may save another page although the quota is exhausted.
//
// A deletion is limited only by this mount's own copies, so files can be deleted after the quota has been lowered far
// below the usage. A copy stops counting when its snapshots are removed.
func (q *quotaDebt) mayExceedQuota(catalog *fsformat.Catalog, deleting bool) bool {
	maps.DeleteFunc(q.savedOverQuota, func(s fsformat.Span, _ int64) bool { return !catalog.Needs(s) })
	var debt int64
	for _, size := range q.savedOverQuota {
		debt += size
	}
	if deleting {
		return debt <= q.quota/deletionShare
	}
	return max(debt, q.excess) <= q.quota/changeShare
}

func (q *quotaDebt) noteSavedOverQuota(s fsformat.Span, size int64) {
	if q.savedOverQuota == nil {
		q.savedOverQuota = map[fsformat.Span]int64{}
	}
	q.savedOverQuota[s] += size
}
