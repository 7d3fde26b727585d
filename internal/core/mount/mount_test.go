package mount

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// longText reaches into two map pages of tinyGeometry.
var longText = strings.Repeat("0123456789", 10)

func TestCallsUnderALeaseDoNotWait(t *testing.T) {
	a := newWorld(t).mount()
	a.must(releasing(a.create("first", "")))
	began := a.w.now
	for i := range 50 {
		name := fmt.Sprint(i)
		a.must(releasing(a.create(name, longText)))
		a.expect(name, longText, nil)
	}
	check(t, "time spent waiting", a.w.now-began, 0)
	a.must(syncing(nil))
	check(t, "slots for all calls", a.Stats().SlotsWritten, 1)
}

func TestBusyDirectoryKeepsAllItsLeases(t *testing.T) {
	a := newWorld(t).mount()
	for i := range 40 {
		a.must(releasing(a.create(fmt.Sprint("old", i), "")))
	}
	for i := range 20 {
		a.w.run(time.Second)
		began := a.w.now
		a.must(releasing(a.create(fmt.Sprint("new", i), "")))
		check(t, "time spent waiting", a.w.now-began, 0)
	}
	a.w.run(10 * time.Second)
	check(t, "leases of an idle mount", a.Stats().Leases, 0)
}

func TestOpenSeesUnflushedWrites(t *testing.T) {
	w := newWorld(t)
	a, b := w.mountWith(Config{FlushInterval: time.Hour}), w.mountWith(Config{AttrTimeout: time.Hour})
	b.expect("f", "", ENOENT)
	f := a.create("f", longText)
	b.expect("f", longText, nil)
	a.must(writing(f, 90, "new content"))
	b.expect("f", longText[:90]+"new content", nil)
}

func TestOpenRejectsAReplacedName(t *testing.T) {
	w := newWorld(t)
	a, b := w.mount(), w.mountWith(Config{AttrTimeout: time.Hour})
	a.create("f", "old")
	b.expect("f", "old", nil)
	a.create("tmp", "new")
	a.must(func(c *Call) error {
		_, _, err := c.Rename(fsformat.Root, "tmp", fsformat.Root, "f", 0)
		return err
	})
	b.expect("f", "", ESTALE)
	b.expect("f", "new", nil)
}

func TestReadOnlyMountReadsTheJournal(t *testing.T) {
	w := newWorld(t)
	a, r := w.mountWith(Config{CheckpointInterval: time.Hour, IdleRelease: time.Hour}), w.mountWith(Config{ReadOnly: true})
	r.refuse = func(r Request) Status {
		if r.Kind != Get {
			return Denied
		}
		return OK
	}
	a.must(syncing(a.create("f", longText)))
	r.expect("f", longText, nil)
	check(t, "pages written", a.Stats().PagesWritten, 0)
	check(t, "unlink", r.do(unlinking("f")), error(EROFS))
}

func TestPausedMountReportsItsLoss(t *testing.T) {
	w := newWorld(t)
	a, b := w.mount(), w.mount()
	kept := a.create("kept", longText)
	a.must(syncing(kept))
	lost := a.create("lost", "x")
	a.paused = true
	began := w.now
	b.expect("kept", longText, nil)
	if waited := w.now - began; waited < w.super.TTL || waited > w.super.TTL*3/2 {
		t.Errorf("the takeover took %v with a TTL of %v", waited, w.super.TTL)
	}
	b.expect("lost", "", ENOENT)

	a.paused = false
	check(t, "write to the lost file", a.do(writing(lost, 0, "y")), error(EIO))
	check(t, "first fsync of the other file", a.do(syncing(kept)), error(EIO))
	check(t, "second fsync of the other file", a.do(syncing(kept)), nil)
	a.must(writing(kept, 0, "ab"))
	b.expect("kept", "ab"+longText[2:], nil)
}

func TestOutageEndsNoSession(t *testing.T) {
	w := newWorld(t)
	a, b := w.mount(), w.mount()
	f := a.create("f", "before")
	b.expect("f", "before", nil)
	a.must(writing(f, 0, "during"))
	down := func(Request) Status { return Unavailable }
	a.refuse, b.refuse = down, down
	check(t, "fsync without a quorum", a.try(10*w.super.TTL, syncing(f)), ErrWait)

	// b reaches the store a little earlier than a, whose last heartbeat is ten TTLs old.
	b.refuse = nil
	check(t, "unlink", b.try(w.super.TTL/2, unlinking("f")), ErrWait)
	a.refuse = nil
	a.must(syncing(f))
	b.expect("f", "during", nil)
	check(t, "sessions lost", a.Stats().SessionsLost, 0)
}

func TestRefusedBlockKeepsTheOldFile(t *testing.T) {
	a := newWorld(t).mount()
	a.must(syncing(a.create("f", "good content")))
	a.refuse = func(r Request) Status {
		if r.Kind == Put && r.Priority != Essential {
			return NoSpace
		}
		return OK
	}
	a.must(releasing(a.create("tmp", longText)))
	a.must(func(c *Call) error {
		_, _, err := c.Rename(fsformat.Root, "tmp", fsformat.Root, "f", 0)
		return err
	})
	check(t, "fsync", a.do(syncing(nil)), error(ENOSPC))
	a.w.run(a.w.super.TTL)
	a.expect("f", longText, nil)
	a.paused = true
	a.w.mount().expect("f", "good content", nil)
}

func TestUnlinkedFileStaysWhileOpen(t *testing.T) {
	w := newWorld(t)
	a, b := w.mount(), w.mount()
	local := a.create("f", longText)
	remote, _ := b.open("f")
	a.must(unlinking("f"))
	w.run(10 * w.super.Grace)
	for h, f := range map[*host]*Handle{a: local, b: remote} {
		got, _ := h.read(f)
		check(t, "content", got, longText)
	}
	a.must(releasing(local))
	w.run(10 * w.super.Grace)
	_, err := b.read(remote)
	check(t, "read on the other mount after the grace period", err, error(ESTALE))
	check(t, "blocks", len(w.keys(fsformat.BlockPrefix)), 0)
	check(t, "pages besides the root and the rename page", len(w.keys(fsformat.PagePrefix))-2, 0)
}

func TestSmallWritesAreDefragmented(t *testing.T) {
	w := newWorld(t)
	a := w.mount()
	f := a.create("f", "")
	for i := range 16 {
		a.must(writing(f, int64(i), longText[i:i+1]))
		a.must(syncing(f))
	}
	w.run(time.Second)
	a.must(func(c *Call) error { return c.Reclaim(true) })
	a.expect("f", longText[:16], nil)
	if blocks := w.keys(fsformat.BlockPrefix); len(blocks) > int(tinyGeometry.MaxExtents) {
		t.Errorf("the stripe has the blocks %v", blocks)
	}
}

func TestLateCheckpointDoesNotReviveADirectory(t *testing.T) {
	w := newWorld(t)
	a, b, stale := w.mountWith(Config{CheckpointInterval: step}), w.mount(), w.mount()
	a.hold = func(r Request) bool {
		return r.Kind == Swap && r.Version.IsZero() && strings.HasPrefix(r.Key, fsformat.PagePrefix)
	}
	dir := a.mkdir(fsformat.Root, "d")
	a.must(syncing(nil))
	w.run(10 * step)
	a.paused = true

	b.must(func(c *Call) error { return c.Rmdir(fsformat.Root, "d") })
	b.must(func(c *Call) error { return c.Reclaim(true) })
	check(t, "objects of the removed directory", len(w.keys(dir.Page().Key())), 0)
	a.paused, a.hold = false, nil
	w.run(step)
	check(t, "objects after the late write", len(w.keys(dir.Page().Key())), 1)

	_, err := result(stale, func(c *Call) (Attr, error) { return c.Create(dir, "f", NewNode{Mode: fsformat.ModeFIFO}) })
	check(t, "create in the removed directory", err, error(ESTALE))
}

func TestShutdownLeavesNoSession(t *testing.T) {
	w := newWorld(t)
	a := w.mount()
	f := a.create("f", longText)
	a.must(func(c *Call) error {
		_, err := c.SetLock(f, Lock{Type: WriteLock, Flock: true}, false)
		return err
	})
	a.must((*Call).Shutdown)
	check(t, "objects of the session", len(w.keys(fsformat.SessionPrefix))+len(w.keys(fsformat.JournalPrefix)), 0)

	b, began := w.mount(), w.now
	g, _ := b.open("f")
	_, err := result(b, func(c *Call) (Attr, error) { return c.SetLock(g, Lock{Type: WriteLock, Flock: true}, false) })
	check(t, "lock", err, nil)
	b.expect("f", longText, nil)
	if waited := w.now - began; waited > w.super.TTL/4 {
		t.Errorf("the next mount waited for %v", waited)
	}
}

// populated returns a file system with every kind of page and no session.
func populated(t testing.TB) *world {
	w := newWorld(t)
	a := w.mount()
	a.mkdir(a.mkdir(fsformat.Root, "d"), "e")
	for i := range 6 {
		a.create(fmt.Sprint(i), longText[:3+19*i])
	}
	a.must((*Call).Shutdown)
	return w
}

func TestDamagedPageFailsOnlyItsFiles(t *testing.T) {
	w := populated(t)
	a := w.mount()
	f, _ := a.open("0")
	w.put(f.Ino().Page().Key(), []byte("damaged"))
	a.expect("0", "", EIO)
	a.expect("5", longText[:98], nil)
	if !slices.Contains(a.events, Event{Kind: ObjectDamaged, Key: f.Ino().Page().Key()}) {
		t.Errorf("the events %v do not name the page", a.events)
	}
}

// FuzzDamagedPages changes one byte of a page and repairs the checksum. Every call must then end without a panic.
func FuzzDamagedPages(f *testing.F) {
	for i := range 40 {
		f.Add(uint8(i), uint16(7*i+9), uint8(i*i))
	}
	f.Fuzz(func(t *testing.T, page uint8, at uint16, value uint8) {
		w := populated(t)
		keys := w.keys(fsformat.PagePrefix)
		key := keys[int(page)%len(keys)]
		body := slices.Clone(w.objects[key].data)
		body = body[:len(body)-crc32.Size]
		body[int(at)%len(body)] = value
		sum := crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli))
		w.put(key, append(body, byte(sum), byte(sum>>8), byte(sum>>16), byte(sum>>24)))

		a := w.mount()
		ends := func(err error) {
			if err == ErrWait {
				t.Fatal("a call does not end")
			}
		}
		for _, name := range []string{"0", "1", "2", "3", "4", "5", "d"} {
			file, err := a.open(name)
			if ends(err); err == nil {
				_, err = a.read(file)
				ends(err)
				ends(a.do(writing(file, 2, longText)))
				ends(a.do(func(c *Call) error { return c.Fallocate(file, PunchHole|KeepSize, 1, 70) }))
				ends(a.do(releasing(file)))
			}
			ends(a.do(unlinking(name)))
		}
		ends(a.do(func(c *Call) error { return c.Reclaim(true) }))
		ends(a.do((*Call).Shutdown))
	})
}

func TestLateBlockDoesNotReachANewFileSystem(t *testing.T) {
	w := newWorld(t)
	old := w.mount()
	old.hold = func(r Request) bool { return r.Kind == Put }
	old.create("f", "the old content")
	w.run(time.Second / 2)
	old.paused = true

	clear(w.objects)
	w.super.ID[1]++
	for _, o := range Format(w.super, 0o755, 0, 0) {
		w.put(o.Key, o.Data)
	}
	a := w.mount()
	a.must(syncing(a.create("f", "the new content")))
	old.paused, old.hold = false, nil
	w.run(step)
	a.expect("f", "the new content", nil)
}
