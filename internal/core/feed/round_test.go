package feed

import (
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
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
