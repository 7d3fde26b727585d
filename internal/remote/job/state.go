package job

import (
	"bytes"
	"context"
	"encoding/json"
	"reflect"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// The key prefixes of a job's records. The job's ID follows the prefix.
const (
	StatePrefix = "state/"
	RetryPrefix = "retry/"
	LockPrefix  = "lock/"
	// AlertsPrefix is the prefix of the reported findings and the undelivered messages of alerts.
	AlertsPrefix = "alerts/"
)

// State is a job's saved progress. Only the node that holds the job's lock writes it.
type State struct {
	// Start is the Start.Number of the definition to which the state belongs. It is 0 if the job has never run.
	Start int `json:"start"`
	// Node is the node that ran the job last. Stopped reports that the node has stopped the job.
	Node    string    `json:"node"`
	Stopped bool      `json:"stopped,omitempty"`
	Saved   time.Time `json:"saved"`
	// InMemory reports that the node may hold a later state in memory, which differs only in its times and its cursor.
	InMemory bool `json:"in_memory,omitempty"`
	// Settled reports that the node stopped with no request to the destination in flight.
	Settled bool `json:"settled,omitempty"`

	// Cursor resumes the feed. Every earlier change has been delivered or has a retry record. CursorTime is the feed's
	// Through time at that position.
	Cursor     client.ChangeCursor `json:"cursor,omitempty"`
	CursorTime time.Time           `json:"cursor_time"`
	// Through is a time such that every change acknowledged before it has arrived at the destination.
	Through time.Time `json:"through"`
	// Comparison is nil unless a mirror has an unfinished comparison.
	Comparison *Comparison `json:"comparison,omitempty"`
	// CompareSeen is the latest Job.CompareAsked that the runner has acted on.
	CompareSeen time.Time `json:"compare_seen,omitzero"`
	// Rechecking reports that a mirror has yet to check the keys that changed around a takeover.
	Rechecking bool `json:"rechecking,omitempty"`
	// Target identifies the address of the destination to which the job has delivered.
	Target string `json:"target,omitempty"`
	// Memo belongs to the job's worker.
	Memo json.RawMessage `json:"memo,omitempty"`
	// Downtimes lists the periods between the runs of a mirror.
	Downtimes []Downtime `json:"downtimes,omitempty"`
	// Attempts is set only in a job with costly rounds.
	Attempts Attempts `json:"attempts,omitzero"`

	Counts
	// FailingSince is the time of the first failure of the oldest failing key.
	FailingSince time.Time `json:"failing_since,omitzero"`
	// Problem says why the job as a whole cannot proceed, or is empty.
	Problem      string    `json:"problem,omitempty"`
	ProblemSince time.Time `json:"problem_since,omitzero"`
	// Progressed is when the job last delivered something or reported progress. Activity is the last report.
	Progressed time.Time `json:"progressed,omitzero"`
	Activity   string    `json:"activity,omitempty"`
}

// Attempts describes the rounds that a job has begun since its last successful round. The runner saves it before each
// round, so a round that crashes its node counts too. Otherwise such a round would crash one node after another.
type Attempts struct {
	Count int `json:"count"`
	// Failed reports that the last attempt has ended. At is when that attempt ended, or else when it began.
	Failed bool      `json:"failed,omitempty"`
	At     time.Time `json:"at"`
	// Asked is the latest Job.CompareAsked that the last attempt has seen.
	Asked time.Time `json:"asked,omitzero"`
	// Error says why the last finished attempt has failed.
	Error string `json:"error,omitempty"`
}

// Counts are a job's figures. The totals omit the last seconds before a node failed.
type Counts struct {
	Pending   int    `json:"pending"`   // Pending counts the keys that the runner has read and not yet delivered.
	Failing   int    `json:"failing"`   // Failing counts the keys that the destination has refused.
	Delivered uint64 `json:"delivered"` // Delivered is the total of successful deliveries.
	Errors    uint64 `json:"errors"`    // Errors is the total of failed attempts.
	Gaps      uint64 `json:"gaps"`      // Gaps is the total of gaps in the change feed.
}

// Comparison is an unfinished comparison of a whole bucket with its destination.
type Comparison struct {
	// Since is the time of the oldest change that the comparison may have to deliver.
	Since  time.Time `json:"since"`
	Reason string    `json:"reason"`
	// Position is where the worker resumes. Checked counts the keys that the worker has submitted before Position.
	Position string `json:"position,omitempty"`
	Checked  uint64 `json:"checked"`
	// Next is a comparison that must follow, because its reason arose after this comparison had begun.
	Next *Comparison `json:"next,omitempty"`
}

// Failure is a retry record: a key that the destination has refused, with its undelivered changes.
type Failure struct {
	// Key is empty for a gap event.
	Key      string    `json:"key"`
	Reason   string    `json:"reason"`
	Attempts int       `json:"attempts"`
	Failed   time.Time `json:"failed"` // Failed is the time of the first failure.
	Since    time.Time `json:"since"`  // Since is a time before the oldest undelivered change.
	// Full reports that a mirror must compare the whole key.
	Full    bool     `json:"full,omitempty"`
	Changes []Change `json:"changes,omitempty"`
}

// Change is the stored form of a [client.Change] without its key, or of a gap.
type Change struct {
	Kind      client.ChangeKind `json:"k,omitempty"`
	Time      int64             `json:"t"`
	Nonce     uint64            `json:"n,omitempty"`
	VersionID client.VersionID  `json:"v,omitempty"`
	Null      bool              `json:"null,omitempty"`
	AndOlder  bool              `json:"older,omitempty"`
	Size      int64             `json:"s,omitempty"`
	// GapEnd is set for a gap, which covers the times from Time to GapEnd, in nanoseconds since 1970.
	GapEnd int64 `json:"gap_end,omitempty"`
}

// ChangeOf returns the stored form of a change.
func ChangeOf(c client.Change) Change {
	return Change{Kind: c.Kind, Time: c.Version.Time, Nonce: c.Version.Nonce, VersionID: c.VersionID, Null: c.Null, AndOlder: c.AndOlder, Size: c.Size}
}

// Of returns the change as the feed reported it for the given key.
func (c Change) Of(key string) client.Change {
	return client.Change{
		Key: key, Kind: c.Kind, Version: foci.Version{Time: c.Time, Nonce: c.Nonce},
		VersionID: c.VersionID, Null: c.Null, AndOlder: c.AndOlder, Size: c.Size,
	}
}

func record(prefix, id string) foci.Name { return foci.Name{Bucket: Bucket, Key: prefix + id} }

// parse decodes a record. A missing record leaves the result zero.
func parse[T any](n foci.Name, text []byte) (v T, err error) {
	if len(text) > 0 {
		if err := json.Unmarshal(text, &v); err != nil {
			return *new(T), damaged(n, err)
		}
	}
	return v, nil
}

func load[T any](ctx context.Context, s Store, n foci.Name) (T, error) {
	text, err := s.read(ctx, n)
	if err != nil {
		return *new(T), err
	}
	return parse[T](n, text)
}

func (s Store) save(ctx context.Context, n foci.Name, fence client.Fence, v any) error {
	text, err := json.Marshal(v)
	if err == nil {
		_, err = s.Session.Put(ctx, n, bytes.NewReader(text), int64(len(text)), client.PutOptions{Fence: fence})
	}
	return err
}

// State returns the latest state of the job with the given ID. The state is zero if the job has never run.
func (s Store) State(ctx context.Context, id string) (State, error) {
	state, err := load[State](ctx, s, record(StatePrefix, id))
	if err != nil {
		return state, err
	}
	return s.latest(ctx, id, state)
}

// latest returns the state in the memory of the job's node if that state is newer than the saved state.
func (s Store) latest(ctx context.Context, id string, saved State) (State, error) {
	if !saved.InMemory {
		return saved, nil
	}
	p := peer.Of(s.Session.Client())
	l := p.Layout()
	n := l.NodeNamed(saved.Node)
	if n == nil {
		return saved, nil
	}
	var kept State
	err := p.Ask(ctx, n.ID, wire.AskJobState+id, &kept)
	switch {
	case err == nil && kept.Saved.After(saved.Saved):
		return kept, nil
	case !l.HasOneNode(): // With several nodes, a job saves every state, so an old state means that the job's node is down.
		return saved, nil
	}
	// Return the error, because the old saved state alone would make a running job look stopped.
	return saved, err
}

// DiffersOnlyInTime reports whether a job has done nothing between two of its states.
func (s State) DiffersOnlyInTime(later State) bool {
	s.Saved, s.Through, s.Progressed = later.Saved, later.Through, later.Progressed
	s.Cursor, s.CursorTime = later.Cursor, later.CursorTime
	return reflect.DeepEqual(s, later)
}

// ClaimState returns a job's state, and fences off the earlier holders of the lock, so that they can no longer change
// the state. A damaged state counts as zero, so that the job starts again from its definition.
func (s Store) ClaimState(ctx context.Context, id string, fence client.Fence) (state State, err error) {
	n := record(StatePrefix, id)
	_, err = s.Session.Update(ctx, n, client.UpdateOptions{Fence: fence}, func(old []byte, _ *client.Info) ([]byte, error) {
		state, _ = parse[State](n, old)
		return old, nil
	})
	return state, err
}

// SaveState saves a job's state. It fails with PreconditionFailed if a later holder of the lock has written.
func (s Store) SaveState(ctx context.Context, id string, fence client.Fence, state *State) error {
	return s.save(ctx, record(StatePrefix, id), fence, state)
}

// Failures returns the retry records of the job with the given ID, oldest first.
func (s Store) Failures(ctx context.Context, id string) ([]Failure, error) {
	return load[[]Failure](ctx, s, record(RetryPrefix, id))
}

// SaveFailures replaces a job's retry records. It fails as [Store.SaveState] does.
func (s Store) SaveFailures(ctx context.Context, id string, fence client.Fence, all []Failure) error {
	return s.save(ctx, record(RetryPrefix, id), fence, all)
}
