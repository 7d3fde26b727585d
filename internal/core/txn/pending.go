package txn

import (
	"time"

	"github.com/foci-store/foci"
)

// state is the state of a pending request.
type state uint8

const (
	parked     state = iota // has no path; waits for its peer, for new routes or for its deadline
	inFlight                // transmitted, no response yet
	asking                  // Have was sent, no response yet
	storing                 // the Have response said that the replica is still storing the record
	backingOff              // will be resent when its timer fires
	queued                  // waits for its turn in a send window
	following               // a copy request that waits until its lead is sent
)

var stateNames = [...]string{"parked", "in flight", "asking", "storing", "backoff", "queued", "queued"}

// pending is the state of an unfinished request. There can be many, so the struct stays below
// 512 bytes and refers to peers by index.
type pending struct {
	id               ReplicaRequestID
	seq              uint64 // order of submission
	ref              any
	upload           *upload // upload is set while the request is a lead or a copy request. See forward.go.
	target           Target
	submitted        time.Duration
	deadline         time.Duration
	stall            time.Duration
	maxOutage        time.Duration
	due              time.Duration // when its timer fires
	moved            time.Duration // time of the last progress; see Machine.LastProgress
	size             int64
	channel          Channel  // the channel of the last attempt that was sent
	prev, next       *pending // links in the request list of peers[first]
	sent             uint64   // bit n-1 is set if attempt n was sent with the full request
	notApplied       uint64   // bit n-1 is set if attempt n certainly changed nothing
	attempt          uint32
	heapAt           int32
	resendsLeft      int16  // resends remaining
	peer             uint16 // index of the node that serves the target
	first            uint16 // index of the first hop: peer, or the relay
	bodyAt           uint16 // index of the peer to which the full request was last sent
	trailsAt         uint16 // index of the peer whose trailing bytes include this request, or noPeer
	class            foci.Class
	state            state
	window           windowState
	cause            foci.Kind // the most recent reason why the request could not complete
	backoffs         uint8
	losses           uint8 // immediate resends after a lost channel or path, since the last stall
	grown            uint8 // how often its stall time has doubled
	refunds          uint8 // resends that were not counted because the replica was still storing the record
	setbacks         uint8 // number of failed attempts; see maxSetbacks
	shrinks          uint8 // shrinks is the value of window.shrinks when the request was last sent.
	advanced         bool  // bytes of the current attempt have been transferred
	mutation         bool
	reread           bool // its payload is not in memory
	canAsk           bool
	delegated        bool
	asked            bool // the latest attempt was a Have request
	untrackedAttempt bool // an attempt beyond the range of the sent and notApplied bitmaps may have been applied
	log              attemptLog
}

// bit returns an attempt's bit in the sent and notApplied bitmaps, or 0 if the attempt has no bit.
func bit(attempt uint32) uint64 {
	if attempt < 1 || attempt > 64 {
		return 0
	}
	return 1 << (attempt - 1)
}

// mayApply reports whether some attempt may have changed, or may still change,
// the replica.
func (p *pending) mayApply() bool {
	return p.mutation && (p.untrackedAttempt || p.sent&^p.notApplied != 0)
}

// stallTimeout returns the current response timeout: the stall time, doubled after each stall. A
// busy peer thus gets more time instead of more copies of the same work.
func (p *pending) stallTimeout() time.Duration { return p.stall << p.grown }

// held returns the payload bytes that the request holds in memory.
func (p *pending) held() int64 {
	if p.reread {
		return 0
	}
	return p.size
}

// waiting reports whether a response to the last attempt is awaited.
func (p *pending) waiting() bool { return p.state == inFlight || p.state == asking }

// lacksPath reports whether the request waits for a path, not for its timer.
func (p *pending) lacksPath() bool {
	return p.state == parked || p.state == backingOff && p.cause != foci.Busy
}
