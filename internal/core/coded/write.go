package coded

import (
	"bytes"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Write stores a chunk in a coded bucket. It succeeds when every group has its shard, or else when as many groups have a
// full copy as the level requires.
type Write struct {
	quorum.Stages
	cfg    quorum.Config
	full   record.Record
	shards *shardWrite
	copies *quorum.Write // copies is set once the write has fallen back to full copies.
}

// NewWrite returns the machine for a chunk whose version is already set. The shards are the result of erasure.Encode, and must not
// change until the machine is idle. Pass no shards if a group is known to be down. The full copy is needed only until
// the machine is done.
func NewWrite(cfg quorum.Config, full record.Record, shards []record.Record) *Write {
	w := &Write{cfg: cfg, full: full, shards: &shardWrite{shards: shards}}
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
		w.full.Payload = bytes.Clone(w.full.Payload) // Requests to slow groups outlive the operation's result.
		w.copies = quorum.NewChunk(w.cfg, w.full)
		return w.Begin(now, w.copies, nil)
	})
}

// Result reports whether the chunk was stored as shards. Call it after Out.Done.
func (w *Write) Result() (coded bool, err error) {
	if w.copies != nil {
		_, err = w.copies.Result()
		return false, err
	}
	return w.shards.Err() == nil, w.shards.Err()
}

// minPatience is the shortest time for which a write of shards waits for the last groups, once a quorum has responded.
const minPatience = 500 * time.Millisecond

var errNotCoded = foci.Errorf(foci.NoQuorum, "not every group can store its shard")

// shardWrite stores one shard in each group.
type shardWrite struct {
	*quorum.Driver
	shards  []record.Record
	began   time.Duration
	acks    int
	expired bool
}

// Begin implements [quorum.Steps].
func (w *shardWrite) Begin(now time.Duration) {
	cfg := w.Config()
	s := cfg.Plan.Erasure
	if !s.IsCoding() || len(w.shards) == 0 || w.shards[0].Shard.Code != s.Code {
		w.Finish(errNotCoded)
		return
	}
	w.began, w.acks = now, 0
	for _, g := range cfg.Plan.Groups {
		w.Send(g, &wire.Store{Record: w.shards[slices.Index(s.Groups, g)], Access: cfg.Access, LockOptions: cfg.LockOptions})
	}
}

// Answered implements [quorum.Steps].
func (w *shardWrite) Answered(now time.Duration, _ wire.Aimed, a *quorum.Answer) {
	if reply, ok := a.Msg.(*wire.StoreReply); a.Err != nil || !ok || reply.Epoch != w.Config().Plan.Epoch {
		w.Finish(errNotCoded)
		return
	}
	switch w.acks++; w.acks {
	case len(w.shards):
		w.Finish(nil)
	case foci.Quorum.Need(len(w.shards)):
		if mutant.On(mutant.ShardsAckedByQuorum) {
			w.Finish(nil)
		}
		w.WakeAt(now + min(max(minPatience, 2*(now-w.began)), (w.Config().Deadline-now)/4+1))
	}
}

// Woken implements [quorum.Steps].
func (w *shardWrite) Woken(_ time.Duration, expired bool) {
	w.expired = expired
	w.Finish(w.Explain(foci.OutcomeUnknown, "not every group has acknowledged its shard", "run foci node ls to see which nodes are down"))
}
