package quorum

import (
	"errors"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

var overQuota = Answer{Err: &foci.Error{Kind: foci.TooLarge, Err: foci.ErrQuotaExceeded}}

// admitted expects an open request that lifts only the quota.
func (s *story) admitted(what string) {
	s.t.Helper()
	if m := s.pending(what).Msg.(*wire.Store); !m.Admitted || m.Repair || m.Held {
		s.t.Fatalf("%s is %+v, want an admitted write that is no repair", what, m)
	}
}

func TestOneAcknowledgementOverrulesAQuota(t *testing.T) {
	w, s := stored(t, func(c *Config) { c.Deadline = time.Minute })
	s.answer("store 1", overQuota)
	s.answer("store 2", overQuota)
	s.passes(10 * time.Second) // The third disk is slow.
	s.asks()
	s.going()
	s.ack("store 3")
	s.asks("store 1", "store 2")
	s.admitted("store 1")
	s.ack("store 1")
	s.ended()
	s.ack("store 2")
	s.asks() // No group needs a hint.
	if _, err := w.Result(); err != nil || !w.Idle() {
		t.Fatalf("got %v, idle: %t", err, w.Idle())
	}
}

func TestQuotaRefusalAfterAnAcknowledgement(t *testing.T) {
	w, s := stored(t, nil)
	s.ack("store 1")
	s.answer("store 2", overQuota)
	s.asks("store 2")
	s.admitted("store 2")
	s.ack("store 2")
	s.ended()
	s.answer("store 3", overQuota)
	s.asks("hint 1 of 3")
	if _, err := w.Result(); err != nil {
		t.Fatal(err)
	}
}

func TestQuotaRefusalWaitsForTheLastGroup(t *testing.T) {
	w, s := stored(t, nil)
	s.fails("store 1", foci.Stalled)
	s.answer("store 2", overQuota)
	s.going()
	s.ack("store 3")
	s.ack("store 2")
	s.ended()
	if _, err := w.Result(); err != nil {
		t.Fatal(err)
	}
}

func TestAdmissionOutlivesTheLayout(t *testing.T) {
	_, s := stored(t, nil)
	s.ack("store 1")
	s.answer("store 2", Answer{Err: foci.Errorf(foci.StaleLayout, "epoch 2"), Epoch: 2})
	s.take(s.m.Replan(s.now, Plan{Epoch: 2, Groups: []foci.Group{2, 4, 5}}))
	s.admitted("store 4")
}

func TestQuotaRefusalIsCertainOrUnknown(t *testing.T) {
	for _, c := range []struct {
		first Answer
		want  foci.Kind
	}{
		{overQuota, foci.TooLarge},
		{Answer{Err: foci.Errorf(foci.NoRoute, "never sent")}, foci.TooLarge},
		{Answer{Err: foci.Errorf(foci.Stalled, "no response")}, foci.OutcomeUnknown},
		{Answer{Err: overQuota.Err, Stray: true}, foci.OutcomeUnknown},
	} {
		w, s := stored(t, nil)
		s.answer("store 1", c.first)
		s.answer("store 2", overQuota)
		s.answer("store 3", overQuota)
		s.asks()
		_, err := w.Result()
		s.failed(err, c.want)
		if !errors.Is(err, foci.ErrQuotaExceeded) || w.Untaken() != (c.want == foci.TooLarge) {
			t.Errorf("%v: got %v, untaken: %t", c.first.Err, err, w.Untaken())
		}
	}
}

// A replica can refuse the second request for another reason, or may be faulty.
func TestFailedFinishIsNoRefusal(t *testing.T) {
	for _, second := range []Answer{overQuota, {Err: foci.Errorf(foci.NotReady, "the disk has failed")}} {
		w, s := stored(t, func(c *Config) { c.Plan.Groups = []foci.Group{1, 2} })
		s.answer("store 1", overQuota)
		s.ack("store 2")
		s.answer("store 1", second)
		_, err := w.Result()
		s.failed(err, foci.OutcomeUnknown)
		if w.Untaken() {
			t.Error("the write is reported as stored nowhere")
		}
	}
}
