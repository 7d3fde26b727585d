package recovery

import "github.com/foci-store/foci/internal/storage/segment"

// acceptGap handles a synced range of the log that holds no valid record. It reports whether the replay is allowed to
// continue after that range.
//
// The range may have held any record, such as a tombstone, a watermark or the result of a compare-and-set. The directory is
// therefore marked as incomplete before the index's cursor passes the range. The node then keeps the backend out of quorums,
// and merges the backend with the other groups, as after a rollback.
func (r *replayer) acceptGap(number uint64, from, to uint32) bool {
	end := segment.Pos{Segment: number, Offset: to}
	if !r.acceptsGaps || r.damageErr != nil || r.chain.IsCutShort(end) {
		return false
	}
	if !r.hasGaps {
		if err := r.opts.Directory.MarkIncomplete(); err != nil {
			r.opts.Log.Error("cannot mark the directory as incomplete", "err", err)
			return false
		}
	}
	r.opts.Log.Error("a part of the log is unreadable; the backend keeps its other records, and stays out of quorum until it has merged with the other groups",
		"segment", number, "from", from, "to", to)
	r.hasGaps, r.addedTransactions, r.meta.Cursor = true, true, end
	if r.rows == nil { // The next flush must store the cursor.
		r.rows = r.index.NewRows()
	}
	return true
}
