package peer

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/backoff"
)

const (
	setBucketTimeout = time.Minute // limit for SetBucket if the context has no earlier deadline
	maxAsked         = 32          // concurrent status requests
	maxNamed         = 8           // nodes listed in one error message
)

// pollBackoff sets the delay between the attempts of a layout change, and between the polls for its epoch.
var pollBackoff = backoff.Policy{First: 5 * time.Millisecond, Max: 500 * time.Millisecond}

// AnyNode runs the call function for one node after another, reachable nodes first, until a node
// responds.
func (p *Peer) AnyNode(call func(foci.NodeID) error) error {
	var reachable, unreachable []foci.NodeID
	for _, n := range p.Layout().Nodes {
		if l := p.Paths().Link(n.ID); l != nil && l.Up() {
			reachable = append(reachable, n.ID)
		} else {
			unreachable = append(unreachable, n.ID)
		}
	}
	var first error
	for _, n := range append(reachable, unreachable...) {
		err := call(n)
		k := foci.KindOf(err)
		if err == nil || Answered(err) && k != foci.NotReady || k != foci.Unreachable && !k.NotApplied() {
			return err
		}
		first = cmp.Or(first, err)
	}
	return first
}

// SetBucket changes the settings of a bucket in the layout. It retries while the keepers are busy with other changes.
// It returns once this process has the new layout, and so many owners have it that a write under an older layout cannot
// reach a majority for any object. The Watch may be nil.
func (p *Peer) SetBucket(ctx context.Context, c *layout.BucketChange, why string, w *Watch) error {
	return p.setBuckets(ctx, &status.ChangeRequest{SetBucket: c, Why: why}, []*layout.BucketChange{c}, w)
}

// setBuckets is like [Peer.SetBucket] for a request that makes the given changes.
func (p *Peer) setBuckets(ctx context.Context, q *status.ChangeRequest, changes []*layout.BucketChange, w *Watch) error {
	ctx, cancel := context.WithTimeout(ctx, setBucketTimeout)
	defer cancel()
	if err := p.CheckBucketChange(ctx, p.Layout(), changes...); err != nil {
		return err
	}
	epoch, err := p.changeIdempotently(ctx, p.senderOf(q, w))
	if err != nil {
		return err
	}
	var names []string
	var concernsGateways bool
	for _, c := range changes {
		names = append(names, c.Name)
		concernsGateways = concernsGateways || c.Compression != layout.NeverCompressed || c.Encryption != nil
	}
	if err := p.AwaitLayout(ctx, epoch, p.Now()+setBucketTimeout); err != nil {
		return errNotInEffect(names[0], "this client has not received the new layout", err)
	}
	if err := p.awaitOwnersOfEach(ctx, names, epoch, false); err != nil {
		return err
	}
	// Wait for all connected nodes, because each node's gateway uses these settings to decide whether to compress a
	// write before any replica sees the request.
	if concernsGateways {
		p.AwaitConnected(ctx, epoch)
	}
	return nil
}

// DefaultWhy is the reason in the layout history for a change whose caller has given none.
const DefaultWhy = "a client in Go"

// ChangeSettingOnce is like [Peer.ChangeSetting] for a change that is not safe to repeat. The Watch may be nil.
func (p *Peer) ChangeSettingOnce(ctx context.Context, q *status.ChangeRequest, w *Watch) error {
	var epoch foci.Epoch
	err := p.AnyNode(func(n foci.NodeID) (err error) {
		epoch, err = p.senderOf(q, w)(ctx, n)
		return err
	})
	if err != nil {
		return err
	}
	p.AwaitConnected(ctx, epoch)
	return p.AwaitLayout(ctx, epoch, p.Now()+setBucketTimeout)
}

// changeSender asks one node for a layout change, and returns the epoch of a layout that has the change.
type changeSender func(context.Context, foci.NodeID) (foci.Epoch, error)

// senderOf returns the changeSender for an administrator's request. The Watch may be nil.
func (p *Peer) senderOf(q *status.ChangeRequest, w *Watch) changeSender {
	return func(ctx context.Context, n foci.NodeID) (foci.Epoch, error) {
		done, err := w.ChangeLayout(ctx, p, n, q, false)
		if err != nil {
			return 0, err
		}
		return done.Epoch, nil
	}
}

// changeIdempotently requests a layout change that is safe to repeat. It retries while the keepers are busy,
// and after an unknown outcome.
func (p *Peer) changeIdempotently(ctx context.Context, send changeSender) (epoch foci.Epoch, err error) {
	for attempt := 0; ; attempt++ {
		err = p.AnyNode(func(n foci.NodeID) (err error) {
			epoch, err = send(ctx, n)
			return err
		})
		if err == nil {
			return epoch, nil
		}
		pause := pollBackoff.Delay(attempt)
		if k := foci.KindOf(err); k != foci.Busy && k != foci.StaleLayout && k != foci.OutcomeUnknown || !wait.For(ctx, pause+rand.N(pause)) {
			return 0, err
		}
	}
}

// CheckBucketChange fails with Unreachable if a change enables object lock, and a node of l does not respond. The lock takes effect
// only when every node has confirmed it. Vacated nodes need not respond.
func (p *Peer) CheckBucketChange(ctx context.Context, l *layout.Snapshot, changes ...*layout.BucketChange) error {
	enablesLock := func(c *layout.BucketChange) bool { return c.ObjectLock != nil && !l.IsLocked(c.Name) }
	if !slices.ContainsFunc(changes, enablesLock) {
		return nil
	}
	errs := make([]error, len(l.Nodes))
	var eg errgroup.Group
	eg.SetLimit(maxAsked)
	for i := range l.Nodes {
		eg.Go(func() error {
			errs[i] = whileUnreachable(ctx, func() error {
				_, err := p.epochOf(ctx, l.Nodes[i].ID)
				return err
			})
			return nil
		})
	}
	_ = eg.Wait() // The goroutines return no errors.
	var silent []string
	for i, n := range l.Nodes {
		if errs[i] != nil && !l.IsVacated(n.ID) {
			silent = append(silent, n.Name)
		}
	}
	if len(silent) == 0 {
		return nil
	}
	return &foci.Error{
		Kind: foci.Unreachable, Err: cmp.Or(errs...), Fix: "start these nodes or remove them from the layout",
		Msg: "enabling object lock for a bucket needs all nodes, but these nodes do not respond: " + nameList(silent),
	}
}

// epochOf returns the epoch of the layout that a node uses.
func (p *Peer) epochOf(ctx context.Context, node foci.NodeID) (foci.Epoch, error) {
	if node == p.cfg.Mesh.Node {
		return p.cfg.Layout.Epoch(), nil
	}
	var reported struct {
		Epoch foci.Epoch `json:"epoch"`
	}
	err := p.Ask(ctx, node, status.AskNode, &reported)
	return reported.Epoch, err
}

// AwaitOwners waits until enough owners of a bucket have the given epoch. For each object, the owners with an older
// layout then cannot form a majority. This process must already have that epoch.
func (p *Peer) AwaitOwners(ctx context.Context, bucket string, epoch foci.Epoch) error {
	return p.awaitOwners(ctx, p.Layout(), bucket, epoch, false)
}

// AwaitAllOwners is like [Peer.AwaitOwners], but waits for every node that stores one of the buckets.
func (p *Peer) AwaitAllOwners(ctx context.Context, buckets []string, epoch foci.Epoch) error {
	return p.awaitOwnersOfEach(ctx, buckets, epoch, true)
}

// awaitOwnersOfEach waits once for each set of buckets that have the same owners.
func (p *Peer) awaitOwnersOfEach(ctx context.Context, buckets []string, epoch foci.Epoch, all bool) error {
	type owners struct {
		sources  string
		isMoving bool
	}
	l, isDone := p.Layout(), map[owners]bool{}
	for _, bucket := range buckets {
		o := owners{layout.GroupList(l.SourcesOf(bucket)), l.RegroupOf(bucket) != nil}
		if isDone[o] {
			continue
		}
		if err := p.awaitOwners(ctx, l, bucket, epoch, all); err != nil {
			return err
		}
		isDone[o] = true
	}
	return nil
}

func (p *Peer) awaitOwners(ctx context.Context, l *layout.Snapshot, bucket string, epoch foci.Epoch, all bool) error {
	ctx, cancel := context.WithCancel(ctx)
	var polls sync.WaitGroup
	defer polls.Wait()
	defer cancel()
	// During a change of groups, every quorum contains a quorum of the source groups, both before and after each step.
	sources := l.SourcesOf(bucket)
	groups := sources
	if r := l.RegroupOf(bucket); r != nil && all { // A group that has left can still be read, or can return.
		groups = r.Involved
	}
	behind := make(map[foci.NodeID]bool)
	adopted := make(chan foci.NodeID, len(l.Nodes))
	for i := range l.Backends {
		if b := &l.Backends[i]; slices.Contains(groups, b.Group) && !behind[b.Node] {
			behind[b.Node] = true
			polls.Go(func() {
				if p.pollEpoch(ctx, b.Node, epoch) {
					adopted <- b.Node
				}
			})
		}
	}
	for all && len(behind) > 0 || !l.Fenced(sources, func(n foci.NodeID) bool { return !behind[n] }) {
		select {
		case n := <-adopted:
			delete(behind, n)
		case <-ctx.Done():
			var names []string
			for n := range behind {
				names = append(names, l.NodeName(n))
			}
			return errNotInEffect(bucket, "these nodes have not confirmed the new layout: "+nameList(names), context.Cause(ctx))
		}
	}
	return nil
}

// spreadTimeout limits how long a hung node can delay [Peer.AwaitConnected].
const spreadTimeout = 5 * time.Second

// AwaitConnected waits until the connected nodes have the given epoch, so that the next client finds the
// change on any of them. It gives up after spreadTimeout without an error, because the change is committed.
func (p *Peer) AwaitConnected(ctx context.Context, epoch foci.Epoch) {
	ctx, cancel := context.WithTimeout(ctx, spreadTimeout)
	defer cancel()
	var polls sync.WaitGroup
	for _, n := range p.Layout().Nodes {
		if p.Paths().IsUp(n.ID) {
			polls.Go(func() { p.pollEpoch(ctx, n.ID, epoch) })
		}
	}
	polls.Wait()
}

func errNotInEffect(bucket, why string, cause error) error {
	return &foci.Error{
		Kind: foci.OutcomeUnknown, Where: "bucket " + bucket, Err: cause,
		Msg: "the settings were changed, but may not apply to all writes yet: " + why,
		Fix: "run foci node ls to see which nodes are down, then repeat the change",
	}
}

// pollEpoch waits until a node reports at least the given epoch. It returns false if ctx ends first.
func (p *Peer) pollEpoch(ctx context.Context, node foci.NodeID, epoch foci.Epoch) bool {
	for attempt := 0; ; attempt++ {
		if reported, err := p.epochOf(ctx, node); err == nil && reported >= epoch {
			return true
		}
		if !wait.For(ctx, pollBackoff.Delay(attempt)) {
			return false
		}
	}
}

// nameList formats the first few names in sorted order.
func nameList(names []string) string {
	slices.Sort(names)
	if len(names) > maxNamed {
		return strings.Join(names[:maxNamed], ", ") + " and others"
	}
	return strings.Join(names, ", ")
}
