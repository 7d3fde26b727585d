package feed

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// threeLogs is a cluster of three groups with one backend each. The index of a log is its group.
type threeLogs struct {
	logs [4][]wire.Changed
	down foci.Group
	now  time.Duration
}

func (*threeLogs) Backends(g foci.Group) []Backend {
	return []Backend{{ID: foci.BackendID{byte(g)}, Owns: true}}
}

func (*threeLogs) Owner(g foci.Group, _ *wire.Changed) foci.BackendID { return foci.BackendID{byte(g)} }
func (*threeLogs) SwitchedTwice(foci.Epoch) bool                      { return false }

func (*threeLogs) Switched(foci.Epoch) bool                           { return false }
func (*threeLogs) Owned(foci.Group, foci.BackendID) []wire.TokenRange { return ring.Outside(nil) }

func (*threeLogs) Covers(groups []foci.Group, need int, counts func(foci.Group, foci.BackendID) bool) bool {
	return halves{owners: [4]string{1: "\x01\x01", "\x02\x02", "\x03\x03"}}.Covers(groups, need, counts)
}

func (c *threeLogs) respond(q wire.Aimed) quorum.Answer {
	log := c.logs[q.Aim().Group]
	if q.Aim().Group == c.down {
		return quorum.Answer{Err: foci.Errorf(foci.NoRoute, "the node is down")}
	}
	if q, ok := q.(*wire.Changes); ok {
		end := wire.LogPosition(len(log))
		return quorum.Answer{Msg: &wire.ChangesReply{Records: log[min(q.From.Next, end):], Cursor: wire.LogCursor{Next: end, Base: end}, Drained: true}}
	}
	locate, reply := q.(*wire.Locate), new(wire.Located)
	for _, r := range locate.Records {
		presence := wire.Present
		if i := slices.Index(log, r); i < 0 {
			presence = wire.Absent
		} else if wire.LogPosition(i) < locate.Settled.Base {
			presence = wire.Settled
		}
		reply.Records = append(reply.Records, presence)
	}
	return quorum.Answer{Msg: reply}
}

func (c *threeLogs) round(t *testing.T, f *Follower) Batch {
	t.Helper()
	c.now += time.Second
	cfg := quorum.Config{Plan: quorum.Plan{Epoch: 1, Groups: []foci.Group{1, 2, 3}}, Deadline: c.now + time.Second, Clock: func() int64 { return int64(c.now) }}
	r := f.Round(cfg, c)
	for asks := slices.Clone(r.Start(c.now).Asks); len(asks) > 0; asks = asks[1:] {
		asks = append(asks, r.Answer(c.now, asks[0].RequestID, c.respond(asks[0].Msg.(wire.Aimed))).Asks...)
	}
	b, err := r.Result()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// A write reaches group 1 before the feed starts, and group 2 afterwards. While group 2 is down, the other groups respond
// exactly as if nothing had been written, so the reported time passes the write. The write is still reported later.
func TestWriteInProgressAtTheStart(t *testing.T) {
	write := []wire.Changed{{Key: "key", Kind: wire.ChangePut, Record: foci.Version{Time: 1}}}
	for name, recovers := range map[string]func(*threeLogs){
		"group 2 returns":     func(c *threeLogs) { c.down = 0 },
		"group 3 is repaired": func(c *threeLogs) { c.logs[3] = write },
	} {
		c, f := new(threeLogs), Start(Filter{Bucket: "bucket"})
		c.logs[1] = write
		c.round(t, f)
		c.logs[2], c.down = write, 2
		if b := c.round(t, f); len(b.Changes) > 0 || b.Through != int64(c.now) {
			t.Errorf("%s: got %+v, want an empty batch that covers the present", name, b)
		}
		recovers(c)
		if b := c.round(t, f); !slices.Equal(b.Changes, write) {
			t.Errorf("%s: got %+v, want the write", name, b)
		}
	}
}

// An erasure has the same version each time. Between the two erasures, the object was destroyed and imported again.
func TestRepeatedErasureIsReported(t *testing.T) {
	erasure := []wire.Changed{{Key: "key", Kind: wire.ChangeVersionDelete, Record: foci.Version{Time: 1}, Fact: true}}
	c, f := new(threeLogs), Start(Filter{Bucket: "bucket"})
	c.round(t, f)
	for i := range 2 {
		for g := range c.logs {
			c.logs[g] = append(make([]wire.Changed, i), erasure...)
		}
		if b := c.round(t, f); !slices.Equal(b.Changes, erasure) {
			t.Errorf("erasure %d: got %+v", i+1, b)
		}
		c.now += time.Hour
	}
}

// halves is a layout with two token ranges. Groups 1, 2 and 3 have the backends ab, cd and ef. Every epoch is a switch.
type halves struct {
	epoch  foci.Epoch
	owners [4]string // owners has one letter for each range, by group.
}

func (h halves) Backends(g foci.Group) (all []Backend) {
	for _, b := range []byte("abcdef"[2*g-2 : 2*g]) {
		all = append(all, Backend{ID: foci.BackendID{b}, Owns: strings.IndexByte(h.owners[g], b) >= 0})
	}
	return all
}

func (h halves) Owner(g foci.Group, _ *wire.Changed) foci.BackendID {
	return foci.BackendID{h.owners[g][0]}
}
func (h halves) Switched(e foci.Epoch) bool      { return e < h.epoch }
func (h halves) SwitchedTwice(e foci.Epoch) bool { return e+1 < h.epoch }

func (h halves) Owned(g foci.Group, b foci.BackendID) (all []wire.TokenRange) {
	for i := range uint64(2) {
		if h.owners[g][i] == b[0] {
			all = append(all, wire.TokenRange{First: i << 63, Last: i<<63 + 1<<63 - 1})
		}
	}
	return all
}

func (h halves) Covers(groups []foci.Group, need int, counts func(foci.Group, foci.BackendID) bool) bool {
	for i := range 2 {
		isMissing := func(g foci.Group) bool { return !counts(g, foci.BackendID{h.owners[g][i]}) }
		if len(slices.DeleteFunc(slices.Clone(groups), isMissing)) < need {
			return false
		}
	}
	return true
}

// advances runs a round over logs without new records, and reports whether the reported time reaches now.
func (h halves) advances(f *Follower, now time.Duration, down string) bool {
	plan := quorum.Plan{Epoch: h.epoch, Groups: []foci.Group{1, 2, 3}}
	r := f.Round(quorum.Config{Plan: plan, Deadline: now + time.Second, Clock: func() int64 { return int64(now) }}, h)
	for _, ask := range slices.Clone(r.Start(now).Asks) {
		a := quorum.Answer{Msg: &wire.ChangesReply{Cursor: wire.LogCursor{Next: 1, Base: 1}, Drained: true}}
		if strings.IndexByte(down, ask.Msg.(wire.Aimed).Aim().Backend[0]) >= 0 {
			a = quorum.Answer{Err: foci.Errorf(foci.NoRoute, "the node is down")}
		}
		r.Answer(now, ask.RequestID, a)
	}
	b, err := r.Result()
	return err == nil && !b.Gap && b.Through == int64(now)
}

func TestReportedTimeCountsTokenRanges(t *testing.T) {
	for _, tc := range []struct {
		name         string
		epoch        foci.Epoch
		group1, down string
		want         bool
	}{
		{"every range has a quorum", 1, "ab", "ad", true},
		{"one range has no quorum", 1, "ab", "ac", false},
		{"a switch has moved nothing", 2, "ab", "ad", true},
		{"the former owner is read", 2, "bb", "d", true},
		{"the former owner is down", 2, "bb", "ac", false},
		{"the former owner's range has a quorum without it", 2, "bb", "ad", true},
		{"a range may have moved away and back", 3, "ab", "ad", false},
	} {
		f, l := Start(Filter{Bucket: "bucket"}), halves{1, [4]string{1: "ab", "cd", "ef"}}
		if !l.advances(f, time.Second, "") {
			t.Fatal("the feed did not start")
		}
		l.epoch, l.owners[1] = tc.epoch, tc.group1
		if got := l.advances(f, 2*time.Second, tc.down); got != tc.want {
			t.Errorf("%s: the time advances: %v, want %v", tc.name, got, tc.want)
		}
	}
}
