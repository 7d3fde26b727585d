package mount

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// creator creates files in one directory as the kernel does: it looks each name up first.
type creator struct {
	*host
	call    *Call
	steps   int           // steps counts the lookups and the creates.
	limit   int           // limit is the number of files at which the creator stops.
	began   time.Duration // began is when the work on the current file began.
	longest time.Duration // longest is the longest time that one file has taken.
}

// filesPerStep is the speed of a creator that never waits. A request therefore takes as long as ten files.
const filesPerStep = 10

func (cr *creator) work(dir Ino) {
	for range 2 * filesPerStep {
		if cr.steps == 2*cr.limit {
			return
		}
		if cr.call == nil {
			cr.call = cr.Begin()
		}
		var err, want error
		name := fmt.Sprint(cr.session.id, "-", cr.steps/2)
		if cr.steps%2 == 0 {
			cr.call.CurrentNames()
			_, err = cr.call.Lookup(dir, name)
			want = ENOENT
		} else {
			_, err = cr.call.Create(dir, name, NewNode{Mode: fsformat.ModeRegular})
		}
		if err == ErrWait {
			return
		}
		check(cr.w.t, name, err, want)
		cr.call.End()
		cr.call = nil
		if cr.steps++; cr.steps%2 == 0 {
			cr.longest, cr.began = max(cr.longest, cr.w.now-cr.began), cr.w.now
		}
	}
}

// newCreators starts mounts that know one directory. Their MinHold is twelve requests long.
func newCreators(t *testing.T, mounts int, pageEntries uint32) (all []*creator, dir Ino) {
	w := newSharedWorld(t, true)
	w.super.PageEntries, w.super.PageInodes = pageEntries, 64
	for range mounts {
		all = append(all, &creator{host: w.mountWith(Config{AttrTimeout: time.Minute, MinHold: 12 * step}), limit: 10_000})
	}
	dir = all[0].mkdir(fsformat.Root, "d")
	for _, cr := range all {
		cr.must(func(c *Call) error { _, err := c.Lookup(fsformat.Root, "d"); return err })
	}
	w.run(time.Second)
	return all, dir
}

// createFiles runs the creators until each has made n files in all, and returns the time that took.
func createFiles(all []*creator, dir Ino, n int) time.Duration {
	w := all[0].w
	began := w.now
	for _, cr := range all {
		cr.began, cr.limit = began, n
	}
	for busy := true; busy; w.run(step) {
		busy = false
		for _, cr := range all {
			if cr.steps < 2*n {
				cr.work(dir)
				busy = true
			}
		}
	}
	return w.now - began
}

func TestBusyMountsTakeTurns(t *testing.T) {
	const files = 1000
	for _, test := range []struct {
		mounts      int
		pageEntries uint32
		slowdown    int // slowdown is the longest allowed time, in multiples of the time of one mount.
	}{{2, 4096, 2}, {2, 1024, 2}, {3, 1024, 2}, {2, 128, 3}} {
		all, dir := newCreators(t, test.mounts, test.pageEntries)
		took, alone := createFiles(all, dir, files), time.Duration(test.mounts*files/filesPerStep)*step
		t.Logf("%+v: %v; one mount takes %v", test, took, alone)
		if took > time.Duration(test.slowdown)*alone {
			t.Errorf("%+v: the files took %v, and take %v on one mount", test, took, alone)
		}
		created := 0
		for _, cr := range all {
			created += cr.steps / 2
			if limit := time.Duration(2*(test.mounts-1)*turnPauses) * cr.cfg.MinHold; cr.longest > limit {
				t.Errorf("%+v: one file took %v, want at most %v", test, cr.longest, limit)
			}
		}
		check(t, "the listed files", all[0].w.mount().countEntries(dir), created)
	}
}

// TestNoMountMissesItsTurn doubles the latency of one mount, which would therefore lose every race for a lease.
func TestNoMountMissesItsTurn(t *testing.T) {
	testmain.Slow(t)
	for _, test := range []struct {
		mounts      int
		pageEntries uint32
	}{{3, 100_000}, {3, 1024}, {5, 1024}} {
		all, dir := newCreators(t, test.mounts, test.pageEntries)
		delayed := map[uint64]bool{}
		all[1].hold = func(r Request) bool {
			delayed[r.ID] = !delayed[r.ID]
			return delayed[r.ID]
		}
		for _, cr := range all {
			cr.limit = 1 << 30
		}
		var turns []int // turns holds the index of the mount that had each turn.
		for len(turns) < 8*test.mounts {
			for i, cr := range all {
				before := cr.steps / 2
				if cr.work(dir); cr.steps/2 > before && (len(turns) == 0 || turns[len(turns)-1] != i) {
					turns = append(turns, i)
				}
			}
			all[0].w.run(step)
		}
		for rest := turns[2*test.mounts:]; len(rest) >= test.mounts; rest = rest[1:] {
			if round := slices.Sorted(slices.Values(rest[:test.mounts])); len(slices.Compact(round)) < test.mounts {
				t.Fatalf("%+v: the mounts took the turns %v", test, turns)
			}
		}
	}
}

func TestMountThatStopsWaitingDelaysOthersOnce(t *testing.T) {
	all, dir := newCreators(t, 3, 100_000)
	createFiles(all[:2], dir, 500)
	first := all[0]
	first.limit = 10_000
	for range 6 { // The third mount joins the queue, and has the highest priority.
		first.work(dir)
		first.w.run(step)
	}
	_ = all[2].try(8*step, func(c *Call) error { _, err := c.Create(dir, "x", NewNode{Mode: fsformat.ModeRegular}); return err })
	all[2].paused = true
	if took := createFiles(all[:2], dir, 1000); took > 2*first.cfg.longestTurn() {
		t.Errorf("the other mounts took %v", took)
	}
}

// countEntries lists a directory of the root that is named d.
func (h *host) countEntries(dir Ino) (n int) {
	h.must(func(c *Call) error { _, err := c.Lookup(fsformat.Root, "d"); return err })
	for after := uint64(0); ; {
		entries, err := result(h, func(c *Call) ([]DirEntry, error) { return c.ReadDir(dir, after, 1000) })
		check(h.w.t, "the listing", err, nil)
		if len(entries) == 0 {
			return n
		}
		n, after = n+len(entries), entries[len(entries)-1].Offset
	}
}

func TestReaderCausesNoTurn(t *testing.T) {
	all, dir := newCreators(t, 2, 4096)
	writer, reader := all[0], all[1]
	for range 10 {
		c := reader.Begin()
		for err := error(ErrWait); err == ErrWait; _, err = c.Lookup(dir, "missing") {
			writer.work(dir)
			writer.w.run(step)
			check(t, "the writer's turn", writer.leases.turnOf(writer.cache.page(dir.Page())), nil)
		}
		c.End()
	}
	if writer.stats.RecallsReceived < 3 {
		t.Errorf("the writer received only %d recalls", writer.stats.RecallsReceived)
	}
}

// untilTurn runs the creators until the first one has a turn and has leased all leaves.
func untilTurn(t *testing.T, all []*creator, dir Ino) {
	for range 1000 {
		for _, cr := range all {
			cr.work(dir)
		}
		m := all[0]
		m.w.run(step)
		first := m.leases.turnOf(m.cache.page(dir.Page()))
		if first != nil && first.IsSplit() && !slices.ContainsFunc(first.turn.leaves, func(id fsformat.PageID) bool { return !m.cache.page(id).held() }) {
			return
		}
	}
	t.Fatal("the mount got no turn")
}

func TestIdleMountEndsItsTurn(t *testing.T) {
	all, dir := newCreators(t, 2, 512)
	untilTurn(t, all, dir)
	idle, began := all[0], all[0].w.now
	idle.work(dir)
	for idle.cache.page(dir.Page()).held() {
		all[1].work(dir)
		idle.w.run(step)
	}
	if took := idle.w.now - began; took > 2*idle.cfg.MinHold {
		t.Errorf("the idle mount kept the directory for %v", took)
	}
	for i := range fsformat.Fanout {
		check(t, fmt.Sprint("the lease of leaf ", i), idle.cache.page(dir.Page().Child(i)).held(), false)
	}
}

func TestCrashDuringTurnKeepsSyncedFiles(t *testing.T) {
	all, dir := newCreators(t, 2, 512)
	untilTurn(t, all, dir)
	crashed, survivor := all[0], all[1]
	crashed.work(dir)
	crashed.must(syncing(nil))
	crashed.paused = true
	createFiles(all[1:], dir, survivor.steps/2+100)
	check(t, "the listed files", survivor.countEntries(dir), crashed.steps/2+survivor.steps/2)
}
