package lockstate

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/testing/story"
)

func TestStories(t *testing.T) { story.Run(t, begin) }

// teller plays a story of one lock.
type teller struct {
	*story.Story
	lock    *Lock
	size    int
	renewal map[string]int64
	eyes    map[string]*Lookout
	leases  map[string]*Lease
}

func begin(s *story.Story) func([]string) []string {
	t := &teller{Story: s, lock: New(1, 0), size: 1, renewal: map[string]int64{}, eyes: map[string]*Lookout{}, leases: map[string]*Lease{}}
	return t.event
}

// event runs "TIME WHO WHAT".
//
//	size 3                  from now on three may share the lock
//	anna locks | shares     requests it, with a TTL of 10 s
//	anna unlocks
//	anna renews             the renewal sent now succeeds
//	anna believes           whether she still believes that her session lives
//	bert looks              bert reads the sessions ahead of him, and takes out those that have ended
func (t *teller) event(words []string) []string {
	now := t.At(words[0])
	who, what := words[1], words[2]
	switch what {
	case "locks", "shares":
		if t.leases[who] == nil {
			l := Begin(10*time.Second, now)
			t.leases[who] = &l
			t.renewal[who] = 1
		}
		if err := t.lock.Request(Entry{ID: who, Session: who, TTL: 10_000, Shared: what == "shares"}, t.size); err != nil {
			return []string{err.Error()}
		}
	case "unlocks":
		if !t.lock.Release(who) {
			return []string{"it was not there"}
		}
	case "renews":
		t.leases[who].Renewed(now)
		t.renewal[who]++
		return nil
	case "believes":
		return []string{fmt.Sprint(now < t.leases[who].End())}
	case "looks":
		if t.eyes[who] == nil {
			t.eyes[who] = new(Lookout)
		}
		ahead, ended := t.lock.Ahead(who), map[string]bool{}
		t.eyes[who].Keep(ahead)
		for _, e := range ahead {
			ended[e.Session] = t.eyes[who].Saw(e.Session, foci.Version{Time: t.renewal[e.Session], Nonce: 1}, time.Duration(e.TTL)*time.Millisecond, now, now)
		}
		if !t.lock.Expire(func(s string) bool { return ended[s] }) {
			return []string{"all live"}
		}
	default:
		t.size = t.Number(what)
		return nil
	}
	return []string{t.state()}
}

func (t *teller) state() string {
	var holders, waiters []string
	for _, e := range t.lock.Holders {
		holders = append(holders, fmt.Sprintf("%s with token %d", e.ID, e.Token))
	}
	for _, e := range t.lock.Waiters {
		waiters = append(waiters, e.ID)
	}
	return fmt.Sprintf("held by [%s], waiting [%s]", strings.Join(holders, ", "), strings.Join(waiters, " "))
}

func TestLimits(t *testing.T) {
	l := New(1, 0)
	for i := range MaxWaiters + 1 {
		if err := l.Request(Entry{ID: fmt.Sprint(i), Session: "s"}, 1); err != nil {
			t.Fatal(i, err)
		}
	}
	if err := l.Request(Entry{ID: "one more", Session: "s"}, 1); foci.KindOf(err) != foci.Busy {
		t.Errorf("the 1,001st waiter: %v", err)
	}
	if err := l.Request(Entry{ID: "7", Session: "s"}, 1); err != nil {
		t.Errorf("one that waits: %v", err)
	}
	back, err := Decode(l.Encode())
	if err != nil || back.Token != 1 || len(back.Waiters) != MaxWaiters {
		t.Errorf("%v", err)
	}
	for ttl, ok := range map[time.Duration]bool{MinTTL - 1: false, MinTTL: true, MaxTTL: true, MaxTTL + 1: false, -1: false} {
		if err := CheckTTL(ttl); (err == nil) != ok || err != nil && !errors.Is(err, foci.Invalid) {
			t.Errorf("%v: %v", ttl, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	l := New(2, 7)
	_ = l.Request(Entry{ID: "a", Session: "s", TTL: 5, Shared: true}, 2)
	_ = l.Request(Entry{ID: "b", Session: "s", TTL: 5}, 2)
	f.Add(l.Encode())
	f.Add([]byte(`{"size":1,"holders":[{}]}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		l, err := Decode(b)
		if err != nil {
			return
		}
		token := l.Token
		if err := l.Request(Entry{ID: "new", Session: "s"}, l.Size); err == nil && !l.Release("new") {
			t.Fatal("what was requested is not there")
		}
		l.Expire(func(string) bool { return true })
		if l.Token < token || len(l.Holders)+len(l.Waiters) > 0 {
			t.Fatalf("%s after %s", l.Encode(), b)
		}
	})
}
