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

// Relayed records the result of a request sent through a relay. The errSource argument is the node that
// returned err, or zero for a local error such as a lost channel.
func (m *Machine) Relayed(relay, node, errSource foci.NodeID, err error, now time.Duration) Verdict {
	v, works := classify(relay, errSource, err)
	t := m.targets[node]
	switch {
	case t == nil:
	case works == relayRefuses:
		t.refused(relay, now)
		m.peer(node).beginOutage(now)
	case works == relayWorks:
		m.peer(node).out = false
		if v.Again = t.backoffs[relay] != nil; v.Again {
			delete(t.backoffs, relay)
			t.until = now
		}
	}
	return v
}

// relayStatus describes the state of a relay, as inferred from a response.
type relayStatus uint8

const (
	relayUnknown relayStatus = iota // the relay is busy, or its response was lost
	relayWorks                      // the relay has a channel to the node
	relayRefuses                    // the relay has no such channel, or does not relay for this process
)

// classify interprets the error of a relayed request. An error from the destination is the
// request's result. An error from the relay itself concerns only the path, so another relay may
// work.
func classify(relay, errSource foci.NodeID, err error) (Verdict, relayStatus) {
	v := Verdict{Err: err, ByRelay: err != nil && errSource == relay}
	switch {
	case err == nil:
		return v, relayWorks
	case errSource.IsZero():
		return v, relayUnknown
	case errSource != relay:
		return v, relayWorks
	}
	switch foci.KindOf(err) {
	case foci.Busy, foci.Canceled:
		return v, relayUnknown
	case foci.NoRoute:
		v.NotSent = true
	case foci.Protocol, foci.Invalid, foci.Denied, foci.TooLarge:
		v.NotSent, v.Err = true, foci.Errorf(foci.NoRoute, "%w", err)
	case foci.Unreachable:
		v.Lost = true
	default:
		v.Lost, v.Err = true, foci.Errorf(foci.Unreachable, "%w", err)
	}
	return v, relayRefuses
}
