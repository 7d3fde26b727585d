package mount

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

func makingDir(name string) func(*Call) error {
	return Durable(func(c *Call) error {
		_, err := c.Create(fsformat.Root, name, NewNode{Mode: fsformat.ModeDir | 0o755})
		return err
	})
}

func changingMode(ino Ino) func(*Call) error {
	return Durable(func(c *Call) error {
		_, err := c.SetAttr(ino, nil, AttrChange{Mode: new(uint32(0o600))})
		return err
	})
}

func renamingDurably(from, to string) func(*Call) error {
	return Durable(func(c *Call) error {
		_, _, err := c.Rename(fsformat.Root, from, fsformat.Root, to, 0)
		return err
	})
}

func isSlot(r Request) bool {
	return r.Kind == Swap && strings.HasPrefix(r.Key, fsformat.JournalPrefix)
}

// mountUnhurried returns a mount that writes a slot only when a call asks for one.
func (w *world) mountUnhurried() *host { return w.mountWith(Config{FlushInterval: time.Hour}) }

func TestFinishedCallsSurviveACrash(t *testing.T) {
	for name, c := range map[string]struct {
		last    func(a *host)
		content string
	}{
		"close":                  {func(a *host) { a.save("f", longText) }, longText},
		"close of an empty file": {func(a *host) { a.save("f", "") }, ""},
		"rename": {func(a *host) {
			a.save("temporary", longText)
			a.must(renamingDurably("temporary", "f"))
		}, longText},
	} {
		t.Run(name, func(t *testing.T) {
			a := newWorld(t).mountUnhurried()
			c.last(a)
			a.paused = true
			a.w.mount().expect("f", c.content, nil)
		})
	}
}

func TestCopyOfAFileCostsOneSlot(t *testing.T) {
	a := newWorld(t).mountUnhurried()
	f := a.create("f", longText)
	a.must(changingMode(f.Ino()))
	check(t, "slots before the close", a.Stats().SlotsWritten, 0)
	a.must(flushing(f))
	check(t, "slots after the close", a.Stats().SlotsWritten, 1)
	a.must(changingMode(f.Ino())) // The kernel releases a handle some time after its close.
	check(t, "slots after a later chmod", a.Stats().SlotsWritten, 2)
}

func TestConcurrentClosesShareASlot(t *testing.T) {
	a := newWorld(t).mountUnhurried()
	a.hold = isSlot
	var files []*Handle
	for i := range 10 {
		f := a.create(fmt.Sprint(i), "data")
		check(t, "close without a stored slot", a.try(10*step, flushing(f)), ErrWait)
		files = append(files, f)
	}
	a.hold = nil
	for _, f := range files {
		a.must(flushing(f))
	}
	check(t, "slots for the first close and for all others", a.Stats().SlotsWritten, 2)
}

func TestMarkedCloseWaitsForEarlierWritesOnly(t *testing.T) {
	a := newWorld(t).mountUnhurried()
	other := a.create("log", "a")
	f, err := a.open("log")
	check(t, "open", err, nil)
	a.must(func(c *Call) error { return c.MarkClose(f) })
	a.hold = isSlot
	check(t, "close after a write through another handle", a.try(10*step, flushing(f)), ErrWait)
	a.must(writing(other, 1, "b"))
	a.hold = nil
	a.must(flushing(f))
	check(t, "slots", a.Stats().SlotsWritten, 1)
}

func TestInterruptedChangeIsNotRepeated(t *testing.T) {
	a := newWorld(t).mountUnhurried()
	a.hold = isSlot
	mkdir := makingDir("dir")
	check(t, "mkdir without a stored slot", a.try(20*step, mkdir), ErrWait)
	a.hold = nil
	a.must(mkdir)
	check(t, "slots", a.Stats().SlotsWritten, 1)
}

func TestDurableChangeReportsItsLoss(t *testing.T) {
	a := newWorld(t).mountUnhurried()
	a.hold = isSlot
	mkdir := makingDir("dir")
	check(t, "mkdir without a stored slot", a.try(20*step, mkdir), ErrWait)
	a.paused = true
	a.w.mount().mkdir(fsformat.Root, "other")
	a.paused, a.hold = false, nil
	check(t, "mkdir after the takeover", a.do(mkdir), error(EIO))
}

func TestStallFailsCloseAndRefusesChanges(t *testing.T) {
	a := newWorld(t).mountWith(Config{})
	a.save("big", bigText)
	a.save("small", "data")
	a.fill(NoSpace)
	check(t, "close", a.do(flushing(a.create("new", longText))), error(ENOSPC))
	check(t, "rename", a.do(renamingDurably("small", "renamed")), error(ENOSPC))
	a.expect("small", "data", nil)
	a.must(unlinking("big"))
	a.w.run(2 * time.Second)
	a.must(renamingDurably("small", "renamed"))
}

func TestWriteBackDoesNotWait(t *testing.T) {
	a := newWorld(t).mountWith(Config{WriteBack: true})
	a.hold = isSlot
	a.save("f", longText)
	a.must(makingDir("dir"))
	a.must(renamingDurably("f", "g"))
	check(t, "slots", a.Stats().SlotsWritten, 0)
}
