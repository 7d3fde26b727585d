package txn

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
)

// Attempt is one entry of a [History].
type Attempt struct {
	Number uint32
	At     time.Duration // time since the request was submitted
	Peer   foci.NodeID
	Relay  foci.NodeID
	Table  foci.Table // route table used, if Sent
	Sent   bool       // a channel accepted the attempt
	Ask    bool       // the attempt was a Have request
	Copy   bool       // the attempt was a copy request, and Relay is its forwarder
	Open   bool       // no result has arrived
	Result foci.Kind  // the result, unless Open
}

// History lists the attempts of a failed request, and is the cause in the request's error. If
// there were many attempts, only the first and last few are kept. Last is the last error from
// the replica or the router, or nil.
type History struct {
	Attempts []Attempt
	Omitted  int // number of attempts dropped from the middle
	Last     error
}

// Error returns the number of attempts as text. [History.Detail] lists them.
func (h *History) Error() string {
	switch n := len(h.Attempts) + h.Omitted; n {
	case 0:
		return "never sent"
	case 1:
		return "1 attempt"
	default:
		return strconv.Itoa(n) + " attempts"
	}
}

// Detail lists the attempts: see [foci.Replica].
func (h *History) Detail() string {
	var b strings.Builder
	for i, a := range h.Attempts {
		if i > 0 {
			b.WriteString("; ")
		}
		if i == firstKept && h.Omitted > 0 {
			fmt.Fprintf(&b, "%d more; ", h.Omitted)
		}
		b.WriteString(a.String())
	}
	return b.String()
}

// Unwrap returns Last.
func (h *History) Unwrap() error { return h.Last }

// String formats the attempt's time, peer, route table and result.
func (a Attempt) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "attempt %d after %v to %s", a.Number, a.At.Round(time.Millisecond), a.Peer.Short())
	if a.Copy {
		b.WriteString(" by forwarder " + a.Relay.Short())
	} else if !a.Relay.IsZero() {
		b.WriteString(" by relay " + a.Relay.Short())
	}
	if a.Sent {
		fmt.Fprintf(&b, " by table %d", a.Table)
	}
	if a.Ask {
		b.WriteString(" (have)")
	}
	switch {
	case a.Open && a.Sent:
		b.WriteString(": no answer")
	case a.Open:
		b.WriteString(": not sent")
	default:
		b.WriteString(": " + a.Result.String())
	}
	return b.String()
}

const (
	firstKept = 3
	lastKept  = 13
)

// attemptLog keeps the first few and the last few attempts of a request in 196 bytes.
type attemptLog struct {
	entries [firstKept + lastKept]attemptEntry
	n       uint32 // total number of attempts
}

type attemptEntry struct {
	at          uint32 // milliseconds after submission, saturating
	peer, relay uint16
	table       uint16
	result      foci.Kind
	flags       attemptFlags
}

type attemptFlags uint8

const (
	wasSent attemptFlags = 1 << iota
	wasAsk
	wasCopy
	answered
)

// entry returns the entry for attempt n, or nil if that entry has been dropped.
func (l *attemptLog) entry(n uint32) *attemptEntry {
	switch {
	case n == 0 || n > l.n || n > firstKept && l.n-n >= lastKept:
		return nil
	case n <= firstKept:
		return &l.entries[n-1]
	}
	return &l.entries[firstKept+(n-1-firstKept)%lastKept]
}

func (l *attemptLog) begin(after time.Duration, peer, relay uint16, ask bool) {
	l.n++
	e := l.entry(l.n)
	*e = attemptEntry{at: uint32(min(after/time.Millisecond, 1<<32-1)), peer: peer, relay: relay}
	if ask {
		e.flags = wasAsk
	}
}

// end records the result of an attempt. Later results for the same attempt are ignored.
func (l *attemptLog) end(n uint32, result foci.Kind) {
	if e := l.entry(n); e != nil && e.flags&answered == 0 {
		e.result = result
		e.flags |= answered
	}
}

// history builds a History from an attempt log.
func (m *Machine) history(l *attemptLog, last error) *History {
	h := &History{Last: last, Omitted: max(0, int(l.n)-firstKept-lastKept)}
	for n := uint32(1); n <= l.n; n++ {
		e := l.entry(n)
		if e == nil {
			n = l.n - lastKept // skip the omitted attempts
			continue
		}
		h.Attempts = append(h.Attempts, Attempt{
			Number: n, At: time.Duration(e.at) * time.Millisecond, Peer: m.peers[e.peer].id, Relay: m.peers[e.relay].id,
			Table: foci.Table(e.table), Sent: e.flags&wasSent != 0, Ask: e.flags&wasAsk != 0, Copy: e.flags&wasCopy != 0,
			Open: e.flags&answered == 0, Result: e.result,
		})
	}
	return h
}
