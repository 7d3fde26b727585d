package keeper

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// DefaultHeartbeat is the value used when Config.Heartbeat is zero.
const DefaultHeartbeat = 1500 * time.Millisecond

// Host is the node that a Keeper runs on.
type Host interface {
	// Layout returns the node's current layout, or nil if it has none yet.
	Layout() *layout.Snapshot
	// LostEpoch detects that the node has lost a layout. Each backend records the epoch that it has
	// used. LostEpoch returns the highest such epoch that is missing from the history of the node's
	// current layout, or 0 if no epoch is missing.
	LostEpoch() foci.Epoch
	// Divergence returns an error if the node's layout may have diverged from the cluster's. The node
	// is out of quorum while Divergence returns an error.
	Divergence() error
	// Call sends one message to the Keeper of another node and returns the result of that Keeper's
	// Serve. Messages may be lost, repeated and reordered. They are at most [MaxMessage] bytes
	// long.
	Call(ctx context.Context, to foci.NodeID, q []byte) ([]byte, error)
	// Adopt receives committed layouts. Layouts from the local Raft log arrive in epoch order, but
	// Propose may pass a layout at any time. Layouts may be skipped or repeated.
	Adopt(*layout.Layout)
}

// Config configures a Keeper. The methods of Host may be called concurrently at any
// time until Close returns.
type Config struct {
	Host Host
	FS   vfs.FS
	Dir  string // the node's directory; a keeper uses its subdirectory "keeper"
	Node foci.NodeID
	Log  *slog.Logger

	// Heartbeat is how long a keeper waits to hear from the leader before it starts
	// an election. Zero means DefaultHeartbeat. The leader sends two or three
	// messages per interval.
	Heartbeat time.Duration
}

// MaxMessage is the maximum size of a message or response, in bytes.
const MaxMessage = maxChange + 1024

// Keeper handles layout changes on one node. All methods are safe for concurrent use.
type Keeper struct {
	c      Config
	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
	done   chan struct{} // closed when run has returned

	server         atomic.Pointer[server]      // written only by run; nil if this node is not a keeper
	files          atomic.Pointer[vfs.Waiting] // files is the file system of the last attempt to open the directory, or nil.
	stoppedReason  atomic.Pointer[string]      // why the server is not running; nil if there is no problem
	wake           chan struct{}               // capacity 1; wakes run
	recheckMembers atomic.Bool                 // recheck the Raft membership even if the layout is unchanged
	turns          turns                       // orders the proposals while this node leads
	parsed         parseCache
}

// Start starts the Keeper of a node. It opens no files and uses little memory
// until the node becomes a keeper.
func Start(c Config) *Keeper {
	if c.Heartbeat == 0 {
		c.Heartbeat = DefaultHeartbeat
	}
	k := &Keeper{c: c, done: make(chan struct{}), wake: make(chan struct{}, 1), turns: turns{taken: make(chan struct{}, 1)}}
	k.ctx, k.cancel = context.WithCancel(context.Background())
	go k.run()
	return k
}

// Close stops the keeper and closes its files. Pending calls to Propose return an error.
func (k *Keeper) Close() error {
	k.cancel()
	<-k.done
	if s := k.server.Load(); s != nil {
		return s.stop()
	}
	return nil
}

// Adopted notifies the Keeper that the node has a new layout, which may have
// changed the set of keepers.
func (k *Keeper) Adopted() {
	wait.Signal(k.wake)
}

// Serve handles a message that another node sent with Host.Call. The from argument identifies the
// sender. The caller should return any error to the sender.
func (k *Keeper) Serve(ctx context.Context, from foci.NodeID, q []byte) ([]byte, error) {
	if k.ctx.Err() != nil {
		return nil, foci.Errorf(foci.Closed, "the node is shutting down")
	}
	if len(q) == 0 || len(q) > MaxMessage {
		return nil, foci.Errorf(foci.Protocol, "the keeper message has %d bytes, want 1 to %d", len(q), MaxMessage)
	}
	kind, body := q[0], q[1:]
	switch kind {
	case kindView:
		r := codec.NewReader(body)
		requester := serverID{node: from}
		if r.Fixed(requester.generation[:]); r.Bad() {
			return nil, foci.Errorf(foci.Protocol, "the keeper status request is too short: %d bytes", len(body))
		}
		return k.localView(requester).Append(nil), nil
	case kindPropose, kindInsist:
		var c change
		if err := codec.Unmarshal(body, &c); err != nil {
			return nil, err
		}
		return k.handleProposal(ctx, &c, kind == kindInsist).Append(nil), nil
	case kindEpoch:
		return k.committedEpoch(ctx)
	case kindAppend, kindVote, kindPreVote, kindSnapshot, kindElection:
		return k.serveRaft(ctx, kind, from, body)
	}
	return nil, foci.Errorf(foci.Protocol, "the keeper message has unknown kind %d", kind)
}

// serveRaft passes a message from another Raft server to the local server.
func (k *Keeper) serveRaft(ctx context.Context, kind byte, from foci.NodeID, body []byte) ([]byte, error) {
	s := k.server.Load()
	if s == nil || s.raft.Load() == nil {
		return nil, foci.Errorf(foci.NotReady, "node %v is not a keeper, or its keeper has not started yet", k.c.Node)
	}
	if l := k.c.Host.Layout(); l == nil || l.Node(from) == nil {
		return nil, foci.Errorf(foci.Denied, "node %v is not in the layout", from)
	}
	var m rpc
	if err := codec.Unmarshal(body, &m); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, k.c.Heartbeat) // the sender gives up after this long
	defer cancel()
	a, err := s.trans.receive(ctx, kind, from, &m, s.applied)
	if err != nil {
		return nil, err
	}
	return a.Append(nil), nil
}
