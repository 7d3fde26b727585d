package rollback

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

const (
	tellEvery  = time.Minute
	lookEvery  = time.Second // for a new segment of a log
	tellAgain  = 20 * time.Millisecond
	maxAgain   = 5 * time.Second // between attempts to tell a node; the pause doubles up to this
	tellWithin = 5 * time.Second
)

// Run tells the other nodes, and acts on what they answer, until ctx ends.
func (r *Lives) Run(ctx context.Context) {
	defer r.tasks.Wait()
	r.tasks.Go(func() { r.keep(ctx) })
	r.tasks.Go(func() { r.watch(ctx) })
	look := time.NewTicker(tellEvery)
	defer look.Stop()
	for {
		if l := r.cfg.Layout(); l != nil && len(*r.own.Load()) > 0 {
			for _, n := range othersOf(l, r.cfg.Self) {
				r.follow(ctx, n)
			}
		}
		for id, o := range *r.own.Load() {
			r.act(ctx, id, o)
		}
		if ctx.Err() != nil {
			return
		}
		select {
		case <-ctx.Done(): // what has voted by now must be durable
		case <-r.judged:
		case <-look.C: // the layout may be another one, or a disk have space again
		}
	}
}

// Met has a node told at once, as a link to it has come up. It does not wait.
func (r *Lives) Met(n foci.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if up := r.peers[n]; up != nil {
		signal(up)
	}
}

// follow begins to tell a node, unless that is done already.
func (r *Lives) follow(ctx context.Context, n foci.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.peers[n] == nil {
		up := make(chan struct{}, 1)
		r.peers[n] = up
		r.tasks.Go(func() { r.tellAlways(ctx, n, up) })
	}
}

// tellAlways tells a node when a link to it has come up, and from time to time: logs grow,
// and a node ignores backends that its layout does not have yet.
func (r *Lives) tellAlways(ctx context.Context, n foci.NodeID, up <-chan struct{}) {
	again := tellAgain
	for {
		next := tellEvery
		if err := r.tell(ctx, n); err != nil {
			r.cfg.Log.Debug("a node is not told of the backends here yet", "node", n.Short(), "err", err)
			next, again = again, min(2*again, maxAgain)
		} else {
			again = tellAgain
		}
		select {
		case <-ctx.Done():
			return
		case <-up:
			again = tellAgain
		case <-time.After(next):
		}
	}
}

// watch has all nodes told when a log begins another segment. It does so with its first record
// after each start: so a copy from before that start is noticed, however short the life was.
func (r *Lives) watch(ctx context.Context) {
	look := time.NewTicker(lookEvery)
	defer look.Stop()
	for told := uint64(0); ; { // records may be there already that no node was told of
		select {
		case <-ctx.Done():
			return
		case <-look.C:
		}
		if now := r.newest(); now != told {
			told = now
			r.mu.Lock()
			r.tellAll()
			r.mu.Unlock()
		}
	}
}

// tellAll has all nodes told at once. The caller holds mu.
func (r *Lives) tellAll() {
	for _, up := range r.peers {
		signal(up)
	}
}

// newest is the sum of the numbers of the newest segments: it grows with each of them.
func (r *Lives) newest() (sum uint64) {
	for _, o := range *r.own.Load() {
		segment, _ := o.End()
		sum += segment
	}
	return sum
}

// lives describes the node's backends as they are now.
func (r *Lives) lives() []wire.Life {
	all := make([]wire.Life, 0, len(*r.own.Load()))
	for _, o := range *r.own.Load() {
		l := o.life
		l.Birth, l.New = o.Birth(), o.New()
		l.End.Segment, l.End.Offset = o.End()
		all = append(all, l)
	}
	return all
}

// tell tells a node of the backends, and takes its answers.
func (r *Lives) tell(ctx context.Context, n foci.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, tellWithin)
	defer cancel()
	var heard wire.LivesReply
	for part := range slices.Chunk(r.lives(), wire.MaxLives) {
		reply, err := r.cfg.Tell(ctx, n, &wire.Lives{Founding: r.founding, Lives: part})
		var refused *mesh.PeerError
		switch {
		case errors.As(err, &refused) && foci.KindOf(err) == foci.Protocol: // it does not know the method, so it knows nothing
		case err != nil:
			return err
		default:
			heard.Founding = reply.Founding
			heard.Known = append(heard.Known, reply.Known...)
		}
	}
	r.hear(n, &heard)
	return nil
}

// act makes a verdict durable in the backend's directory, and reports a loss.
func (r *Lives) act(ctx context.Context, id foci.BackendID, o *own) {
	switch v := r.Judge(id); {
	case v.Lost():
		if o.reported {
			return
		}
		if !o.New() && !r.rebirth(id, o) {
			return
		}
		o.reported = true
		r.cfg.Log.Error("a backend is lost", "err", r.Refusal(id))
		if r.cfg.Lost != nil && ctx.Err() == nil {
			r.cfg.Lost(id)
		}
	case v == diskgen.Votes:
		o.reported = false
		if l := r.cfg.Layout(); o.New() && (l == nil || !isMoving(l, id)) {
			if err := o.Settle(); err != nil {
				r.cfg.Log.Warn("a new directory votes, but the next start will not know that", "backend", id.Short(), "err", err)
			}
		}
	}
}

// rebirth gives a lost directory a new birth: else it would vote at the next start, before
// another node contradicts.
func (r *Lives) rebirth(id foci.BackendID, o *own) bool {
	if err := o.Rebirth(); err != nil {
		r.cfg.Log.Warn("a lost backend would vote at the next start", "backend", id.Short(), "err", err)
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.judge.Reborn(id, o.Birth())
	r.forgetVerdicts()
	return true
}
