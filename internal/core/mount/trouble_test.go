package mount

import (
	"testing"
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
