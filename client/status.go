package client

import (
	"context"
	"encoding/json"
	"iter"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// The report types of this package repeat the JSON fields of internal types, mostly those of
// internal/cluster/status. They are separate declarations because the public API must not expose
// internal types, which may change in any release. Reports are converted through their JSON form.

// NodeStatus is a node of the layout and its report.
type NodeStatus struct {
	ID    foci.NodeID `json:"id"`
	Name  string      `json:"name"`
	Role  foci.Role   `json:"role"` // as reported by the node or by its peers
	Up    bool        `json:"up"`
	Error string      `json:"error,omitempty"` // why there is no report
	Lost  time.Time   `json:"lost,omitzero"`   // when the other nodes lost contact; zero if up or unknown
	Addrs []string    `json:"addrs"`
	// Groups lists the groups to which the layout assigns the node's backends.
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
	Processor   time.Duration    `json:"processor_ns,omitempty"`   // CPU time since the process started; 0: unknown
	Resident    uint64           `json:"resident_bytes,omitempty"` // resident memory of the process; 0: unknown
	OpenFiles   uint64           `json:"open_files,omitempty"`     // open files and sockets; 0: unknown
	MaxFiles    uint64           `json:"max_files,omitempty"`      // limit on open files; 0: unknown
	Protocols   Protocols        `json:"protocols"`                // supported versions
	Addrs       []string         `json:"addrs"`
	Backends    []BackendReport  `json:"backends"`
	Moves       []MoveReport     `json:"moves,omitempty"`           // range transfers to the node's backends
	Freed       uint64           `json:"freed,omitempty"`           // unreferenced chunks freed since the start; each chunk is counted by one node
	Destroyed   uint64           `json:"destroyed,omitempty"`       // tombstones purged since the start; each tombstone is counted by one node
	Build       string           `json:"build,omitempty"`           // version of the node's binary
	Certificate time.Time        `json:"certificate_ends,omitzero"` // expiry of the node's certificate; zero if it has none
	DenyError   string           `json:"deny_error,omitempty"`      // DenyError says why the deny file is not in force, or is empty.
	Served      []ServedClass    `json:"served,omitempty"`          // requests from peers that the process has served, by class
	NotVoting   string           `json:"not_voting,omitempty"`      // why the node is out of quorum (serves no version queries or writes); otherwise empty
	SealingKey  []byte           `json:"sealing_key,omitempty"`     // public key for sealing secrets that the cluster key can open
	DirHung     string           `json:"dir_hung,omitempty"`        // DirHung says why the disk of the node's directory is hung, or is empty.
	ClockOff    time.Duration    `json:"clock_off_ns,omitempty"`    // the node's clock minus its peers' clocks; 0: no known skew

	SealingKeys   [][]byte `json:"sealing_keys,omitempty"`    // SealingKeys has one SealingKey for each cluster key. Older releases omit it.
	AuthFileError string   `json:"auth_file_error,omitempty"` // AuthFileError says why the cluster key or certificate file cannot be loaded, or is empty.

	MasterKeys   []KeyFingerprint `json:"master_keys,omitempty"`    // MasterKeys lists the node's master keys, in the order of its file.
	KeyError     string           `json:"key_error,omitempty"`      // KeyError names a master key that the node needs and lacks, or is empty.
	KeyFileError string           `json:"key_file_error,omitempty"` // KeyFileError says why the last reload of the master key file failed, or is empty.
}

// Protocols is a range of protocol versions. A node that reports no range has the zero value, which
// means version 1.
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
	Bytes    uint64         `json:"bytes"`          // payload bytes of objects and chunks
	Segments int            `json:"segments"`       // files of the log
	Queued   int            `json:"queued"`         // records that wait for their fsync
	Hints    int            `json:"hints"`          // pending hints (hinted handoff): pairs of object and group
	Unhinted uint64         `json:"unhinted"`       // hints refused because there were too many, since the start
	ReadOnly string         `json:"read_only"`      // why the backend refuses writes; empty if it accepts them
	NotReady string         `json:"not_ready"`      // why the backend refuses requests; empty if it accepts them
	Hung     bool           `json:"hung,omitempty"` // the disk does not respond; NotReady has the details

	Damaged    uint64  `json:"damaged"`          // records found to be damaged
	Scrubbed   int64   `json:"scrubbed_unix_ns"` // when the last scrub of all records ended, in nanoseconds since 1970; 0 if no scrub has finished
	ScrubPart  float64 `json:"scrub_part"`       // progress of the running scrub, 0 to 1
	ScrubLate  bool    `json:"scrub_late"`       // the scrub's rate limit is too low to finish within its period
	IndexWrong string  `json:"index_wrong"`      // mismatch between index and log that a scrub found; otherwise empty
	LiveSum    string  `json:"live_sum"`         // digest sum of all objects except those of which only a tombstone remains; empty until computed
	AllSum     string  `json:"all_sum"`          // digest sum of all objects

	Free      uint64 `json:"free_bytes"`   // free disk space; 0: unknown or full
	LogBytes  uint64 `json:"log_bytes"`    // total size of all segments
	LiveBytes uint64 `json:"live_bytes"`   // current content within LogBytes; the rest is history and garbage
	Compacts  uint64 `json:"compacts"`     // number of the segment that is being compacted; 0: none
	Paused    string `json:"paused"`       // why compaction is slowed down; empty if it is not
	Copied    uint64 `json:"copied_bytes"` // bytes rewritten by compaction since the start
	Freed     uint64 `json:"freed_bytes"`  // bytes of segments that compaction removed since the start
	Dropped   uint64 `json:"dropped"`      // history records that compaction dropped since the start
	Left      int    `json:"left"`         // segments that cannot be compacted because they are partly unreadable

	// These fields sum the backend's counters of all buckets. A large object counts in ObjectBytes or
	// VersionBytes of the backend that stores its head, and again in ChunkBytes where its chunks are.
	CurrentObjects int64  `json:"current_objects"` // current objects, without chunks and tombstones
	ObjectBytes    int64  `json:"object_bytes"`    // content size of the current objects
	Versions       int64  `json:"versions"`        // noncurrent versions and delete markers
	VersionBytes   int64  `json:"version_bytes"`   // content size of the noncurrent versions
	ChunkBytes     int64  `json:"chunk_bytes"`     // chunks that have not been freed
	HeadBytes      int64  `json:"head_bytes"`      // content size of all records that list chunks; in a group's sum, the rest of ChunkBytes is unfinished uploads
	GarbageBytes   uint64 `json:"garbage_bytes"`   // LogBytes minus LiveBytes

	// KeepsHistory reports that the backend keeps all history. This is the case if the backend holds
	// data from a release that kept every version, and the node's configuration has no [retention]
	// section.
	KeepsHistory bool `json:"keeps_history,omitempty"`

	Syncs Latencies `json:"syncs"` // fsync latency of commit batches
}

// ScrubReport is the scrub status of one backend. A scrub reads all records and verifies their
// checksums.
type ScrubReport struct {
	Backend foci.BackendID `json:"backend"`
	Group   foci.Group     `json:"group"`
	Dir     string         `json:"dir"`
	Error   string         `json:"error,omitempty"` // why the backend is not scrubbed; otherwise empty

	Pass    uint64    `json:"pass"`              // number of the pass under way, or of the last one; 0: there was none
	Phase   string    `json:"phase"`             // idle, or the structure being read: log or index
	Asked   bool      `json:"asked"`             // a requested pass has not finished
	Began   time.Time `json:"began,omitzero"`    // start of the pass
	Ended   time.Time `json:"ended,omitzero"`    // end of the last complete pass; zero if there was none
	Next    time.Time `json:"next,omitzero"`     // start of the next scheduled pass; zero if one is running or none is scheduled
	Done    int64     `json:"done_bytes"`        // log bytes that the pass has read
	Total   int64     `json:"total_bytes"`       // size of the log when the pass started
	Records uint64    `json:"records"`           // records that the pass has verified
	Found   uint64    `json:"found"`             // bad records that the pass has found
	Limit   int64     `json:"limit_bytes_per_s"` // read rate limit
	Late    bool      `json:"late"`              // Limit is too low to finish within the scrub period

	IndexWrong string      `json:"index_wrong,omitempty"` // how index and log differ; the next start rebuilds the index
	Bad        []BadRecord `json:"bad"`                   // the known bad records
	MoreBad    uint64      `json:"more_bad,omitempty"`    // number of bad records that Bad omits
}

// BadRecord is a damaged record. Reading it fails with Corrupt.
type BadRecord struct {
	Segment uint64    `json:"segment"`
	Offset  uint32    `json:"offset"`            // 0: the whole segment
	ID      string    `json:"id,omitempty"`      // ID of the object or chunk; empty: unknown
	Version string    `json:"version,omitempty"` // empty: unknown
	Seen    time.Time `json:"seen"`              // when it was first found
}

// CompactionReport is the compaction status of one backend. Compaction reclaims the space of
// replaced content.
type CompactionReport struct {
	Backend foci.BackendID `json:"backend"`
	Group   foci.Group     `json:"group"`
	Dir     string         `json:"dir"`
	Error   string         `json:"error,omitempty"` // why the backend is not compacted; otherwise empty

	Asked    bool      `json:"asked"`            // a requested compaction has not finished
	Ended    time.Time `json:"ended,omitzero"`   // end of the last requested compaction; zero if none since the node started
	Segment  uint64    `json:"segment"`          // the segment being compacted; 0: none
	Paused   string    `json:"paused,omitempty"` // why compaction is slowed down; empty if it is not
	Segments int       `json:"segments"`         // files of the log
	Log      uint64    `json:"log_bytes"`        // total size of the segments
	Live     uint64    `json:"live_bytes"`       // content of objects; the rest is history and garbage
	Copied   uint64    `json:"copied_bytes"`     // bytes rewritten since the node started
	Freed    uint64    `json:"freed_bytes"`      // bytes of segments removed since the node started
	Removed  uint64    `json:"removed"`          // segments removed since the node started
	Dropped  uint64    `json:"dropped"`          // history records dropped since the node started
	Left     int       `json:"left"`             // segments that cannot be compacted because they are partly unreadable
	Why      string    `json:"why,omitempty"`    // the read error of one of the segments that Left counts
	Full     bool      `json:"full,omitempty"`   // the disk was still full when the last requested compaction ended
}

// ComparisonReport is the anti-entropy status of a pair of backends in different groups.
type ComparisonReport struct {
	Backend   foci.BackendID `json:"backend"`
	Group     foci.Group     `json:"group"`
	With      foci.BackendID `json:"with"`
	WithGroup foci.Group     `json:"with_group"`
	WithNode  string         `json:"with_node"`

	Asked    bool      `json:"asked"`           // a requested comparison has not finished
	Ended    time.Time `json:"ended,omitzero"`  // when the last comparison finished or failed; zero if none since the start
	Equal    time.Time `json:"equal,omitzero"`  // when the pair was last in sync, apart from writes in flight; zero if not since the start
	Differ   int       `json:"differ"`          // objects that differed in the last comparison, apart from writes in flight
	More     bool      `json:"more"`            // more objects differed than Differ counts
	Repaired uint64    `json:"repaired"`        // objects repaired since the start
	Error    string    `json:"error,omitempty"` // why the last comparison, or one of its repairs, failed
}

// NodeStates requests a report from every node in the layout, and yields each node as its response
// arrives. A node that does not answer is yielded with Error set.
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

// Nodes returns the status of every node, in layout order. For a node that does not respond, it
// adds when and why the other nodes lost contact.
func (c *Client) Nodes(ctx context.Context) ([]NodeStatus, error) {
	snap := c.layout.Load()
	all := make([]NodeStatus, len(snap.Nodes))
	for i, p := range askAll[NodeReport](ctx, c, snap, status.AskNode) {
		all[i] = nodeStatus(snap, &snap.Nodes[i], &p)
	}
	c.addLossReasons(ctx, all)
	return all, ctx.Err()
}

// Guests returns the members of the mesh that are not in the layout: node clients, such as
// gateways, and nodes that are waiting to be added.
func (c *Client) Guests(ctx context.Context) ([]NodeStatus, error) {
	snap := c.layout.Load()
	nodes, all := c.guests(snap)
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
		s.Node.Build = release.Name(s.Node.Build)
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

// Scrubs returns the scrub status of every node. If start is set, each node also starts a scrub,
// which requires administrator rights.
func (c *Client) Scrubs(ctx context.Context, start bool) ([]ProcessStatus[[]ScrubReport], error) {
	return tasks[ScrubReport](ctx, c, status.AskScrub, start)
}

// Compactions returns the compaction status of every node. If start is set, each node also starts a
// compaction, which requires administrator rights.
func (c *Client) Compactions(ctx context.Context, start bool) ([]ProcessStatus[[]CompactionReport], error) {
	return tasks[CompactionReport](ctx, c, status.AskCompact, start)
}

// Comparisons returns the anti-entropy status of every node. Each pair of backends is reported by
// one of its two nodes. If start is set, each node also compares its replicas and repairs any
// differences, which requires administrator rights.
func (c *Client) Comparisons(ctx context.Context, start bool) ([]ProcessStatus[[]ComparisonReport], error) {
	return tasks[ComparisonReport](ctx, c, status.AskRepair, start)
}

// tasks requests every node's reports on a background task, and returns them in layout order.
func tasks[T any](ctx context.Context, c *Client, topic string, start bool) ([]ProcessStatus[[]T], error) {
	if start {
		topic = wire.Do + topic
	}
	snap := c.layout.Load()
	all := make([]ProcessStatus[[]T], len(snap.Nodes))
	for i, p := range askAll[[]T](ctx, c, snap, topic) {
		all[i] = p
	}
	return all, ctx.Err()
}

// processes returns the report of this client and then those of the nodes, in the
// order of the layout.
func processes[T any](ctx context.Context, c *Client, topic string, local any) ([]ProcessStatus[T], error) {
	snap := c.layout.Load()
	all := make([]ProcessStatus[T], 1+len(snap.Nodes))
	is, err := recode[T](local)
	if err != nil {
		return nil, err
	}
	all[0] = ProcessStatus[T]{Name: "this client", Self: true, Is: is}
	for i, p := range askAll[T](ctx, c, snap, topic) {
		all[1+i] = p
	}
	return all, ctx.Err()
}

// recode converts an internal report of this process to the matching public type. It encodes and
// decodes the same JSON that nodes send.
func recode[T any](local any) (*T, error) {
	b, err := json.Marshal(local)
	if err != nil {
		return nil, err
	}
	is := new(T)
	return is, json.Unmarshal(b, is)
}

// askAll calls ask for all nodes of the layout.
func askAll[T any](ctx context.Context, c *Client, snap *layout.Snapshot, topic string) iter.Seq2[int, ProcessStatus[T]] {
	return ask[T](ctx, c, snap, snap.Nodes, topic)
}

// ask asks nodes in parallel. It yields each response, with the node's index, when it arrives.
func ask[T any](ctx context.Context, c *Client, snap *layout.Snapshot, nodes []layout.Node, topic string) iter.Seq2[int, ProcessStatus[T]] {
	return func(yield func(int, ProcessStatus[T]) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		type answer struct {
			node int
			ProcessStatus[T]
		}
		answers := make(chan answer, len(nodes))
		for i := range nodes {
			n := &nodes[i]
			go func() {
				p := ProcessStatus[T]{ID: n.ID, Name: n.Name, Is: new(T)}
				if err := c.peer.Ask(ctx, n.ID, topic, p.Is); err != nil {
					p.Error, p.Is = withNodeNames(snap, err.Error()), nil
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

// withNodeNames replaces the node IDs in an error text with the nodes' names in the layout.
func withNodeNames(snap *layout.Snapshot, text string) string {
	for i := range snap.Nodes {
		id := snap.Nodes[i].ID.Short()
		if !strings.Contains(text, id) {
			continue // a Replacer for every node and every error is slow in a large cluster
		}
		name := "node " + snap.Nodes[i].Name
		text = strings.NewReplacer("node "+id, name, name+" ("+id+")", name).Replace(text)
	}
	return text
}

// nameIn returns a node's name in the layout, or its short ID if the layout does not list it. It
// returns "" for the zero ID.
func nameIn(snap *layout.Snapshot, id foci.NodeID) string {
	if n := snap.Node(id); n != nil {
		return n.Name
	}
	if id.IsZero() {
		return ""
	}
	return id.Short()
}
