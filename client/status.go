package client

import (
	"context"
	"encoding/json"
	"iter"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// NodeStatus is a node of the layout and its report.
type NodeStatus struct {
	ID    foci.NodeID `json:"id"`
	Name  string      `json:"name"`
	Role  foci.Role   `json:"role"` // as the node reports it, or as other nodes have told
	Up    bool        `json:"up"`
	Error string      `json:"error,omitempty"` // why there is no report
	Lost  time.Time   `json:"lost,omitzero"`   // when other nodes lost the node; zero: it is up, or they do not know
	Addrs []string    `json:"addrs"`
	// Groups are the groups of its backends in the layout.
	Groups []foci.Group `json:"groups"`
	Node   *NodeReport  `json:"node,omitempty"` // nil: the node did not answer
}

// NodeReport is the state of a node, as the node reports it.
type NodeReport struct {
	ID          foci.NodeID      `json:"id"`
	Name        string           `json:"name,omitempty"`
	Incarnation foci.Incarnation `json:"incarnation"`
	Role        foci.Role        `json:"role"`
	Epoch       foci.Epoch       `json:"epoch"`
	Uptime      time.Duration    `json:"uptime_ns"`
	Processor   time.Duration    `json:"processor_ns,omitempty"`   // processor time of the process since its start; 0: unknown
	Resident    uint64           `json:"resident_bytes,omitempty"` // resident memory of the process; 0: unknown
	OpenFiles   uint64           `json:"open_files,omitempty"`     // and sockets, of the process; 0: unknown
	MaxFiles    uint64           `json:"max_files,omitempty"`      // that it may have open; 0: unknown
	Protocols   Protocols        `json:"protocols"`                // supported versions
	Addrs       []string         `json:"addrs"`
	Backends    []BackendReport  `json:"backends"`
	Moves       []MoveReport     `json:"moves,omitempty"`           // to its backends
	Freed       uint64           `json:"freed,omitempty"`           // chunks that no object names any more, since its start; each is freed by one node
	Destroyed   uint64           `json:"destroyed,omitempty"`       // tombstones, likewise
	Build       string           `json:"build,omitempty"`           // version of its binary
	Certificate time.Time        `json:"certificate_ends,omitzero"` // when its own certificate does; zero: it has none
	DenyError   string           `json:"deny_error,omitempty"`      // DenyError says why the deny file is not in force, or is empty.
	Served      []ServedClass    `json:"served,omitempty"`          // requests of peers that it has answered, by class
	NotVoting   string           `json:"not_voting,omitempty"`      // why the node answers no version queries and stores nothing; empty: it does
	SealingKey  []byte           `json:"sealing_key,omitempty"`     // public: secrets that are sealed for it are opened with the cluster key
	DirHung     string           `json:"dir_hung,omitempty"`        // DirHung says why the disk of the node's directory is hung, or is empty.
	ClockOff    time.Duration    `json:"clock_off_ns,omitempty"`    // its clock minus the other nodes' clocks; 0: they agree, as far as is known
}

// Protocols is a range of versions of the protocol. The zero value, of nodes that
// report none, means version 1.
type Protocols struct {
	Min uint16 `json:"min"`
	Max uint16 `json:"max"`
}

// String is "1-2", or "2" for a single version.
func (p Protocols) String() string { return wire.Protocols(p).String() }

// BackendReport is the state of one backend, as its node reports it.
type BackendReport struct {
	ID       foci.BackendID `json:"id"`
	Group    foci.Group     `json:"group"`
	Dir      string         `json:"dir"`
	Records  uint64         `json:"records"`        // transactions, of objects and chunks
	Objects  uint64         `json:"objects"`        // objects and chunks that have at least one transaction
	Bytes    uint64         `json:"bytes"`          // of the payloads of objects and chunks
	Segments int            `json:"segments"`       // files of the log
	Queued   int            `json:"queued"`         // records that wait for their fsync
	Hints    int            `json:"hints"`          // pending hints (hinted handoff): pairs of object and group
	Unhinted uint64         `json:"unhinted"`       // hints refused because there were too many, since the start
	ReadOnly string         `json:"read_only"`      // why writes are refused; empty: they are not
	NotReady string         `json:"not_ready"`      // why requests are refused; empty: they are not
	Hung     bool           `json:"hung,omitempty"` // the disk does not respond; NotReady has the details

	Damaged    uint64  `json:"damaged"`          // records found to be damaged
	Scrubbed   int64   `json:"scrubbed_unix_ns"` // when the last scrub of all records ended, in nanoseconds since 1970; 0: none has
	ScrubPart  float64 `json:"scrub_part"`       // of the scrub under way: how much of the log was read; 0 to 1
	ScrubLate  bool    `json:"scrub_late"`       // the limit of the scrub's rate is too low for its period
	IndexWrong string  `json:"index_wrong"`      // how a scrub found index and log to differ; empty: it did not
	LiveSum    string  `json:"live_sum"`         // digest sum of all objects but lone tombstones; empty: not complete yet
	AllSum     string  `json:"all_sum"`          // digest sum of all objects

	Free      uint64 `json:"free_bytes"`   // bytes on the disk; 0: unknown, or full
	LogBytes  uint64 `json:"log_bytes"`    // of all segments
	LiveBytes uint64 `json:"live_bytes"`   // of these: content of objects; the rest is history and garbage
	Compacts  uint64 `json:"compacts"`     // number of the segment that is being compacted; 0: none
	Paused    string `json:"paused"`       // why compaction is slow; empty: it is not
	Copied    uint64 `json:"copied_bytes"` // bytes that compaction has written again, since the start
	Freed     uint64 `json:"freed_bytes"`  // bytes of the segments that it has removed, since the start
	Dropped   uint64 `json:"dropped"`      // records of history that it has dropped, since the start
	Left      int    `json:"left"`         // segments that it cannot compact, because something of them cannot be read

	// KeepsHistory reports that the backend keeps all history: it holds data of a release that
	// kept every version, and [retention] is not set on its node.
	KeepsHistory bool `json:"keeps_history,omitempty"`

	Syncs Latencies `json:"syncs"` // of the fsync of each commit batch
}

// ScrubReport is the scrub of one backend: whether all its records are what was stored.
type ScrubReport struct {
	Backend foci.BackendID `json:"backend"`
	Group   foci.Group     `json:"group"`
	Dir     string         `json:"dir"`
	Error   string         `json:"error,omitempty"` // why it does not scrub; empty: it does

	Pass    uint64    `json:"pass"`              // number of the pass under way, or of the last one; 0: there was none
	Phase   string    `json:"phase"`             // idle, log or index: what is read now
	Asked   bool      `json:"asked"`             // a pass was asked for, and has not ended
	Began   time.Time `json:"began,omitzero"`    // when the pass did
	Ended   time.Time `json:"ended,omitzero"`    // when the last whole pass did; zero: there was none
	Next    time.Time `json:"next,omitzero"`     // when the next pass begins by itself; zero: one is under way, or never
	Done    int64     `json:"done_bytes"`        // of the log: read by the pass
	Total   int64     `json:"total_bytes"`       // of the log when the pass began
	Records uint64    `json:"records"`           // verified by the pass
	Found   uint64    `json:"found"`             // of these: bad
	Limit   int64     `json:"limit_bytes_per_s"` // of what it reads
	Late    bool      `json:"late"`              // the limit is too low for the period

	IndexWrong string      `json:"index_wrong,omitempty"` // how index and log differ; the next start rebuilds the index
	Bad        []BadRecord `json:"bad"`                   // the known bad records
	MoreBad    uint64      `json:"more_bad,omitempty"`    // that are not listed
}

// BadRecord is a record that answers Corrupt.
type BadRecord struct {
	Segment uint64    `json:"segment"`
	Offset  uint32    `json:"offset"`            // 0: the whole segment
	ID      string    `json:"id,omitempty"`      // of the object or chunk; empty: unknown
	Version string    `json:"version,omitempty"` // empty: unknown
	Seen    time.Time `json:"seen"`              // when it was first found
}

// CompactionReport is the compaction of one backend: how it gives back the space of what was replaced.
type CompactionReport struct {
	Backend foci.BackendID `json:"backend"`
	Group   foci.Group     `json:"group"`
	Dir     string         `json:"dir"`
	Error   string         `json:"error,omitempty"` // why it does not compact; empty: it does

	Asked    bool      `json:"asked"`            // it was asked for, and has not ended
	Ended    time.Time `json:"ended,omitzero"`   // when the last one that was asked for did; zero: none since the start of the node
	Segment  uint64    `json:"segment"`          // that is compacted now; 0: none
	Paused   string    `json:"paused,omitempty"` // why it is slow; empty: it is not
	Segments int       `json:"segments"`         // files of the log
	Log      uint64    `json:"log_bytes"`        // of these
	Live     uint64    `json:"live_bytes"`       // content of objects; the rest is history and garbage
	Copied   uint64    `json:"copied_bytes"`     // written again since the start of the node
	Freed    uint64    `json:"freed_bytes"`      // of segments that were removed since then
	Removed  uint64    `json:"removed"`          // segments, since then
	Dropped  uint64    `json:"dropped"`          // records of history, since then
	Left     int       `json:"left"`             // segments that cannot be compacted, because something of them cannot be read
	Why      string    `json:"why,omitempty"`    // about one of these
}

// ComparisonReport is how the replicas of one backend compare with those of a backend of
// another group (anti-entropy).
type ComparisonReport struct {
	Backend   foci.BackendID `json:"backend"`
	Group     foci.Group     `json:"group"`
	With      foci.BackendID `json:"with"`
	WithGroup foci.Group     `json:"with_group"`
	WithNode  string         `json:"with_node"`

	Asked    bool      `json:"asked"`           // a comparison was asked for, and has not ended
	Ended    time.Time `json:"ended,omitzero"`  // when the last comparison did, or failed; zero: there was none since the start
	Equal    time.Time `json:"equal,omitzero"`  // when nothing differed for longer than a write takes; zero: not since the start
	Differ   int       `json:"differ"`          // objects that differed in the last comparison for longer than that
	More     bool      `json:"more"`            // there were more than those
	Repaired uint64    `json:"repaired"`        // objects, since the start
	Error    string    `json:"error,omitempty"` // why the last comparison, or one of its repairs, failed
}

// NodeStates asks every node of the layout for its report and yields each node when it
// has answered. A node that does not answer is yielded with Error set.
func (c *Client) NodeStates(ctx context.Context) iter.Seq[NodeStatus] {
	return func(yield func(NodeStatus) bool) {
		snap := c.layout.Load()
		for i, p := range askAll[NodeReport](ctx, c, snap, status.AskNode) {
			if !yield(nodeStatus(snap, &snap.Nodes[i], &p)) {
				return
			}
		}
	}
}

// Nodes returns what NodeStates yields, in the order of the layout, with what others know of
// the nodes that do not answer.
func (c *Client) Nodes(ctx context.Context) ([]NodeStatus, error) {
	snap := c.layout.Load()
	all := make([]NodeStatus, len(snap.Nodes))
	for i, p := range askAll[NodeReport](ctx, c, snap, status.AskNode) {
		all[i] = nodeStatus(snap, &snap.Nodes[i], &p)
	}
	c.lost(ctx, all)
	return all, ctx.Err()
}

// Guests returns the members that are not in the layout: node clients, as gateways are, and
// nodes that wait to be added.
func (c *Client) Guests(ctx context.Context) ([]NodeStatus, error) {
	snap := c.layout.Load()
	var nodes []layout.Node
	var all []NodeStatus
	for _, r := range c.peer.Known() {
		if snap.Node(r.Node) == nil && r.Node != c.peer.Self().Node {
			nodes = append(nodes, layout.Node{ID: r.Node, Name: r.Node.Short()})
			all = append(all, NodeStatus{Role: r.Role, Addrs: r.Addrs})
		}
	}
	for i, p := range ask[NodeReport](ctx, c, snap, nodes, status.AskNode) {
		s := nodeStatus(snap, &nodes[i], &p)
		s.Role, s.Addrs = all[i].Role, all[i].Addrs
		if s.Up && s.Node.Name != "" {
			s.Name = s.Node.Name
		}
		all[i] = s
	}
	return all, ctx.Err()
}

func nodeStatus(snap *layout.Snapshot, n *layout.Node, p *ProcessStatus[NodeReport]) NodeStatus {
	s := NodeStatus{ID: p.ID, Name: p.Name, Role: foci.RoleData, Up: p.Is != nil, Error: p.Error, Node: p.Is}
	if s.Up {
		s.Role = p.Is.Role
	}
	for _, a := range n.Addrs {
		s.Addrs = append(s.Addrs, a.String())
	}
	for _, b := range snap.BackendsOf(n.ID) {
		s.Groups = append(s.Groups, b.Group)
	}
	return s
}

// ProcessStatus is a report of one process.
type ProcessStatus[T any] struct {
	ID    foci.NodeID `json:"id"`
	Name  string      `json:"name"`
	Self  bool        `json:"self,omitempty"`  // the process is this client
	Error string      `json:"error,omitempty"` // why there is no report
	Is    *T          `json:"is,omitempty"`    // the report; nil: the process did not answer
}

// Mesh reports the links and channels of this client and of every node.
func (c *Client) Mesh(ctx context.Context) ([]ProcessStatus[MeshStatus], error) {
	return processes[MeshStatus](ctx, c, status.AskMesh, c.peer.Mesh())
}

// Txns reports the pending transactions of this client and of every node.
func (c *Client) Txns(ctx context.Context) ([]ProcessStatus[TxnStatus], error) {
	return processes[TxnStatus](ctx, c, status.AskTxns, c.peer.Txns())
}

// Scrubs reports the scrubs of every node: whether all records are what was stored.
// With start it asks each to begin one now, which needs the right of an administrator.
func (c *Client) Scrubs(ctx context.Context, start bool) ([]ProcessStatus[[]ScrubReport], error) {
	return tasks[ScrubReport](ctx, c, status.AskScrub, start)
}

// Compactions reports the compactions of every node. With start it asks each to compact
// what it stores now, which needs the right of an administrator.
func (c *Client) Compactions(ctx context.Context, start bool) ([]ProcessStatus[[]CompactionReport], error) {
	return tasks[CompactionReport](ctx, c, status.AskCompact, start)
}

// Comparisons reports how the replicas of every node compare with those of other groups.
// Each pair of backends is reported by one of the two nodes. With start it asks each node
// to compare now, and to repair what differs, which needs the right of an administrator.
func (c *Client) Comparisons(ctx context.Context, start bool) ([]ProcessStatus[[]ComparisonReport], error) {
	return tasks[ComparisonReport](ctx, c, status.AskRepair, start)
}

// tasks asks every node for the reports of a task, in the order of the layout.
func tasks[T any](ctx context.Context, c *Client, what string, start bool) ([]ProcessStatus[[]T], error) {
	if start {
		what = wire.Do + what
	}
	snap := c.layout.Load()
	all := make([]ProcessStatus[[]T], len(snap.Nodes))
	for i, p := range askAll[[]T](ctx, c, snap, what) {
		all[i] = p
	}
	return all, ctx.Err()
}

// processes returns the report of this client and then those of the nodes, in the
// order of the layout.
func processes[T any](ctx context.Context, c *Client, what string, own any) ([]ProcessStatus[T], error) {
	snap := c.layout.Load()
	all := make([]ProcessStatus[T], 1+len(snap.Nodes))
	is, err := recode[T](own)
	if err != nil {
		return nil, err
	}
	all[0] = ProcessStatus[T]{Name: "this client", Self: true, Is: is}
	for i, p := range askAll[T](ctx, c, snap, what) {
		all[1+i] = p
	}
	return all, ctx.Err()
}

// recode converts a report of this process to a type of this package, through the JSON
// that nodes send.
func recode[T any](own any) (*T, error) {
	b, err := json.Marshal(own)
	if err != nil {
		return nil, err
	}
	is := new(T)
	return is, json.Unmarshal(b, is)
}

// askAll asks all nodes of the layout, as ask does.
func askAll[T any](ctx context.Context, c *Client, snap *layout.Snapshot, what string) iter.Seq2[int, ProcessStatus[T]] {
	return ask[T](ctx, c, snap, snap.Nodes, what)
}

// ask asks nodes in parallel. It yields each answer, with the node's index, when it arrives.
func ask[T any](ctx context.Context, c *Client, snap *layout.Snapshot, nodes []layout.Node, what string) iter.Seq2[int, ProcessStatus[T]] {
	return func(yield func(int, ProcessStatus[T]) bool) {
		ctx, enough := context.WithCancel(ctx)
		defer enough()
		type answer struct {
			node int
			ProcessStatus[T]
		}
		answers := make(chan answer, len(nodes))
		for i := range nodes {
			n := &nodes[i]
			go func() {
				p := ProcessStatus[T]{ID: n.ID, Name: n.Name, Is: new(T)}
				if err := c.peer.Ask(ctx, n.ID, what, p.Is); err != nil {
					p.Error, p.Is = named(snap, err.Error()), nil
				}
				answers <- answer{i, p}
			}()
		}
		for range nodes {
			if a := <-answers; !yield(a.node, a.ProcessStatus) {
				return
			}
		}
	}
}

// named has an error call nodes by their names in the layout.
func named(snap *layout.Snapshot, text string) string {
	for i := range snap.Nodes {
		name, id := "node "+snap.Nodes[i].Name, snap.Nodes[i].ID.Short()
		text = strings.NewReplacer("node "+id, name, name+" ("+id+")", name).Replace(text)
	}
	return text
}

// nameIn is the name of a node in the layout; empty: the layout does not have it.
func nameIn(snap *layout.Snapshot, id foci.NodeID) string {
	if n := snap.Node(id); n != nil {
		return n.Name
	}
	if id.IsZero() {
		return ""
	}
	return id.Short()
}
