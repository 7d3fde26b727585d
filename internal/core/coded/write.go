package coded

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Write stores a chunk in a coded bucket. It succeeds when every group has its shard, or when enough groups have a full
// copy. A wide code needs m+1 full copies. Any other code needs as many as the consistency level requires.
type Write struct {
	quorum.Stages
	cfg    quorum.Config
	shards *shardWrite
	copies *quorum.Write // copies is set once the write has fallen back to full copies in all groups.
}

// Situation is a node's knowledge of the groups that store a chunk.
type Situation struct {
	Down []foci.Group // Down lists the groups that probably cannot respond.
	// MachineOf names the machine of a group's owner. If it is nil, all owners share a machine.
	MachineOf func(foci.Group) string
	// Earlier is the number of chunks that the node is still storing. A disk that is busy with those chunks is not late, and
	// full copies would add to its load.
	Earlier int
}

// NeedsShards reports whether a write under a scheme can use shards.
func (s *Situation) NeedsShards(scheme *erasure.Scheme) bool {
	return scheme.IsCoding() && (len(s.Down) == 0 || scheme.IsWide())
}

// NewWrite returns the machine for a chunk whose version is already set. The shards are the result of erasure.Encode, and must not
// change until the machine is idle. Pass no shards unless [Situation.NeedsShards] is true. The full copy is needed only until
// the machine is done.
func NewWrite(cfg quorum.Config, full record.Record, shards []record.Record, s Situation) *Write {
	w := &Write{cfg: cfg, shards: &shardWrite{full: full, shards: shards, situation: s}}
	w.shards.Driver = quorum.NewDriver(cfg, w.shards)
	return w
}

// Start implements [quorum.Machine].
func (w *Write) Start(now time.Duration) quorum.Out {
	return w.Begin(now, w.shards, func(now time.Duration) quorum.Out {
		if w.shards.Err() == nil || w.shards.expired {
			return w.End()
		}
		w.cfg.Plan = w.shards.Config().Plan
		w.copies = quorum.NewChunk(w.cfg, w.shards.fullCopy())
		return w.Begin(now, w.copies, nil)
	})
}

// Result reports whether the write depends on the shards, and not on full copies. Call it after Out.Done.
func (w *Write) Result() (coded bool, err error) {
	if w.copies != nil {
		_, err = w.copies.Result()
		return false, err
	}
	return w.shards.Err() == nil && !w.shards.hasSpareCopies(), w.shards.Err()
}

const (
	// minPatience is the shortest time for which a write of shards waits for the last groups, once a quorum has responded.
	minPatience = 500 * time.Millisecond
	// chunkPatience is added for each earlier chunk. It is the time that a hard disk needs to write a batch that holds
	// a single shard, plus a margin.
	chunkPatience = 100 * time.Millisecond
)

var errNotCoded = foci.Errorf(foci.NoQuorum, "not every group can store its shard")

// shardWrite stores one shard in each group. In a wide code, it makes up for missing groups; see write_wide.go.
type shardWrite struct {
	*quorum.Driver
	full      record.Record
	ownsFull  bool // ownsFull reports that the payload in the full field is this machine's own copy.
	shards    []record.Record
	situation Situation
	expired   bool

	began  time.Duration
	acked  []foci.Group // acked lists the groups that hold the chunk in any form.
	outage *outage      // outage is nil until the write sends full copies.
}

// fullCopy returns the chunk with a payload that stays valid, because requests to slow groups outlive the operation's result.
func (w *shardWrite) fullCopy() record.Record {
	if !w.ownsFull {
		w.full.Payload, w.ownsFull = bytes.Clone(w.full.Payload), true
	}
	return w.full
}

// Begin implements [quorum.Steps].
func (w *shardWrite) Begin(now time.Duration) {
	plan := &w.Config().Plan
	s := plan.Erasure
	w.began, w.acked, w.outage = now, nil, nil
	if !s.IsCoding() || len(w.shards) == 0 || w.shards[0].Shard.Code != s.Code {
		w.Finish(errNotCoded)
		return
	}
	if s.IsWide() && len(w.situation.Down) > 0 {
		w.sendCopies()
	}
	for _, g := range plan.Groups {
		if w.outage == nil || !slices.Contains(w.outage.asked, g) {
			w.store(g, erasure.Select(w.shards, s.ShardOf(g)))
		}
	}
}

func (w *shardWrite) store(g foci.Group, rec record.Record) {
	w.Send(g, &wire.Store{Record: rec, Access: w.Config().Access, LockOptions: w.Config().LockOptions})
}

// Answered implements [quorum.Steps].
func (w *shardWrite) Answered(now time.Duration, q wire.Aimed, a *quorum.Answer) {
	g, plan := q.Aim().Group, &w.Config().Plan
	reply, ok := a.Msg.(*wire.StoreReply)
	if a.Err != nil || !ok || reply.Epoch != plan.Epoch {
		if plan.Erasure.IsWide() {
			w.Fail(g, a, cmp.Or(a.Err, error(errNotCoded)))
			w.bypassFailed(now, g)
		} else {
			w.Finish(errNotCoded)
		}
		return
	}
	if !slices.Contains(w.acked, g) {
		w.acked = append(w.acked, g)
	}
	if q.(*wire.Store).Record.Shard.IsFull() {
		w.outage.holders = append(w.outage.holders, g)
	}
	switch majority := foci.Quorum.Need(len(plan.Groups)); {
	case len(w.acked) == len(plan.Groups), len(w.acked) == majority && mutant.On(mutant.ShardsAckedByQuorum):
		w.Finish(nil)
	case w.outage != nil:
		w.advanceOutage(now)
	case len(w.acked) == majority:
		w.awaitLate(now)
	}
}

// awaitLate sets the time at which the groups that have not responded count as late.
func (w *shardWrite) awaitLate(now time.Duration) {
	patience := max(minPatience+time.Duration(w.situation.Earlier)*chunkPatience, 2*(now-w.began))
	w.WakeAt(now + min(patience, (w.Config().Deadline-now)/4+1))
}

// Woken implements [quorum.Steps].
func (w *shardWrite) Woken(now time.Duration, expired bool) {
	w.expired = expired
	if !expired && w.Config().Plan.Erasure.IsWide() {
		w.bypassLate(now)
		return
	}
	w.Finish(w.Explain(foci.OutcomeUnknown, "not every group has acknowledged its shard", "run foci node ls to see which nodes are down"))
}
