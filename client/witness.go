package client

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/witness"
)

// witnessDelay is how long a read waits for its quorum before it also asks the witness. The delay is well below the time
// for which a gateway caches the result.
const witnessDelay = 250 * time.Millisecond

// mayAskWitness reports whether a read may use the witness of an object; see package witness.
func (s *Session) mayAskWitness(n foci.Name) bool {
	_, ok := witness.Of(n)
	return ok && peer.OptionsOf(s).Witnesses && s.client.peer.TrustsWitnesses()
}

// findWithWitness is like [Session.query], but also succeeds without a quorum if the witness confirms the state that a
// single replica reports.
func (s *Session) findWithWitness(ctx context.Context, n foci.Name, newQuery finder) (quorum.Found, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var confirmed quorum.Found
	ask := wait.OnceValue(func() (ok bool) {
		confirmed, ok = s.askWitness(ctx, n, newQuery)
		if ok {
			cancel()
		}
		return ok
	})
	delay, groups := witnessDelay, len(s.client.layout.Load().GroupsOf(n.Bucket))
	if groups-len(s.client.peer.Down(n.Bucket, foci.ObjectID(n))) < foci.Quorum.Need(groups) {
		delay = 0
	}
	defer time.AfterFunc(delay, func() { ask() }).Stop()

	found, err := s.query(ctx, n, newQuery, nil)
	if hasState(err) {
		return found, err
	}
	switch {
	case !ask():
		return quorum.Found{}, err
	case !confirmed.ReplicaState.Exists():
		return confirmed, errNoObject
	}
	return confirmed, nil
}

// askWitness returns the state of one replica, and reports whether the witness confirms that state.
func (s *Session) askWitness(ctx context.Context, n foci.Name, newQuery finder) (quorum.Found, bool) {
	name, _ := witness.Of(n)
	w, err := s.With(SessionOptions{Read: foci.Quorum}).query(ctx, name, readNoContent, nil)
	if !hasState(err) {
		return quorum.Found{}, false
	}
	found, err := s.With(SessionOptions{Read: foci.One}).query(ctx, n, newQuery, nil)
	// The reads may have fetched a newer layout, under which witnesses are not trusted.
	return found, hasState(err) && witness.Confirms(&w.ReplicaState, &found.ReplicaState) && s.client.peer.TrustsWitnesses()
}

// hasState reports whether a version query with this result has found the object's state.
func hasState(err error) bool { return err == nil || foci.KindOf(err) == foci.NotFound }
