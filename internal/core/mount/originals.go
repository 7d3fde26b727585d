package mount

import "time"

// originals remembers the files that programs have opened recently. A program such as gzip reads an original, writes
// and closes a copy, and then deletes the original. If that close did not wait for the journal, the deletion must not
// be committed before the copy during a [stall], because a crash would lose both files. The mount tracks opens instead
// of reads, because the kernel serves reads from its cache.
type originals struct {
	*env
	journal *journal
	stall   *stall
	files   *openFiles

	// released and releasedEarlier hold the times at which the files were last open.
	released, releasedEarlier map[Ino]time.Duration
	// closedIn is the last slot with changes to a file whose close has succeeded without waiting.
	closedIn uint64
	// closedSince is no later than any of the successful closes whose changes are in the slots up to closedIn.
	closedSince time.Duration
}

const (
	// originalAge is the longest expected time between the release of an original's handle and the close of its copy.
	originalAge = time.Minute
	// maxOriginals limits each of the two maps.
	maxOriginals = 1 << 14
)

// noteUnflushedClose records that a close succeeds although the file's changes in a slot are not committed.
func (o *originals) noteUnflushedClose(slot uint64) {
	if o.closedIn <= o.journal.committed {
		o.closedSince = o.now
	}
	o.closedIn = max(o.closedIn, slot)
}

func (o *originals) noteReleased(ino Ino) {
	if o.released == nil || len(o.released) >= maxOriginals {
		o.released, o.releasedEarlier = map[Ino]time.Duration{}, o.released
	}
	o.released[ino] = o.now
}

// mayBeReplaced reports whether the given file may be the original of a copy that is closed but not durable yet. If the
// call began before the stall, mayBeReplaced treats every file as an original, because such a call cannot be a user's
// attempt to free space.
func (o *originals) mayBeReplaced(ino Ino, began time.Duration) bool {
	if o.closedIn <= o.journal.committed {
		return false
	}
	if f := o.files.open[ino]; !o.stall.active() || began < o.stall.since || f != nil && f.original {
		return true
	}
	at, ok := o.released[ino]
	if !ok {
		at, ok = o.releasedEarlier[ino]
	}
	return ok && at >= o.closedSince-originalAge
}
