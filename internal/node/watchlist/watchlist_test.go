package watchlist

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
)

func TestRoom(t *testing.T) {
	r := New(16)
	type answer struct {
		v   foci.Version
		err error
	}
	at := func(t int64) foci.Version { return foci.Version{Time: t, Nonce: 1} }
	answers := make(chan answer, 100)
	enter := func(id byte, after int64, wait time.Duration) *Waiting {
		return r.Enter(share.Who{Principal: "client/web"}, foci.ID{id}, at(after), wait, func(v foci.Version, err error) { answers <- answer{v, err} })
	}
	enter(1, 5, time.Hour)
	enter(2, 5, time.Hour)
	r.Changed(foci.ID{1}, at(5)) // is known
	r.Changed(foci.ID{3}, at(9))
	if r.Waits() != 2 {
		t.Fatalf("%d wait", r.Waits())
	}
	r.Changed(foci.ID{1}, at(6))
	if a := <-answers; a.v != at(6) || a.err != nil {
		t.Fatalf("%+v", a)
	}
	enter(1, 6, time.Millisecond)
	if a := <-answers; a.v != at(6) || a.err != nil {
		t.Fatalf("the time is over: %+v", a)
	}
	for range 16 {
		enter(4, 1, time.Hour)
	}
	if a := <-answers; foci.KindOf(a.err) != foci.Busy {
		t.Fatalf("one too many: %+v", a)
	}
	left := r.Waits()
	for len(answers) > 0 {
		<-answers
	}
	r.Close()
	for range left {
		if a := <-answers; foci.KindOf(a.err) != foci.Closed {
			t.Fatalf("%+v", a)
		}
	}
	enter(1, 1, time.Hour)
	if a := <-answers; foci.KindOf(a.err) != foci.Closed || r.Waits() != 0 || r.slots.Used() != 0 {
		t.Fatalf("%+v, %d wait", a, r.Waits())
	}
}
