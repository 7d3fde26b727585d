package paxos

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// putWithRefusedKeep puts a version into a bucket with object lock. Group 1 refuses the version's Keep fact the
// given number of times, like a replica that lacks the version and has promised a newer ballot. Group 3 never
// responds. The function returns how often group 1 received the fact.
func putWithRefusedKeep(refusals int) (sent int, err error) {
	p := New(quorum.Config{
		Plan:     quorum.Plan{Epoch: 1, Groups: []foci.Group{1, 2, 3}, Versioning: record.VersioningEnabled, Locked: true},
		Deadline: time.Minute, Clock: func() int64 { return 1000 }, Nonce: func() uint64 { return 1 },
	}, Change{Record: rec(record.OpPut, 0, "x")})
	replicas := map[foci.Group]*replica{}
	for _, g := range []foci.Group{1, 2} {
		replicas[g] = &replica{promises: promise.New(promise.Config{}, promise.Durable{})}
	}
	respond := func(q quorum.Ask) quorum.Answer {
		if s, ok := q.Msg.(*wire.Store); !ok || s.Record.Op != record.OpKeep {
			return replicas[q.Group].serve(q.Msg)
		}
		if q.Group == 1 {
			if sent++; sent <= refusals {
				return quorum.Answer{Err: promise.Outbid(at(999), at(2000))}
			}
		}
		return quorum.Answer{Msg: &wire.StoreReply{Epoch: 1}}
	}
	var now time.Duration
	var open []quorum.Ask
	for out := p.Start(now); !out.Done; {
		for _, q := range out.Asks {
			if q.Group != 3 {
				open = append(open, q)
			}
		}
		if len(open) == 0 {
			now = out.Wake
			out = p.Wake(now)
			continue
		}
		out = p.Answer(now, open[0].RequestID, respond(open[0]))
		open = open[1:]
	}
	_, err = p.Result()
	return sent, err
}

func TestOutbidKeepFactIsRepeated(t *testing.T) {
	if sent, err := putWithRefusedKeep(2); err != nil || sent != 3 {
		t.Errorf("after two refusals, the fact was sent %d times: %v", sent, err)
	}
	if sent, err := putWithRefusedKeep(1000); foci.KindOf(err) != foci.OutcomeUnknown || sent != maxAttempts {
		t.Errorf("a fact that is always refused was sent %d times: %v", sent, err)
	}
}
