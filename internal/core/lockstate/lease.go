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

// CheckTTL fails with Invalid unless a session may have the TTL.
func CheckTTL(ttl time.Duration) error {
	if ttl < MinTTL || ttl > MaxTTL {
		return foci.Errorf(foci.Invalid, "a TTL of %v: it must be from %v to %v", ttl, MinTTL, MaxTTL)
	}
	return nil
}

// Lease is a session as its owner knows it. Times are of the owner's monotonic clock.
type Lease struct {
	TTL  time.Duration
	good time.Duration // when the last renewal that succeeded was sent
}

// Begin is the lease of a session that was stored by a request sent at a time.
func Begin(ttl, sent time.Duration) Lease { return Lease{TTL: ttl, good: sent} }

// Renewed notes that a renewal sent at a time has succeeded.
func (l *Lease) Renewed(sent time.Duration) { l.good = max(l.good, sent) }

// End is when the owner must stop: at 0.8 TTL after it sent its last good renewal. Others take
// over after a whole TTL at the earliest, and they count from when they saw that renewal.
func (l *Lease) End() time.Duration { return l.good + l.TTL*4/5 }

// Due is when the next renewal is to be sent.
func (l *Lease) Due() time.Duration { return l.good + l.TTL/4 }

// Lookout is what one process has seen of the sessions of others. Times are of its monotonic clock.
type Lookout struct {
	sessions map[string]seen
}

type seen struct {
	renewal foci.Version
	since   time.Duration // when this renewal was seen first
}

// Saw notes the newest renewal of a session, which was read between two times. It reports whether the
// session has ended: it was not renewed for its TTL. A zero version says that the session is gone.
func (o *Lookout) Saw(session string, renewal foci.Version, ttl, before, after time.Duration) (ended bool) {
	s, known := o.sessions[session]
	switch {
	case renewal.IsZero():
		return true
	case known && s.renewal == renewal:
		return before-s.since >= ttl
	}
	if o.sessions == nil {
		o.sessions = map[string]seen{}
	}
	o.sessions[session] = seen{renewal, after}
	return false
}

// Keep forgets all sessions but some.
func (o *Lookout) Keep(those []Entry) {
	kept := map[string]seen{}
	for i := range those {
		if s, ok := o.sessions[those[i].Session]; ok {
			kept[those[i].Session] = s
		}
	}
	o.sessions = kept
}
