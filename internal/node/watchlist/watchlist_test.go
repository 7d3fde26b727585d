package watchlist

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
)

func TestRoom(t *testing.T) {
	r := New(16)
	type respond struct {
		v   foci.Version
		err error
	}
	at := func(t int64) foci.Version { return foci.Version{Time: t, Nonce: 1} }
	answers := make(chan respond, 100)
	add := func(id byte, after int64, wait time.Duration) *Waiting {
		return r.Add(share.Who{Principal: "client/web"}, foci.ID{id}, at(after), wait, func(v foci.Version, err error) { answers <- respond{v, err} })
	}
	add(1, 5, time.Hour)
	add(2, 5, time.Hour)
	r.Changed(foci.ID{1}, at(5)) // is known
	r.Changed(foci.ID{3}, at(9))
	if r.Len() != 2 {
		t.Fatalf("%d wait", r.Len())
	}
	r.Changed(foci.ID{1}, at(6))
	if a := <-answers; a.v != at(6) || a.err != nil {
		t.Fatalf("%+v", a)
	}
	add(1, 6, time.Millisecond)
	if a := <-answers; a.v != at(6) || a.err != nil {
		t.Fatalf("the time is over: %+v", a)
	}
	for range 16 {
		add(4, 1, time.Hour)
	}
	if a := <-answers; foci.KindOf(a.err) != foci.Busy {
		t.Fatalf("one too many: %+v", a)
	}
	left := r.Len()
	for len(answers) > 0 {
		<-answers
	}
	r.Close()
	for range left {
		if a := <-answers; foci.KindOf(a.err) != foci.Closed {
			t.Fatalf("%+v", a)
		}
	}
	add(1, 1, time.Hour)
	if a := <-answers; foci.KindOf(a.err) != foci.Closed || r.Len() != 0 || r.slots.Used() != 0 {
		t.Fatalf("%+v, %d wait", a, r.Len())
	}
}
