package localcluster

import (
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/base/wait"
)

// Runner runs the processes of a local cluster.
type Runner struct {
	Respawn bool                 // restart a node when its process exits
	Command func(Node) *exec.Cmd // returns the command that runs a node

	// OnEvent is called for each [Event]. The calls never overlap.
	OnEvent func(Event) error

	// OnLine is called for each line that a node writes to standard error, from
	// several goroutines at once.
	OnLine func(Node, string)

	eventMu sync.Mutex // held while OnEvent runs

	mu      sync.Mutex        // guards the fields below
	running map[string]*child // by node name; nil while no node may be started
}

// Kinds of events.
const (
	Ready   = "ready"   // all nodes are serving
	Exit    = "exit"    // a node's process has ended
	Respawn = "respawn" // a node was restarted
	Failed  = "failed"  // a node could not be restarted
	Removed = "removed" // a node is not started, because it has been removed from the cluster
)

// Event reports a state change of a local cluster.
type Event struct {
	Kind  string
	Nodes []Node // all nodes for Ready; otherwise the affected node
	Err   error  // the cause of an Exit or Failed event; nil after a clean exit

	// Context is the name of the context that was saved for the cluster. ContextErr is the error if
	// saving failed. Both are set only for Ready.
	Context    string
	ContextErr error
}

// readyTimeout bounds how long the nodes may take to recover and serve.
const readyTimeout = 2 * time.Minute

// Run starts the cluster, reports Ready once all nodes serve, and stops the nodes
// when ctx ends.
func (r *Runner) Run(ctx context.Context, l *Spec) error {
	nodes, release, err := l.prepare()
	if err != nil {
		return err
	}
	defer func() { _ = release() }() // the process is about to end
	nodes = slices.DeleteFunc(nodes, func(n Node) bool { return r.skips(l, n) })
	if len(nodes) == 0 {
		return invalid("all nodes in %s have been removed from their cluster: choose another directory with --dir", l.Dir)
	}
	nodes[0].IsFirst = true
	r.running = map[string]*child{}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var watchers sync.WaitGroup
	defer watchers.Wait()
	defer r.stopAll()
	for i := range nodes {
		c, err := r.start(nodes[i])
		if err != nil {
			return err
		}
		nodes[i] = c.node
		watchers.Go(func() { r.watch(ctx, l, c) })
	}
	if err := r.awaitAll(ctx, nodes); err != nil {
		if ctx.Err() != nil {
			return nil // interrupted
		}
		return err
	}
	// The saved context includes the removed nodes, so that its name does not change, and so that it still matches a
	// --remote that lists those nodes.
	name, contextErr := l.saveContext(l.members())
	if err := r.event(Event{Kind: Ready, Nodes: nodes, Context: name, ContextErr: contextErr}); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

// prepare validates the spec, locks the directory and writes the files of the nodes. The release
// function unlocks the directory.
func (l *Spec) prepare() (nodes []Node, release func() error, err error) {
	if err := l.Validate(); err != nil {
		return nil, nil, err
	}
	if l.Dir, err = filepath.Abs(l.Dir); err != nil {
		return nil, nil, err
	}
	if err := l.checkNotRunning(); err != nil { // checked first: a clearer error than "port in use"
		return nil, nil, err
	}
	if err := l.claim(func() error { return portsFree(l.members()) }); err != nil {
		return nil, nil, err
	}
	if release, err = l.lockRunFile(); err != nil {
		return nil, nil, err
	}
	nodes = l.members() // The directory may have supplied the groups.
	if err := l.create(nodes); err != nil {
		return nil, nil, errors.Join(err, release())
	}
	return nodes, release, nil
}

// skips reports whether a node must not be started, and sends a Removed event in that case.
func (r *Runner) skips(l *Spec, n Node) bool {
	if !l.isRemoved(n) {
		return false
	}
	_ = r.event(Event{Kind: Removed, Nodes: []Node{n}})
	return true
}

func (r *Runner) start(n Node) (*child, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running == nil {
		return nil, context.Canceled
	}
	c, err := spawn(n, r.Command, r.OnLine)
	if err == nil {
		r.running[n.Name] = c
	}
	return c, err
}

// stopAll stops all nodes concurrently and prevents further restarts.
func (r *Runner) stopAll() {
	r.mu.Lock()
	running := r.running
	r.running = nil
	r.mu.Unlock()
	var all sync.WaitGroup
	for _, c := range running {
		all.Go(c.stop)
	}
	all.Wait()
}

func (r *Runner) stopping() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.running == nil
}

// respawnDelay keeps a node that fails at startup from restarting in a busy loop.
const respawnDelay = time.Second

// watch reports when a node exits, and restarts the node if Respawn is set.
func (r *Runner) watch(ctx context.Context, l *Spec, c *child) {
	for {
		<-c.ended
		if ctx.Err() != nil || r.stopping() {
			return
		}
		_ = r.event(Event{Kind: Exit, Nodes: []Node{c.node}, Err: c.err})
		if !r.Respawn || r.skips(l, c.node) {
			return
		}
		if !wait.For(ctx, respawnDelay) {
			return
		}
		next, err := r.start(c.node)
		if err != nil {
			if ctx.Err() == nil {
				_ = r.event(Event{Kind: Failed, Nodes: []Node{c.node}, Err: err})
			}
			return
		}
		c = next
		_ = r.event(Event{Kind: Respawn, Nodes: []Node{c.node}})
	}
}

func (r *Runner) awaitAll(ctx context.Context, nodes []Node) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	for i, n := range nodes {
		r.mu.Lock()
		c := r.running[n.Name]
		r.mu.Unlock()
		if err := c.awaitReady(ctx); err != nil {
			return err
		}
		nodes[i].S3, nodes[i].S3CA = c.s3, c.s3CA
	}
	return nil
}

func (r *Runner) event(e Event) error {
	r.eventMu.Lock()
	defer r.eventMu.Unlock()
	return r.OnEvent(e)
}
