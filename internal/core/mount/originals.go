package mount

import "time"

// originals remembers the files that programs have opened recently. A program such as gzip deletes such a file
// once it has closed a copy. If that close did not wait, the deletion must not overtake the copy during a
// [stall], because a crash would lose both files. The mount tracks opens instead of reads, because the kernel
// serves reads from its cache.
type originals struct {
	// released and releasedEarlier hold the times at which the files were last open.
	released, releasedEarlier map[Ino]time.Duration
	// closedSince is no later than the oldest successful close that journal.closedIn covers.
	closedSince time.Duration
}

const (
	// originalAge is the longest time from the release of an original to the close of its copy.
	originalAge = time.Minute
	// maxOriginals limits each of the two maps.
	maxOriginals = 1 << 14
)

// noteUnflushedClose records that a close succeeds although the file's changes in a slot are not committed.
func (m *Machine) noteUnflushedClose(slot uint64) {
	if m.closedIn <= m.committed {
		m.closedSince = m.now
	}
	m.closedIn = max(m.closedIn, slot)
}

func (m *Machine) noteReleasedOriginal(ino Ino) {
	if m.released == nil || len(m.released) >= maxOriginals {
		m.released, m.releasedEarlier = map[Ino]time.Duration{}, m.released
	}
	m.released[ino] = m.now
}

// mayBeReplaced reports whether a closed file that is not durable may be the replacement for the given file. A
// call that began before the stall is not an attempt to end the stall, so mayBeReplaced treats every file as an
// original for such a call.
func (m *Machine) mayBeReplaced(ino Ino, began time.Duration) bool {
	if m.closedIn <= m.committed {
		return false
	}
	if f := m.files[ino]; !m.isStalled() || began < m.stalledAt || f != nil && f.original {
		return true
	}
	at, ok := m.released[ino]
	if !ok {
		at, ok = m.releasedEarlier[ino]
	}
	return ok && at >= m.closedSince-originalAge
}
