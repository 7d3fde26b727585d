package lockstate

import (
	"time"

	"github.com/foci-store/foci"
)

// The bounds of a session's TTL.
const (
	MinTTL = time.Second
	MaxTTL = time.Hour
)

// CheckTTL fails with Invalid unless ttl is between MinTTL and MaxTTL.
func CheckTTL(ttl time.Duration) error {
	if ttl < MinTTL || ttl > MaxTTL {
		return foci.Errorf(foci.Invalid, "TTL %v: want %v to %v", ttl, MinTTL, MaxTTL)
	}
	return nil
}

// Lease is the owner's view of a session. Times are on the owner's monotonic clock.
type Lease struct {
	TTL       time.Duration
	renewedAt time.Duration // renewedAt is the send time of the last successful renewal.
}

// Begin returns the lease of a new session. The sentAt argument is when the request that stored the
// session was sent.
func Begin(ttl, sentAt time.Duration) Lease { return Lease{TTL: ttl, renewedAt: sentAt} }

// Renewed records that a renewal succeeded. The argument is the time at which the renewal was sent.
func (l *Lease) Renewed(sent time.Duration) { l.renewedAt = max(l.renewedAt, sent) }

// End returns when the owner must stop using its locks: 0.8 TTL after it sent its last
// successful renewal. Other clients wait a full TTL from when they first saw that renewal.
func (l *Lease) End() time.Duration { return l.renewedAt + l.TTL*4/5 }

// Due returns when to send the next renewal.
func (l *Lease) Due() time.Duration { return l.renewedAt + l.TTL/4 }

// Lookout tracks the renewals of other clients' sessions. Times are on the local monotonic clock.
type Lookout struct {
	sessions map[string]seen
}

type seen struct {
	renewal foci.Version
	since   time.Duration // since is when this renewal was first seen.
}

// Saw records a session's newest renewal, which the caller has just read. The before and after
// arguments are the times at which that read began and ended. Saw reports whether the session has
// ended, which means that it was not renewed for ttl. A zero renewal means that the session was
// deleted.
func (o *Lookout) Saw(session string, renewal foci.Version, ttl, readStart, readEnd time.Duration) (ended bool) {
	s, known := o.sessions[session]
	switch {
	case renewal.IsZero():
		return true
	case known && s.renewal == renewal:
		return readStart-s.since >= ttl
	}
	if o.sessions == nil {
		o.sessions = map[string]seen{}
	}
	o.sessions[session] = seen{renewal, readEnd}
	return false
}

// Keep forgets all sessions except those of the given entries.
func (o *Lookout) Keep(entries []Entry) {
	kept := map[string]seen{}
	for i := range entries {
		if s, ok := o.sessions[entries[i].Session]; ok {
			kept[entries[i].Session] = s
		}
	}
	o.sessions = kept
}
