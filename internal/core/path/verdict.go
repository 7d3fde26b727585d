package path

import (
	"time"

	"github.com/foci-store/foci"
)

// Verdict interprets the response to a relayed request.
type Verdict struct {
	Err     error // the error as the requester should see it; nil on success
	ByRelay bool  // Err comes from the relay, not from the destination node
	NotSent bool  // the relay did not forward the request
	Lost    bool  // the relay does not know the outcome of the request
	// Again reports that a relay in backoff works again, so requests that wait for a relay can be
	// sent.
	Again bool
}

// Relayed records the result of a request sent through a relay. The author argument is the node that
// returned err, or zero for a local error such as a lost channel.
func (m *Machine) Relayed(relay, node, author foci.NodeID, err error, now time.Duration) Verdict {
	v, works := classify(relay, author, err)
	t := m.targets[node]
	switch {
	case t == nil:
	case works == refuses:
		t.refused(relay, now)
	case works == relays:
		if v.Again = t.resting[relay] != nil; v.Again {
			delete(t.resting, relay)
			t.until = now
		}
	}
	return v
}

// works describes the state of a relay, as inferred from a response.
type works uint8

const (
	nothing works = iota // the relay is busy, or its response was lost
	relays               // the relay has a channel to the node
	refuses              // the relay has no such channel, or does not relay for this process
)

// classify interprets the error of a relayed request. An error from the destination is the
// request's result. An error from the relay itself concerns only the path, so another relay may
// work.
func classify(relay, author foci.NodeID, err error) (Verdict, works) {
	v := Verdict{Err: err, ByRelay: err != nil && author == relay}
	switch {
	case err == nil:
		return v, relays
	case author.IsZero():
		return v, nothing
	case author != relay:
		return v, relays
	}
	switch foci.KindOf(err) {
	case foci.Busy, foci.Canceled:
		return v, nothing
	case foci.NoRoute:
		v.NotSent = true
	case foci.Protocol, foci.Invalid, foci.Denied, foci.TooLarge:
		v.NotSent, v.Err = true, foci.Errorf(foci.NoRoute, "%w", err)
	case foci.Unreachable:
		v.Lost = true
	default:
		v.Lost, v.Err = true, foci.Errorf(foci.Unreachable, "%w", err)
	}
	return v, refuses
}
