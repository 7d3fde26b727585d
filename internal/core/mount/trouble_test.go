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
