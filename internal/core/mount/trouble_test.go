package mount

import (
	"testing"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

func refusing(s Status) func(Request) Status { return func(Request) Status { return s } }

func TestMountSurvivesDenial(t *testing.T) {
	w := newWorld(t)
	a := w.mount()
	f := a.create("f", longText)
	a.refuse = refusing(Denied)
	check(t, "fsync during a short denial", a.try(w.super.TTL/2, syncing(f)), ErrWait)
	check(t, "fsync during a long denial", a.do(syncing(f)), error(EACCES))
	a.refuse = nil
	w.run(w.super.TTL)
	a.must(syncing(f))
	w.mount().expect("f", longText, nil)

	a.refuse = refusing(Denied)
	check(t, "unmount during a long denial", a.do((*Call).Shutdown), error(EACCES))
}

func TestFreezeEndsOnASlowLink(t *testing.T) {
	w := newWorld(t)
	a, backup := w.mount(), w.mount()
	backup.must((*Call).Freeze)
	// On a slow link, a short Await ends before the response arrives, and so reports no change.
	a.hold = func(r Request) bool {
		if r.Kind == Await && r.Key == fsformat.FreezeKey && r.Wait < w.super.TTL {
			a.Deliver(r.ID, Response{Version: r.Version})
			return true
		}
		return false
	}
	backup.must((*Call).EndFreeze)
	check(t, "unlink", a.try(w.super.TTL, unlinking("f")), error(ENOENT))
}

func TestDamagedTrashDoesNotRepeatDeletions(t *testing.T) {
	w := newWorld(t)
	a := w.mount()
	dir := a.mkdir(fsformat.Root, "d")
	f := a.create("f", longText)
	a.must(syncing(f))
	a.must(writing(f, 0, longText))
	a.must(func(c *Call) error { return c.Rmdir(fsformat.Root, "d") })
	a.must((*Call).Shutdown)
	w.put(dir.Page().Key(), []byte("damaged"))
	b := w.mount()
	w.run(2 * w.super.Grace)
	deleted := b.Stats().BlocksDeleted
	check(t, "blocks were deleted", deleted > 0, true)
	w.run(2 * w.super.Grace)
	check(t, "deletions", b.Stats().BlocksDeleted, deleted)
}

func TestShutdownOutlastsABriefLackOfSpace(t *testing.T) {
	w := newWorld(t)
	a := w.mount()
	a.create("f", "x")
	a.refuse = refusing(NoSpace)
	check(t, "unmount", a.try(w.super.TTL/2, (*Call).Shutdown), ErrWait)
	a.refuse = nil
	a.must((*Call).Shutdown)

	b := w.mount()
	b.expect("f", "x", nil)
	b.must(unlinking("f"))
	b.refuse = refusing(NoSpace)
	check(t, "unmount of a store that stays full", b.do((*Call).Shutdown), error(ENOSPC))
}

func TestMountsDoNotJoinANewFileSystem(t *testing.T) {
	w := newWorld(t)
	old, reader := w.mount(), w.mountWith(Config{ReadOnly: true})
	old.must(syncing(old.create("f", longText)))
	reader.expect("f", longText, nil)
	old.paused = true

	for _, key := range w.keys("") {
		w.put(key, nil)
	}
	w.super.ID[0]++
	for _, o := range Format(w.super, 0o755, 0, 0) {
		w.put(o.Key, o.Data)
	}
	a := w.mount()
	a.must(syncing(a.create("g", "new")))
	old.paused = false
	w.run(2 * w.super.TTL)
	check(t, "sessions that the new mount has lost", a.Stats().SessionsLost, 0)
	old.expect("g", "", ESTALE)
	reader.expect("g", "", ESTALE)
}

func TestReadOnlyMountForgetsEndedJournals(t *testing.T) {
	w := newWorld(t)
	reader := w.mountWith(Config{ReadOnly: true})
	for _, name := range []string{"a", "b", "c"} {
		a := w.mount()
		a.must(syncing(a.create(name, longText)))
		reader.expect(name, longText, nil)
		a.must((*Call).Shutdown)
	}
	w.run(2 * w.super.TTL)
	check(t, "journals in memory", len(reader.follower.tails), 0)
}

func renaming(from, to string) func(*Call) error {
	return func(c *Call) error {
		_, _, err := c.Rename(fsformat.Root, from, fsformat.Root, to, 0)
		return err
	}
}

// loseSession pauses the host until another mount has recovered its session.
func (h *host) loseSession() {
	h.paused = true
	h.w.mount().must(func(c *Call) error { return c.Reclaim(false) })
	h.paused = false
	h.w.run(h.w.super.TTL)
}

func TestIncompleteFileDoesNotReplaceAGoodOne(t *testing.T) {
	w := newWorld(t)
	a := w.mount()
	a.create("f", "good content")
	tmp := a.create("tmp", "first half, ")
	a.must(syncing(tmp))
	a.must(writing(tmp, AtEnd, "second half"))
	a.must(func(c *Call) error { return c.Flush(tmp, 0) })
	a.must(releasing(tmp))
	a.loseSession()
	check(t, "rename", a.do(renaming("tmp", "f")), error(EIO))
	a.expect("f", "good content", nil)
	check(t, "second rename", a.do(renaming("tmp", "f")), nil)
}

func TestCloseOnAFullStoreDropsItsLock(t *testing.T) {
	w := newWorld(t)
	a, b := w.mountWith(Config{CacheBytes: 2 * pageOverhead}), w.mount()
	locking := func(f *Handle) func(*Call) error {
		return func(c *Call) error {
			_, err := c.SetLock(f, Lock{Type: WriteLock, Flock: true}, false)
			return err
		}
	}
	f := a.create("f", "")
	a.must(locking(f))
	a.refuse = refusing(NoSpace)
	for name := "d"; a.do(func(c *Call) error {
		_, err := c.Create(fsformat.Root, name, NewNode{Mode: fsformat.ModeDir})
		return err
	}) == nil; name += "d" {
	}
	check(t, "close", a.try(w.super.TTL/4, releasing(f)), ErrWait)
	a.refuse = nil
	a.must(releasing(f))
	g, _ := b.open("f")
	b.must(locking(g))
}

// The kernel ignores the result of the closes that exec and exit make.
func TestCloseDoesNotHideALossFromSync(t *testing.T) {
	w := newWorld(t)
	a := w.mount()
	log := a.create("log", "line")
	a.must(syncing(log))
	a.must(releasing(a.create("lost", longText)))
	a.loseSession()
	closing := func(c *Call) error { return c.Flush(log, 0) }
	check(t, "close of an inherited descriptor", a.do(closing), error(EIO))
	check(t, "second close", a.do(closing), nil)
	check(t, "fsync of the mount", a.do(syncing(nil)), error(EIO))
	check(t, "fsync of the file", a.do(syncing(log)), error(EIO))
	check(t, "second fsync", a.do(syncing(log)), nil)
}

// TestReadOnlyMountFindsAPageThatLeavesTheJournal delays the use of a read that found no page. The page's session ends
// meanwhile, so the mount drops the journal that had the page.
func TestReadOnlyMountFindsAPageThatLeavesTheJournal(t *testing.T) {
	w := newWorld(t)
	writer, reader := w.mount(), w.mountWith(Config{ReadOnly: true})
	dir := writer.mkdir(fsformat.Root, "d")
	writer.must(syncing(nil))
	reader.must(func(c *Call) error { _, err := c.Lookup(fsformat.Root, "d"); return err })

	reader.hold = func(r Request) bool { return r.Key == fsformat.SuperKey } // A missing object needs this check.
	c := reader.Begin()
	defer c.End()
	c.Fresh()
	_, err := c.GetAttr(dir)
	check(t, "the first attempt", err, error(ErrWait))
	w.run(10 * step)
	writer.must((*Call).Shutdown)
	w.run(2 * w.super.TTL)
	reader.hold = nil
	w.run(w.super.TTL)
	_, err = c.GetAttr(dir)
	check(t, "the last attempt", err, nil)
}
