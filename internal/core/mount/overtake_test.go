package mount

import (
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Each case replaces the durable file "old" with "new", whose close succeeds just before the store fills.
func TestCrashDuringAStallKeepsTheOriginalOfALostFile(t *testing.T) {
	stall := func(a *host) { check(a.w.t, "fsync", a.do(syncing(nil)), error(ENOSPC)) }
	for name, replace := range map[string]func(a *host){
		"copy and unlink": func(a *host) {
			a.expect("old", longText, nil)
			a.save("new", longText)
			stall(a)
			a.w.run(2 * time.Minute)
			a.must(unlinking("old"))
		},
		"unlink before the release": func(a *host) {
			f, err := a.open("old")
			check(a.w.t, "open", err, nil)
			a.save("new", longText)
			stall(a)
			a.must(unlinking("old"))
			a.must(releasing(f))
		},
		"unlink before the stall": func(a *host) {
			a.save("new", longText)
			a.SetSpace(SpaceReport{Free: 1 << 20, Full: ENOSPC})
			a.must(unlinking("old"))
			stall(a)
		},
		"rename": func(a *host) {
			a.save("new", longText)
			stall(a)
			a.must(renaming("new", "old"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			a := w.mount()
			a.save("old", longText)
			a.save("unrelated", longText)
			a.must(syncing(nil))
			a.expect("unrelated", longText, nil)
			w.run(2 * time.Minute)
			a.refuse = func(r Request) Status {
				if r.Kind == Put && r.Priority != Essential {
					return NoSpace
				}
				return OK
			}
			replace(a)
			// Neither the read long before the stall nor this read during the stall holds the deletion back.
			a.expect("unrelated", longText, nil)
			a.must(unlinking("unrelated"))
			w.run(2 * time.Second)
			a.paused = true
			b := w.mount()
			b.expect("old", longText, nil)
			b.expect("new", "", ENOENT)
			b.expect("unrelated", "", ENOENT)
		})
	}
}

// A read-only mount sees the tree that a crash would leave, although the stalled mount never had that tree in memory.
// Package fssim therefore cannot compare such a mount with the states of its model.
func TestReadOnlyMountSeesADeletionBeforeStalledChanges(t *testing.T) {
	a := stalledMount(t, NoSpace)
	reader := a.w.mountWith(Config{ReadOnly: true})
	reader.expect("small", "small file", nil)
	a.must(unlinking("small"))
	a.w.run(2 * time.Second)
	reader.expect("small", "", ENOENT)
	reader.expect("new", "", ENOENT)
	reader.expect("big", bigText, nil)

	a.refuse = nil
	a.must(syncing(nil))
	reader.expect("new", longText, nil)
	reader.expect("small", "", ENOENT)
}

// A reader that has waited for one lease accepts the stored page under the next lease. Package fssim therefore
// accepts the stored tree as the result of such a read.
func TestDelayedReadSeesADeletionBeforeStalledChanges(t *testing.T) {
	w := newWorld(t)
	a, b := w.mount(), w.mount()
	a.save("small", "small file")
	a.must(syncing(nil))
	recalled := false
	b.hold = func(r Request) bool {
		recalled = recalled || r.Key == a.session.id.RecallKey()
		return recalled && r.Key == fsformat.Root.Page().Key()
	}
	stat := b.Begin()
	defer stat.End()
	_, err := stat.GetAttr(fsformat.Root)
	check(t, "stat of the leased directory", err, ErrWait)
	w.run(time.Second)

	a.fill(NoSpace)
	a.save("new", longText)
	check(t, "fsync", a.do(syncing(nil)), error(ENOSPC))
	a.must(unlinking("small"))
	w.run(2 * time.Second)
	b.hold = nil
	w.run(time.Second)
	root, err := stat.GetAttr(fsformat.Root)
	check(t, "delayed stat", err, nil)
	check(t, "entries of the directory, which was never empty in memory", root.Size, 0)
}
