package mount

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

func TestCallsSayWhatTheyWaitFor(t *testing.T) {
	type attempt = func(*Call) error
	lock := func(f *Handle) attempt {
		return func(c *Call) error { _, err := c.SetLock(f, Lock{Type: WriteLock}, true); return err }
	}
	for want, setUp := range map[Wait]func(h, other *host, f *Handle) attempt{
		{Kind: WaitLease, Host: "other"}: func(_, other *host, _ *Handle) attempt {
			other.create("g", "x")
			other.paused = true
			return unlinking("g")
		},
		{Kind: WaitLock, Host: "other"}: func(_, other *host, f *Handle) attempt {
			theirs, _ := other.open("f")
			other.must(lock(theirs))
			return lock(f)
		},
		{Kind: WaitFreeze, Host: "other"}: func(_, other *host, _ *Handle) attempt {
			other.must((*Call).Freeze)
			return unlinking("f")
		},
		{Kind: WaitJournal}: func(h, _ *host, f *Handle) attempt {
			h.hold = func(r Request) bool { return strings.HasPrefix(r.Key, fsformat.JournalPrefix) }
			return syncing(f)
		},
	} {
		w := newSharedWorld(t, true)
		h, other := w.mount(), w.mountWith(Config{Host: "other"})
		if want.Host != "" {
			want.Session = other.session.id
		}
		blocked := setUp(h, other, h.create("f", "x"))
		var got Wait
		check(t, "the result", h.try(3*time.Second, func(c *Call) error {
			err := blocked(c)
			got = c.Waiting()
			return err
		}), ErrWait)
		check(t, "the reason", got, want)
		check(t, "a request is unanswered", h.Unanswered() > time.Second, want.Kind == WaitJournal)
	}
}
