// Package alerting decides which messages report a cluster's findings and healing actions.
//
// The [Machine] counts checks instead of measuring time, so no clock affects a decision. Its caller does the following
// at regular intervals:
//
//  1. Read the shared [State] if possible, and pass it to [Machine.Merge].
//  2. Examine the cluster, and pass the result to [Machine.Observe].
//  3. Store Machine.State if possible, and then call [Machine.Stored].
//  4. Send the messages in the outbox, and call [Machine.Delivered] for each acknowledged message.
//  5. Repeat step 3.
//
// The machine keeps these invariants:
//
//  1. A message leaves the outbox only when it is delivered, or when a later message reports it as dropped.
//  2. A finding ends only after checks that were able to detect the problem have not found it.
//  3. Steps 1 and 3 may fail for any length of time, on several nodes at once. The later merge then repeats some
//     messages, and loses none.
//
// The package has no goroutines or locks.
package alerting

import (
	"maps"
	"slices"
	"strconv"
)

// The thresholds count checks.
const (
	// A finding gains seenScore points in each check that observes it, and loses one point in each check that does not.
	// The finding is reported when its score reaches reportScore. That takes three checks in a row, or longer for an
	// intermittent finding, which must be present in more than a third of the checks.
	seenScore, reportScore = 2, 6
	// endChecks is the number of consecutive checks without a finding after which the finding counts as ended. The
	// number doubles whenever the finding returns within flapChecks of its end, at most maxFlaps times.
	endChecks  = 4
	flapChecks = 240
	maxFlaps   = 4
)

// Limits of the outbox.
const (
	MaxEvents = 1000 // MaxEvents limits the events that wait for delivery.
	MaxBatch  = 20   // MaxBatch limits the findings and actions of one message.
)

// Check is the result of examining the cluster once.
type Check struct {
	// Header describes the messages that the check causes. Its ID must be unique, and its events are ignored.
	Header   Message
	Findings []Finding
	// Blind reports whether the check may have missed findings in the given scope.
	Blind func(scope string) bool
	// Fits reports whether a message is small enough to send. If Fits is nil, only [MaxBatch] limits a message.
	Fits func(*Message) bool
	// Actions lists the recent healing actions, oldest first.
	Actions []Action
}

// Action is a change that healing has made. Epoch orders the actions.
type Action struct {
	Epoch uint64
	What  string
}

// Machine turns checks into messages. The zero value has reported nothing.
type Machine struct {
	State State
	// Base is the shared state that the machine has last seen. State is Base plus this machine's changes.
	Base State

	trends map[string]*trend // trends has an entry for each key that was seen or open recently.
}

// trend is the recent history of one finding.
type trend struct {
	scope  string
	score  int // score decides when a finding that is not open is reported.
	absent int // absent counts the checks in a row that lacked the finding.
	flaps  int // flaps counts the times that the finding has ended.
}

// Observe counts a check, and adds the resulting messages to the outbox.
func (m *Machine) Observe(c Check) {
	seen := map[string]bool{}
	var events []Event
	for _, f := range c.Findings {
		if !seen[f.Key] && m.present(f) {
			m.State.Open = append(slices.Clip(m.State.Open), Open{Finding: f, Message: c.Header.ID})
			events = append(events, Event{Type: Appeared, Finding: f})
		}
		seen[f.Key] = true
	}
	for _, a := range c.Actions {
		if a.Epoch > m.State.Acted {
			m.State.Acted = a.Epoch
			events = append(events, Event{Type: Healing, Finding: Finding{Why: a.What}, Epoch: a.Epoch})
		}
	}
	for _, o := range m.State.Open { // Another node may have opened the finding.
		m.trendOf(o.Finding)
	}
	for _, key := range slices.Sorted(maps.Keys(m.trends)) {
		if !seen[key] && !c.Blind(m.trends[key].scope) {
			events = append(events, m.absent(key)...)
		}
	}
	m.State.enqueue(c.messages(events))
}

// messages divides events among messages. Each message has at least one event.
func (c *Check) messages(events []Event) (all []Message) {
	for len(events) > 0 {
		m := c.Header
		m.ID += "-" + strconv.Itoa(len(all))
		n := min(len(events), MaxBatch)
		for m.Events = events[:n:n]; n > 1 && c.Fits != nil && !c.Fits(&m); m.Events = events[:n:n] {
			n--
		}
		all, events = append(all, m), events[n:]
	}
	return all
}

func (m *Machine) trendOf(f Finding) *trend {
	if m.trends == nil {
		m.trends = map[string]*trend{}
	}
	if m.trends[f.Key] == nil {
		m.trends[f.Key] = &trend{scope: f.Scope}
	}
	return m.trends[f.Key]
}

// present counts a check that has the finding, and reports whether the finding must be opened.
func (m *Machine) present(f Finding) bool {
	t := m.trendOf(f)
	t.scope, t.absent, t.score = f.Scope, 0, t.score+seenScore
	isOpen := m.State.find(f.Key) >= 0
	if !isOpen && t.score < reportScore {
		return false
	}
	t.score = 0
	return !isOpen
}

// absent counts a check that lacks a finding, and returns the event if the finding has ended.
func (m *Machine) absent(key string) []Event {
	t, i := m.trends[key], m.State.find(key)
	t.absent, t.score = t.absent+1, max(0, t.score-1)
	switch {
	case i < 0 && t.score == 0 && (t.flaps == 0 || t.absent >= flapChecks):
		delete(m.trends, key)
	case i >= 0 && t.absent >= endChecks<<min(t.flaps, maxFlaps):
		ended := Event{Type: Ended, Finding: m.State.Open[i].Finding}
		m.State.Open = slices.Concat(m.State.Open[:i], m.State.Open[i+1:])
		t.absent, t.flaps = 0, t.flaps+1
		return []Event{ended}
	}
	return nil
}

// Unsettled reports whether a finding of the scope is about to be reported, or is about to end. While the result is true,
// the caller should examine the scope in every check, even if it usually does so only rarely.
func (m *Machine) Unsettled(scope string) bool {
	for key, t := range m.trends {
		if t.scope == scope && (t.score > 0 || t.absent > 0 && m.State.find(key) >= 0) {
			return true
		}
	}
	return false
}

// Delivered removes a message from the outbox.
func (m *Machine) Delivered(id string) { m.State.Remove(id) }

// Merge applies the changes that other nodes have made to the shared state, and keeps the changes of this machine.
func (m *Machine) Merge(shared State) {
	merged := State{Acted: max(m.State.Acted, shared.Acted)}
	merged.Outbox = merge(m.Base.Outbox, m.State.Outbox, shared.Outbox, Message.identity)
	for _, o := range merge(m.Base.Open, m.State.Open, shared.Open, Open.identity) {
		if merged.find(o.Key) < 0 { // Two nodes may have reported the same finding.
			merged.Open = append(merged.Open, o)
		}
	}
	m.State, m.Base = merged, shared
}

// merge applies this machine's changes, which are in the own argument, to the shared items. It drops the items that
// were removed from own, and appends the items that were added to own.
func merge[T any](base, own, shared []T, identity func(T) string) (merged []T) {
	setOf := func(items []T) map[string]bool {
		set := make(map[string]bool, len(items))
		for _, item := range items {
			set[identity(item)] = true
		}
		return set
	}
	inBase, inOwn, inShared := setOf(base), setOf(own), setOf(shared)
	for _, item := range shared {
		if id := identity(item); inOwn[id] || !inBase[id] {
			merged = append(merged, item)
		}
	}
	for _, item := range own {
		if id := identity(item); !inBase[id] && !inShared[id] {
			merged = append(merged, item)
		}
	}
	return merged
}

// Unstored reports whether State differs from the shared state that the machine has last seen.
func (m *Machine) Unstored() bool {
	a, b := &m.State, &m.Base
	return a.Acted != b.Acted ||
		!slices.EqualFunc(a.Open, b.Open, func(x, y Open) bool { return x.identity() == y.identity() }) ||
		!slices.EqualFunc(a.Outbox, b.Outbox, func(x, y Message) bool { return x.ID == y.ID })
}

// Stored records that State has become the shared state.
func (m *Machine) Stored() { m.Base = m.State }
