// Package event records a process's recent state changes in a bounded ring, for
// the command foci events. It also filters log lines by subsystem.
//
// A log line is an event if its logger comes from [Of] with one of the event
// parts and its level is info or above. The package starts no goroutines.
// No other lock is taken while Ring.mu is held.
package event

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/protocol/report"
)

// Part is the subsystem that a log line belongs to.
type Part string

// The parts whose log lines are events.
const (
	Peer        Part = "peer"        // another node is unreachable, or reachable again
	Disk        Part = "disk"        // a backend and its directory
	Layout      Part = "layout"      // changes of data ownership
	Role        Part = "role"        // the node starts, stops, or enters or leaves the quorum
	Certificate Part = "certificate" // changes of keys, certificates and the deny list
)

// The parts that have their own log level but produce no events.
const (
	Mesh   Part = "mesh"   // connections
	Keeper Part = "keeper" // agreement on the layout
	Repair Part = "repair" // comparing replicas
	S3     Part = "s3"     // S3 clients
)

// events lists the parts whose log lines [Ring] records.
var events = []Part{Peer, Disk, Layout, Role, Certificate}

const partKey = "part"

// Of returns a logger that labels its lines with the part p.
func Of(log *slog.Logger, p Part) *slog.Logger { return log.With(partKey, string(p)) }

// These limits keep a ring below 1.5 MB, no matter how much logging its peers provoke.
const (
	maxEvents = 512
	maxText   = 300 // maximum bytes of each text
	maxAbout  = 8
)

// Ring holds the most recent events of a process. Its zero value is empty and ready for use.
type Ring struct {
	mu   sync.Mutex
	last []report.Event // guarded by mu; oldest first
}

// Since returns the events that occurred after t, oldest first.
func (r *Ring) Since(t time.Time) []report.Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := []report.Event{}
	for _, e := range r.last {
		if e.At.After(t) {
			all = append(all, e)
		}
	}
	return all
}

func (r *Ring) add(e report.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e.At = e.At.Round(0).UTC()
	if n := len(r.last); n > 0 && !e.At.After(r.last[n-1].At) { // the clock was set back, or is coarse
		e.At = r.last[n-1].At.Add(1)
	}
	if len(r.last) == maxEvents {
		r.last = append(r.last[:0], r.last[1:]...)
	}
	r.last = append(r.last, e)
}

// Keep returns a handler that records events in r. The handler also forwards a line to next if
// the filter f allows that line. A nil filter allows all lines.
func (r *Ring) Keep(next slog.Handler, f *Filter) slog.Handler {
	return &recorder{next: next, ring: r, filter: f}
}

// recorder is the handler that Keep returns. It is immutable.
type recorder struct {
	next   slog.Handler
	ring   *Ring
	filter *Filter
	part   Part        // empty if the logger has no part
	events bool        // whether the logger's lines are recorded as events
	attrs  []slog.Attr // attributes that were added to the logger
}

// Enabled implements slog.Handler.
func (k *recorder) Enabled(ctx context.Context, l slog.Level) bool {
	return k.events && l >= slog.LevelInfo || k.filter.passes(k.part, l) && k.next.Enabled(ctx, l)
}

// Handle implements slog.Handler.
func (k *recorder) Handle(ctx context.Context, rec slog.Record) error {
	if k.events && rec.Level >= slog.LevelInfo {
		e := report.Event{At: rec.Time, Part: string(k.part), Level: rec.Level.String(), What: short(rec.Message), About: map[string]string{}}
		addAttr := func(a slog.Attr) bool {
			if len(e.About) < maxAbout {
				e.About[a.Key] = short(a.Value.String())
			}
			return true
		}
		for _, a := range k.attrs {
			addAttr(a)
		}
		rec.Attrs(addAttr)
		k.ring.add(e)
	}
	if !k.filter.passes(k.part, rec.Level) || !k.next.Enabled(ctx, rec.Level) {
		return nil
	}
	return k.next.Handle(ctx, rec)
}

// WithAttrs implements slog.Handler.
func (k *recorder) WithAttrs(attrs []slog.Attr) slog.Handler {
	with := *k
	with.next = k.next.WithAttrs(attrs)
	with.attrs = append([]slog.Attr{}, k.attrs...)
	for _, a := range attrs {
		if a.Key == partKey {
			with.part = Part(a.Value.String())
			with.events = slices.Contains(events, with.part)
		} else {
			with.attrs = append(with.attrs, a)
		}
	}
	return &with
}

// WithGroup implements slog.Handler.
func (k *recorder) WithGroup(name string) slog.Handler {
	with := *k
	with.next = k.next.WithGroup(name)
	return &with
}

// short truncates s to maxText bytes.
func short(s string) string {
	if len(s) > maxText {
		return strings.ToValidUTF8(s[:maxText], "") + "…"
	}
	return s
}
