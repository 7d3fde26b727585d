package keeper

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// DefaultHeartbeat is Config.Heartbeat if that is zero.
const DefaultHeartbeat = 1500 * time.Millisecond

// Config says what a Keeper works with. All functions may be called at any time from
// several goroutines until Close has returned.
type Config struct {
	FS   vfs.FS
	Dir  string // of the node; a keeper has the directory keeper in it
	Node foci.NodeID
	Log  *slog.Logger

	// Heartbeat is the time without a word from the leader after which a keeper looks for
	// another one; 0: DefaultHeartbeat. A leader sends two or three messages in it.
	Heartbeat time.Duration

	// Idle is how long after its start a node that has no directory yet waits until it
	// becomes a keeper, unless a message or a proposal comes first: a cluster that lives
	// for seconds needs none.
	Idle time.Duration

	// Layout is the layout by which the node works now; nil: none yet.
	Layout func() *layout.Snapshot
	// Worked is the highest epoch of a layout by which a backend has worked, and of which the
	// node's layout does not know; 0, or nil: there is none.
	Worked func() foci.Epoch
	// Doubt returns why the node does not vote by its layout; nil, or if it is nil: it does.
	Doubt func() error
	// Call sends one message to the Keeper of another node and returns what Serve
	// returned there. Messages may be lost, repeated and reordered. They are at most
	// [MaxMessage] bytes long.
	Call func(ctx context.Context, to foci.NodeID, q []byte) ([]byte, error)
	// Adopt is told of committed layouts, in the order of their epochs but for those
	// that Propose learns of; some may be left out, and some told twice.
	Adopt func(*layout.Layout)
}

// MaxMessage is the largest message and the largest answer, in bytes.
const MaxMessage = maxChange + 1024

// Keeper is a node's part in changing the layout. All methods are safe for concurrent use.
type Keeper struct {
	c      Config
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	done   chan struct{} // closed when run has returned

	server  atomic.Pointer[server] // set by run alone; nil: this node is no keeper
	trouble atomic.Pointer[string] // why the server does not run; nil: it does, or need not
	wake    chan struct{}          // has room for one: run has something to do
	wanted  atomic.Bool            // a message or a proposal has come
	began   time.Time
	news    atomic.Bool   // a keeper is not among the servers, though the layout may be as before
	slots   chan struct{} // one for each proposal that this leader works on
}

// maxProposals is how many proposals a leader works on at a time.
const maxProposals = 4

// Start starts the Keeper of a node. It opens no file and takes no memory worth
// mentioning before the node is one of the keepers.
func Start(c Config) *Keeper {
	if c.Heartbeat == 0 {
		c.Heartbeat = DefaultHeartbeat
	}
	k := &Keeper{c: c, began: time.Now(), done: make(chan struct{}), wake: make(chan struct{}, 1), slots: make(chan struct{}, maxProposals)}
	k.ctx, k.cancel = context.WithCancel(context.Background())
	go k.run()
	return k
}

// Close stops the keeper and closes its files. Proposals that wait return an error.
func (k *Keeper) Close() error {
	k.cancel()
	<-k.done
	if s := k.server.Load(); s != nil {
		return s.stop()
	}
	return nil
}

// Adopted tells the keeper that the node works by another layout: it may be a keeper now,
// or no longer.
func (k *Keeper) Adopted() {
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// want ends the waiting of Config.Idle.
func (k *Keeper) want() {
	if !k.wanted.Load() && !k.wanted.Swap(true) {
		k.Adopted()
	}
}

// Serve answers a message that Call of the node from has sent. Errors are for that node.
func (k *Keeper) Serve(ctx context.Context, from foci.NodeID, q []byte) ([]byte, error) {
	if k.ctx.Err() != nil {
		return nil, foci.Errorf(foci.Closed, "the node stops")
	}
	if len(q) == 0 || len(q) > MaxMessage {
		return nil, foci.Errorf(foci.Protocol, "a message of %d bytes to a keeper, want 1 to %d", len(q), MaxMessage)
	}
	k.want()
	kind, body := q[0], q[1:]
	switch kind {
	case kindLook:
		r := codec.NewReader(body)
		asker := serverID{node: from}
		if r.Fixed(asker.birth[:]); r.Bad() {
			return nil, foci.Errorf(foci.Protocol, "a question of %d bytes to a keeper", len(body))
		}
		return k.look(asker).Append(nil), nil
	case kindPropose:
		var c change
		if err := codec.Unmarshal(body, &c); err != nil {
			return nil, err
		}
		return k.decide(ctx, &c).Append(nil), nil
	case kindAppend, kindVote, kindPreVote, kindSnapshot, kindElection:
		return k.serveRaft(ctx, kind, from, body)
	}
	return nil, foci.Errorf(foci.Protocol, "a message of unknown kind %d to a keeper", kind)
}

// serveRaft passes a message of another raft server on.
func (k *Keeper) serveRaft(ctx context.Context, kind byte, from foci.NodeID, body []byte) ([]byte, error) {
	s := k.server.Load()
	if s == nil || s.raft.Load() == nil {
		return nil, foci.Errorf(foci.NotReady, "node %v is no keeper, or not yet", k.c.Node)
	}
	if l := k.c.Layout(); l == nil || l.Node(from) == nil {
		return nil, foci.Errorf(foci.Denied, "node %v is not in the layout", from)
	}
	var m rpc
	if err := codec.Unmarshal(body, &m); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, k.c.Heartbeat) // its sender has given up then
	defer cancel()
	a, err := s.trans.receive(ctx, kind, from, &m, s.applied)
	if err != nil {
		return nil, err
	}
	return a.Append(nil), nil
}
