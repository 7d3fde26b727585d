package peer

import (
	cryptorand "crypto/rand"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/membership"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Config returns the configuration for an operation on a bucket. It uses the
// current layout and lists the nearest groups first.
func (p *Peer) Config(bucket string, id foci.ID, level foci.Level, deadline time.Duration) (quorum.Config, error) {
	cfg, _, err := p.config(bucket, id, level, path.Work{Deadline: deadline})
	return cfg, err
}

func (p *Peer) config(bucket string, id foci.ID, level foci.Level, work path.Work) (quorum.Config, path.Advice, error) {
	l := p.Layout()
	if l == nil {
		return quorum.Config{}, path.Advice{}, membership.NoLayout()
	}
	affinity := id.Prefix()
	if level == foci.One {
		affinity = rand.Uint64() // a replica that is stale or damaged must not serve every read
	}
	groups, advice := p.nearest(l, bucket, id, affinity, work)
	epoch, _ := l.PlannedBy(bucket)
	plan := l.PlanFor(bucket, epoch, groups)
	plan.Slow, plan.VerySlow = advice.Slow, advice.VerySlow
	return quorum.Config{
		Plan: plan, Level: level, Deadline: work.Deadline, Hedge: advice.Hedge,
		Hedging: quorum.Hedging{Budget: hedgeBudget{p}, Token: id.Prefix(), Escape: advice.Escape, Measured: advice.Measured, Bytes: work.Bytes},
		Clock:   func() int64 { return time.Now().UnixNano() }, Nonce: nonce, Name: p.names, NewSalt: newSalt,
	}, advice, nil
}

// Voucher returns [Config.Voucher].
func (p *Peer) Voucher() quorum.Voucher { return p.cfg.Voucher }

func newSalt() (s record.Salt) {
	_, _ = cryptorand.Read(s[:]) // never fails
	return s
}

// Nearest returns the groups of an object in the current layout, nearest owner
// first.
func (p *Peer) Nearest(bucket string, id foci.ID) []foci.Group {
	l := p.Layout()
	if l == nil {
		return nil
	}
	groups, _ := p.nearest(l, bucket, id, id.Prefix(), path.Work{})
	return groups
}

// nodeName returns the name of a node in the current layout.
func (p *Peer) nodeName(id foci.NodeID) string {
	if l := p.Layout(); l != nil {
		return l.NodeName(id)
	}
	return ""
}

// nearest returns the groups of an object, nearest owner first, and advice on hedging. The affinity
// argument decides which of several equally near owners comes first: see [path.Machine.Order].
func (p *Peer) nearest(l *layout.Snapshot, bucket string, id foci.ID, affinity uint64, work path.Work) ([]foci.Group, path.Advice) {
	groups := slices.Clone(l.GroupsOf(bucket))
	replicas := make([]path.Replica, len(groups), foci.MaxGroups)
	for i, g := range groups {
		backend, node, _ := l.Owner(g, id)
		replicas[i] = path.Replica{Group: g, Node: node, Backend: backend}
	}
	advice := p.paths.Order(affinity, replicas, work)
	return inQuorumFirst(l, id, replicas, groups[:0]), advice
}

// inQuorumFirst appends the group of each replica to the groups argument. Replicas that are out of
// quorum come last, because an operation that queried such a replica would have to wait for the
// hedging delay.
func inQuorumFirst(l *layout.Snapshot, id foci.ID, replicas []path.Replica, groups []foci.Group) []foci.Group {
	for _, merging := range [...]bool{false, true} {
		for i := range replicas {
			if g := replicas[i].Group; l.Merging(g, id.Prefix()) == merging {
				groups = append(groups, g)
			}
		}
	}
	return groups
}

// nonce returns a random number from the runtime's generator, which is seeded by the system and is
// unpredictable.
func nonce() uint64 {
	for {
		if n := rand.Uint64(); n != 0 {
			return n
		}
	}
}

// planner implements [oprunner.Layouts] for a Peer.
type planner struct{ *Peer }

// Route finds the node that a replica request targets, and the path to that
// node. It is called under the lock of any lane of the runner.
func (p planner) Route(t txn.Target, class foci.Class) (txn.Path, error) {
	l := p.Layout()
	if l == nil {
		return txn.Path{}, membership.NoLayout()
	}
	if !t.Backend.IsZero() {
		b := l.Backend(t.Backend)
		if b == nil {
			return txn.Path{}, foci.Errorf(foci.NoRoute, "backend %v is not in the layout of epoch %d", t.Backend, l.Epoch)
		}
		return p.hop(b.Node)
	}
	_, node, ok := l.Owner(t.Group, t.ID)
	if !ok {
		return txn.Path{}, foci.Errorf(foci.NoRoute, "group %d is not in the layout of epoch %d", t.Group, l.Epoch)
	}
	return p.hop(node)
}

// hop returns the current path to a node.
func (p planner) hop(node foci.NodeID) (txn.Path, error) {
	to, err := p.paths.Find(node)
	return txn.Path{Peer: to.Node, Relay: to.Relay}, err
}

// Nearest returns the groups of an object, nearest first.
func (p planner) Nearest(s *layout.Snapshot, bucket string, id foci.ID) []foci.Group {
	groups, _ := p.nearest(s, bucket, id, id.Prefix(), path.Work{})
	return groups
}

// Observe records a response time for the backend that owns the target. It ignores a response from any other backend.
func (p planner) Observe(t txn.Target, s path.Sample) {
	l := p.Layout()
	if l == nil {
		return
	}
	if backend, node, ok := l.Owner(t.Group, t.ID); ok && node == s.Node && (t.Backend.IsZero() || t.Backend == backend) {
		s.Group, s.Backend = t.Group, backend
		p.paths.Observe(s)
	}
}

// Need lets an operation wait for a newer layout.
func (p planner) Need(epoch foci.Epoch, deadline time.Duration, notify func(*layout.Snapshot)) {
	p.NeedLayout(epoch, deadline, notify)
}

// isUnlisted reports whether a member is not a node of the current layout.
func (p *Peer) isUnlisted(id foci.NodeID) bool {
	l := p.Layout()
	return l == nil || l.Node(id) == nil
}
