package alerting

import "slices"

// State records what has been reported. Its JSON form is stored. The methods never modify a slice in place, so a copy of
// a State is independent of the original.
type State struct {
	// Open lists the findings that have been reported and have not ended.
	Open []Open `json:"open,omitempty"`
	// Outbox lists the undelivered messages, oldest first.
	Outbox []Message `json:"outbox,omitempty"`
	// Acted is the epoch of the last healing action that has been reported.
	Acted uint64 `json:"acted,omitempty"`
}

// Finding is a problem of the cluster.
type Finding struct {
	// Key identifies the problem while its text changes.
	Key string `json:"key,omitempty"`
	// Scope names the facts that the finding comes from.
	Scope string `json:"scope,omitempty"`
	// Code is empty in a finding that release 0.8.0 or earlier has stored.
	Code     string `json:"code,omitempty"`
	Severity string `json:"severity,omitempty"`
	Kind     string `json:"kind,omitempty"`
	Thing    string `json:"thing,omitempty"`
	Why      string `json:"why,omitempty"`
	Remedy   string `json:"remedy,omitempty"`
	// Step is the recommended part of Remedy.
	Step string `json:"step,omitempty"`
}

// Open is a finding that has been reported.
type Open struct {
	Finding
	// Message distinguishes this occurrence of the finding from other occurrences.
	Message string `json:"message"`
}

func (o Open) identity() string { return o.Message + " " + o.Key }

// EventType says what has happened.
type EventType string

// The types of events. The names are stored and sent.
const (
	Appeared EventType = "appeared"
	Ended    EventType = "ended"
	Healing  EventType = "healing" // Why describes the action.
	Dropped  EventType = "dropped" // The outbox overflowed, and the Count field says how many events were dropped.
	Test     EventType = "test"
)

// Event is one item of a message.
type Event struct {
	Type EventType `json:"type"`
	Finding
	Epoch uint64 `json:"epoch,omitempty"`
	Count int    `json:"count,omitempty"`
}

// Message reports the events of one check.
type Message struct {
	// ID stays the same in every attempt to deliver the message.
	ID string `json:"id"`
	// Time is when Node made the check, in nanoseconds since 1970.
	Time int64  `json:"time"`
	Node string `json:"node,omitempty"`
	// Health and Reason describe the whole cluster at that time.
	Health string  `json:"health,omitempty"`
	Reason string  `json:"reason,omitempty"`
	Events []Event `json:"events"`
}

func (m Message) identity() string { return m.ID }

// find returns the index of an open finding, or -1.
func (s *State) find(key string) int {
	return slices.IndexFunc(s.Open, func(o Open) bool { return o.Key == key })
}

// Has reports whether a message waits in the outbox.
func (s *State) Has(id string) bool {
	return slices.ContainsFunc(s.Outbox, func(m Message) bool { return m.ID == id })
}

// Remove removes a message from the outbox.
func (s *State) Remove(id string) {
	s.Outbox = slices.DeleteFunc(slices.Clone(s.Outbox), func(m Message) bool { return m.ID == id })
}

// enqueue adds messages to the outbox. If the outbox overflows, the oldest messages are dropped, and the newest message
// reports the number of dropped events.
func (s *State) enqueue(messages []Message) {
	if len(messages) == 0 {
		return
	}
	outbox := slices.Concat(s.Outbox, messages)
	waiting, dropped := 0, 0
	for _, m := range outbox {
		waiting += m.size()
	}
	for ; waiting > MaxEvents; outbox = outbox[1:] {
		waiting -= outbox[0].size()
		for _, e := range outbox[0].Events {
			dropped += max(1, e.Count)
		}
	}
	if newest := &outbox[len(outbox)-1]; dropped > 0 {
		newest.Events = append(newest.Events, Event{Type: Dropped, Count: dropped})
	}
	s.Outbox = outbox
}

// size counts the events of a message, except for a report of dropped events.
func (m Message) size() (n int) {
	for _, e := range m.Events {
		if e.Type != Dropped {
			n++
		}
	}
	return n
}
