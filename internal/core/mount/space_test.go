package mount

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

func (w *world) blockBytes() (n int) {
	for _, key := range w.keys(fsformat.BlockPrefix) {
		n += len(w.objects[key].data)
	}
	return n
}

// fill makes the store refuse the host's blocks until other blocks have been deleted.
func (h *host) fill(s Status) {
	capacity := h.w.blockBytes()
	h.refuse = func(r Request) Status {
		if r.Kind == Put && r.Priority != Essential && h.w.blockBytes()+len(r.Data) > capacity {
			return s
		}
		return OK
	}
}

func flushing(f *Handle) func(*Call) error { return func(c *Call) error { return c.Flush(f, 0) } }

// save creates and closes a file.
func (h *host) save(name, content string) {
	h.w.t.Helper()
	f := h.create(name, content)
	h.must(flushing(f))
	h.must(releasing(f))
}

var bigText = strings.Repeat(longText, 3)

// stalledMount returns a mount that has stored the files "big" and "small", and finds no space for the closed file "new".
func stalledMount(t *testing.T, s Status) *host {
	a := newWorld(t).mount()
	a.save("big", bigText)
	a.save("small", "small file")
	a.must(syncing(nil))
	a.fill(s)
	a.save("new", longText)
	check(t, "fsync", a.do(syncing(nil)), error(s.spaceErrno()))
	return a
}

func TestDeletingMakesRoomForRefusedData(t *testing.T) {
	for _, s := range []Status{NoSpace, OverQuota} {
		a := stalledMount(t, s)
		b := a.w.mount()
		check(t, "unlink on another mount", b.try(10*time.Second, unlinking("big")), ErrWait)
		a.expect("new", longText, nil)
		a.SetSpace(SpaceReport{Free: 1 << 40, Full: s.spaceErrno()})
		f, _ := a.open("small")
		check(t, "write", a.do(writing(f, 0, "x")), error(s.spaceErrno()))
		check(t, "close of an unchanged file", a.do(flushing(f)), nil)

		a.must(unlinking("big"))
		a.w.run(2 * time.Second)
		a.must(syncing(nil))
		b.expect("new", longText, nil)
		b.expect("big", "", ENOENT)
		check(t, "sessions lost", a.Stats().SessionsLost, 0)
	}
}

func TestDeletingRefusedDataEndsTheStall(t *testing.T) {
	a := stalledMount(t, NoSpace)
	a.must(unlinking("new"))
	a.w.run(time.Second)
	a.must((*Call).Shutdown)
	a.w.mount().expect("big", bigText, nil)
}

func TestTrashMakesRoomForRefusedData(t *testing.T) {
	a := newWorld(t).mount()
	a.save("big", bigText)
	a.must(unlinking("big"))
	a.must(syncing(nil))
	a.fill(NoSpace)
	a.save("new", longText)
	a.w.run(2 * time.Second)
	a.paused = true
	a.w.mount().expect("new", longText, nil)
}

func TestOtherMountMakesRoomForRefusedData(t *testing.T) {
	w := newWorld(t)
	a, b := w.mount(), w.mount()
	b.save("big", bigText)
	a.save("small", "small file")
	f := a.create("new", "")
	a.must(syncing(nil))
	a.fill(NoSpace)
	a.must(writing(f, 0, longText))
	check(t, "fsync", a.do(syncing(f)), error(ENOSPC))
	a.must(unlinking("small"))
	b.SetSpace(SpaceReport{Full: ENOSPC})
	b.must(unlinking("big"))
	w.run(3 * time.Second)
	a.must(syncing(f))
}

func TestDeletingWorksWhileAFreezeWaitsForRefusedData(t *testing.T) {
	a := stalledMount(t, NoSpace)
	backup := a.w.mount()
	freeze := fsformat.Freeze{Owner: backup.session.id, Seq: 1} // A backup of 0.5.0 keeps its freeze during a stall.
	a.w.put(fsformat.FreezeKey, freeze.Encode())
	a.w.run(time.Second)
	a.must(unlinking("big"))
	a.w.run(2 * time.Second)
	check(t, "the acknowledged freeze", a.session.stored.Frozen, freeze.ID())
}

// The file "big" has the name "kept" in the mount's memory, so the removal of its stored name must not be committed first.
func TestCrashDuringAStallKeepsFilesThatWereNotDeleted(t *testing.T) {
	w := newWorld(t)
	a := w.mount()
	big := a.create("big", bigText)
	a.save("small", "small file")
	a.must(syncing(nil))
	a.fill(NoSpace)
	a.save("new", longText)
	a.must(func(c *Call) error {
		_, err := c.Link(big.Ino(), fsformat.Root, "kept")
		return err
	})
	check(t, "fsync", a.do(syncing(nil)), error(ENOSPC))
	a.must(unlinking("big"))
	a.must(unlinking("small"))
	w.run(2 * time.Second)
	a.paused = true
	b := w.mount()
	b.expect("big", bigText, nil)
	b.expect("small", "", ENOENT)
	b.expect("new", "", ENOENT)
}

func TestShutdownKeepsClosedFilesUntilThereIsSpace(t *testing.T) {
	a := stalledMount(t, NoSpace)
	check(t, "unmount", a.do((*Call).Shutdown), ErrWait)
	a.refuse = nil
	a.must((*Call).Shutdown)
	a.w.mount().expect("new", longText, nil)
}

func TestCloseWaitsWhenSpaceIsShort(t *testing.T) {
	for name, c := range map[string]struct {
		reports []int64
		age     time.Duration
		want    error
	}{
		"enough space":             {[]int64{1 << 30}, 0, nil},
		"little space":             {[]int64{200 << 20}, 0, ENOSPC},
		"space that falls quickly": {[]int64{2 << 30, 1 << 30}, 0, ENOSPC},
		"an old estimate":          {[]int64{1 << 30}, 20 * time.Second, ENOSPC},
	} {
		a := newWorld(t).mount()
		for _, free := range c.reports {
			a.w.run(time.Second)
			a.SetSpace(SpaceReport{Free: free, Full: ENOSPC})
		}
		a.w.run(c.age)
		a.fill(NoSpace)
		check(t, "close with "+name, a.do(flushing(a.create("f", longText))), c.want)
		if c.want != nil {
			check(t, "unmount after the failed close", a.do((*Call).Shutdown), c.want)
		}
	}
}
