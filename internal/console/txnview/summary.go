package txnview

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

const (
	maxFlows  = 100 // flows that a summary lists
	maxRecent = 12  // finished flows that a summary remembers
)

// Process is the report of a node, a node client or the console.
type Process = peer.ProcessStatus[report.TxnStatus]

// Names maps node IDs to names.
type Names map[foci.NodeID]string

// Of returns a node's name, or its short ID if the name is unknown.
func (n Names) Of(id foci.NodeID) string { return cmp.Or(n[id], id.Short()) }

// flowKey is the key by which a process's pending requests are grouped.
type flowKey struct {
	process, to, via foci.NodeID
	class            foci.Class
	table            foci.Table
	state            string
	resent, mutation bool
	forwarded        bool
	copies           int
}

// Flow is a group of pending requests of one process that wait for the same thing.
type Flow struct {
	key      flowKey
	Process  string
	Class    foci.Class
	Write    bool
	Status   string // Status is Pending, Resent, Stalled, Parked, Backoff or Queued.
	Level    string // Level is info, warn or bad.
	WaitsFor string // WaitsFor is a sentence.
	Count    int
	Size     int64
	Attempts int           // Attempts is the highest number of attempts.
	Oldest   time.Duration // Oldest is the age of the oldest request.
	Left     int           // Left is the number of resends that the oldest request has left.
	Trace    foci.TraceID  // Trace identifies the operation of the oldest request.
	Seen     time.Time     // Seen is the time of the last report that had the flow.
}

// ID identifies the flow across summaries.
func (f *Flow) ID() string {
	h := fnv.New64a()
	fmt.Fprint(h, f.key)
	return strconv.FormatUint(h.Sum64(), 36)
}

// delayed reports whether the flow is held up by something other than a normal wait for a response.
func (f *Flow) delayed() bool { return f.Level != "info" }

// Traced reports whether the processes have recorded steps of the oldest request.
func (f *Flow) Traced() bool { return f.Trace != 0 && (f.Trace.Noted() || f.key.resent) }

// Summary is the state of the transactions of all processes.
type Summary struct {
	At        time.Time
	Processes []Process
	Silent    []string // Silent names the processes that did not respond. Their requests are unknown.
	Flows     []Flow   // Flows lists the pending requests, oldest first.
	Unlisted  int      // Unlisted counts the pending requests that Flows omits.
	Recent    []Flow   // Recent lists flows that had to wait or were resent, and are no longer pending.

	Pending, Parked, Stalled, Resent int                // These fields count pending requests.
	Held                             int64              // Held is the payload of the pending requests, in bytes.
	Hints                            int                // Hints counts the writes that wait for hinted handoff.
	Counters                         report.TxnCounters // Counters sums Stalls, Resent and Expired of all processes.
}

// Summarize combines the reports that were collected at the given time. The previous summary may be nil.
func Summarize(previous *Summary, processes []Process, names Names, at time.Time) *Summary {
	s := &Summary{At: at, Processes: processes}
	for i := range processes {
		if p := &processes[i]; p.Is != nil {
			s.add(p, names)
		} else {
			s.Silent = append(s.Silent, p.Name)
		}
	}
	slices.SortStableFunc(s.Flows, func(a, b Flow) int { return cmp.Compare(b.Oldest, a.Oldest) })
	if previous != nil {
		s.remember(previous)
	}
	for len(s.Flows) > maxFlows {
		last := len(s.Flows) - 1
		s.Flows, s.Unlisted = s.Flows[:last], s.Unlisted+s.Flows[last].Count
	}
	return s
}

func (s *Summary) add(p *Process, names Names) {
	s.Pending += len(p.Is.Pending) + p.Is.More
	s.Unlisted += p.Is.More
	s.Held += p.Is.Bytes
	s.Hints += p.Is.Hints
	s.Counters.Stalls += p.Is.Counters.Stalls
	s.Counters.Resent += p.Is.Counters.Resent
	s.Counters.Expired += p.Is.Counters.Expired
	index := map[flowKey]int{}
	for i := range p.Is.Pending {
		t := &p.Is.Pending[i]
		key := flowKey{p.ID, t.Peer, t.Via, t.Class, t.Table, t.State, t.Attempts > 1, t.Mutation, t.Forwarded, t.Copies}
		if _, found := index[key]; !found {
			index[key] = len(s.Flows)
			f := Flow{key: key, Process: p.Name, Class: t.Class, Write: t.Mutation, Seen: s.At}
			f.Status, f.Level, f.WaitsFor = explain(t, names)
			s.Flows = append(s.Flows, f)
		}
		f := &s.Flows[index[key]]
		f.Count++
		f.Size += t.Size
		if f.Attempts = max(f.Attempts, t.Attempts); t.Age >= f.Oldest {
			f.Oldest, f.Trace, f.Left = t.Age, t.Trace, t.Left
		}
		switch f.Status {
		case "Parked":
			s.Parked++
		case "Stalled":
			s.Stalled++
		}
		if key.resent {
			s.Resent++
		}
	}
}

// remember keeps the flows that were delayed in the previous summary and have ended since. Most delays are over before
// a person can read about them.
func (s *Summary) remember(previous *Summary) {
	for _, f := range slices.Concat(previous.Flows, previous.Recent) {
		same := func(o Flow) bool {
			sameRequest := o.Trace.Same(f.Trace) && o.key.to == f.key.to && o.key.process == f.key.process
			return o.delayed() && (o.key == f.key || sameRequest)
		}
		if f.delayed() && len(s.Recent) < maxRecent && !slices.ContainsFunc(s.Flows, same) && !slices.ContainsFunc(s.Recent, same) {
			s.Recent = append(s.Recent, f)
		}
	}
}

// explain names the state of a pending request and says what the request waits for.
func explain(t *report.PendingTxn, names Names) (status, level, waitsFor string) {
	to := names.Of(t.Peer)
	path := fmt.Sprintf("on table %d", t.Table)
	switch {
	case t.Forwarded:
		path = fmt.Sprintf("through the forwarder %s", names.Of(t.Via))
	case !t.Via.IsZero():
		path = fmt.Sprintf("through the relay %s", names.Of(t.Via))
	}
	switch t.State {
	case "parked":
		return "Parked", "bad", fmt.Sprintf("A path to %s. The request is resent as soon as the node is reachable.", to)
	case "asking":
		return "Stalled", "warn", fmt.Sprintf("A response from %s that says whether the write arrived, %s.", to, path)
	case "storing":
		return "Stalled", "warn", fmt.Sprintf("The disk of %s. The node has the write and is still storing it.", to)
	case "backoff":
		return "Backoff", "warn", fmt.Sprintf("The next retry, because %s is busy.", to)
	case "queued":
		if t.Forwarded {
			to = "the forwarder " + names.Of(t.Via)
		}
		return "Queued", "info", fmt.Sprintf("Room in the send window. Earlier large writes to %s must finish first.", to)
	}
	if t.Attempts > 1 {
		return "Resent", "warn", fmt.Sprintf("A response from %s %s, after an earlier attempt stalled or failed.", to, path)
	}
	if t.Copies > 0 {
		return "Pending", "info", fmt.Sprintf("A response from %s %s. That node forwards the content to the other replicas.", to, path)
	}
	return "Pending", "info", fmt.Sprintf("A response from %s %s.", to, path)
}
