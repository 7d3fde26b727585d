package mount

import (
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

func (h *host) expectInodes(when string, want int64) {
	h.w.t.Helper()
	h.w.run(2*inodesTimeout + step) // The tests have at most two live sessions.
	got, err := result(h, func(c *Call) (int64, error) { return c.Inodes(time.Second) })
	check(h.w.t, "error", err, nil)
	check(h.w.t, "inodes "+when, got, want)
}

// takeCensus counts the inodes. It calls the function meanwhile between the snapshot and the count.
func (h *host) takeCensus(meanwhile func()) {
	var census Census
	h.must((*Call).Freeze)
	h.must((*Call).Upgrade)
	h.must(func(c *Call) error { return c.BeginCensus(&census) })
	s, _ := result(h, (*Call).TakeSnapshot)
	h.must((*Call).EndFreeze)
	meanwhile()
	h.must(func(c *Call) error { return c.CountInodes(&census, s.Generation) })
}

func TestInodeCountSurvivesUnmountsAndCrashes(t *testing.T) {
	w := crowdedWorld(t, true)
	a, b, reader := w.mount(), w.mount(), w.mountWith(Config{ReadOnly: true})
	pages := reader.watchTraffic(inodePages)
	reader.expectInodes("after an unmount", crowdFiles+1)
	a.mkdir(a.mkdir(fsformat.Root, "d"), "e")
	b.must(unlinking("0000"))
	a.expectInodes("with two mounts", crowdFiles+2)

	a.must(syncing(a.create("synced", "")))
	a.create("lost", "")
	a.paused = true
	b.expect("lost", "", ENOENT)
	reader.expectInodes("after a crash", crowdFiles+3)

	b.hold = func(r Request) bool { return r.Kind == Remove && r.Key == b.session.id.Key() }
	check(t, "unmount", b.try(time.Second, (*Call).Shutdown), ErrWait)
	reader.expectInodes("during an unmount", crowdFiles+3)
	check(t, "requests for inode pages", pages.requests, 0)

	reader.hold = func(Request) bool { return true }
	reader.expectInodes("during an outage", crowdFiles+3)
}

func TestCensusFindsAnUnknownInodeCount(t *testing.T) {
	w := crowdedWorld(t, false)
	a, b := w.mount(), w.mount()
	f, dir := b.create("f", ""), b.mkdir(fsformat.Root, "d")
	b.must(func(c *Call) error { _, err := c.Link(f.Ino(), dir, "second name"); return err })
	a.expectInodes("in format 1", 0)
	check(t, "tallies in format 1", len(w.keys(fsformat.TallyKey)), 0)
	a.takeCensus(func() {
		b.mkdir(dir, "later")
		b.must((*Call).Shutdown)
	})
	a.expectInodes("after the upgrade", crowdFiles+4)

	w.put(fsformat.TallyKey, []byte("damaged"))
	a.must(unlinking("0000"))
	a.expectInodes("with a damaged tally", 0)
	a.takeCensus(func() {})
	a.expectInodes("after the repair", crowdFiles+3)
}
