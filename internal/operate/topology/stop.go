package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/report"
)

// ClusterState is the input of [ClusterState.CheckStop]. Collect the reports before the layout, because a backend that
// has lost its data reports itself as ready once its refill is in the layout.
type ClusterState struct {
	Layout  *layout.Snapshot
	Nodes   []peer.NodeStatus // Nodes has the reports. A node without a report counts as down.
	Keepers []KeeperStatus
}

// StopVerdict says whether some nodes can be stopped together.
type StopVerdict struct {
	Nodes   []string `json:"nodes"`
	CanStop bool     `json:"can_stop"`
	// WaitingHelps reports that the nodes cannot be stopped now, but can be stopped once the cluster is healthy.
	WaitingHelps bool     `json:"waiting_helps"`
	Reasons      []string `json:"reasons,omitempty"`  // Reasons says what would stop working.
	WaitFor      []string `json:"wait_for,omitempty"` // WaitFor lists the conditions that must end first.
	Warnings     []string `json:"warnings,omitempty"` // Warnings lists the effects that do not forbid the stop.

	// Needed reports that a bucket or the keepers would stop working without the nodes, although a healthy cluster
	// could spare them.
	Needed bool `json:"-"`
	// NeededLater reports that a bucket or the keepers have already stopped working, and will need the nodes once they
	// recover. One missed status request has the same effect as an outage.
	NeededLater bool `json:"-"`
}

// maxListed is the number of reasons or conditions after which a text omits the rest.
const maxListed = 5

// Why returns the reasons and the conditions to wait for in one line.
func (v *StopVerdict) Why() string {
	if len(v.WaitFor) == 0 {
		return shortList(v.Reasons)
	}
	return shortList(v.Reasons) + ", because " + shortList(v.WaitFor)
}

func shortList(texts []string) string { return strings.Join(FirstOf(texts, maxListed), "; ") }

// A handicap is a condition that keeps a backend from taking a stopped backend's place in quorums.
type handicap uint8

const (
	unavailable handicap = 1 << iota // unavailable means that the backend is down, has failed or is being refilled.
	takingOver                       // takingOver means that the backend is out of quorum for the token ranges of its move.
	lagging                          // lagging means that the backend is out of quorum for unknown token ranges or objects.
	readOnly
	incomplete // incomplete means that the backend lacks shards.
	damaged    // damaged means that the backend has damaged records, which another backend may have intact.
	keyless    // keyless means that the backend's node lacks a master key.
	stopping

	merging = takingOver | lagging
)

// stopCheck is one call of [ClusterState.CheckStop].
type stopCheck struct {
	*ClusterState
	stopped   []foci.NodeID
	handicaps map[foci.BackendID]handicap
	causes    map[foci.BackendID]string // causes describes the handicaps other than stopping.
	finalRing *ring.Ring                // finalRing is the ring after all moves.

	verdict   StopVerdict
	permanent bool // permanent reports that even a healthy cluster cannot spare the nodes.
}

// CheckStop decides whether the cluster works without the given nodes. Every token range of every bucket, and of the
// default groups, must keep a quorum and enough shards. The keepers must keep their majority.
//
// The check is conservative: a manually placed backend that is out of quorum for some token ranges counts as out of
// quorum for all.
func (s *ClusterState) CheckStop(nodes []foci.NodeID) (*StopVerdict, error) {
	final, err := s.Layout.Forecast().Ring()
	if err != nil {
		return nil, err
	}
	c := &stopCheck{ClusterState: s, stopped: nodes, finalRing: final}
	for _, id := range nodes {
		c.verdict.Nodes = append(c.verdict.Nodes, s.Layout.NodeName(id))
	}
	c.findHandicaps()
	c.findLaggards()
	placements := byPlacement(s.Layout)
	for _, buckets := range placements {
		c.checkPlacement(buckets)
	}
	c.checkViewpoints(placements)
	c.checkKeepers()
	v := &c.verdict
	v.CanStop = len(v.Reasons) == 0
	v.WaitingHelps = !v.CanStop && !c.permanent
	if c.allUnavailable() {
		v.Needed, v.NeededLater = false, false
	}
	return v, nil
}

func (c *stopCheck) findHandicaps() {
	reports := map[foci.NodeID]*report.NodeReport{}
	for i := range c.Nodes {
		reports[c.Nodes[i].ID] = c.Nodes[i].Node
	}
	c.handicaps, c.causes = map[foci.BackendID]handicap{}, map[foci.BackendID]string{}
	for i := range c.Layout.Backends {
		b := &c.Layout.Backends[i]
		c.handicaps[b.ID], c.causes[b.ID] = handicapOf(c.Layout, b, reports[b.Node])
		if slices.Contains(c.stopped, b.Node) {
			c.handicaps[b.ID] |= stopping
		}
	}
}

// findLaggards marks the backends of each node whose layout is older than another node's. Those backends refuse the
// requests that use the newer layout. Only the check for a stop counts this lag, because every layout change causes a
// short lag.
func (c *stopCheck) findLaggards() {
	var newest foci.Epoch
	for i := range c.Nodes {
		if n := c.Nodes[i].Node; n != nil {
			newest = max(newest, n.Epoch)
		}
	}
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Node != nil && n.Node.Epoch < newest {
			c.addHandicap(n.ID, merging, "node "+c.Layout.NodeName(n.ID)+" has an outdated layout")
		}
	}
}

// addHandicap adds a handicap to all backends of a node.
func (c *stopCheck) addHandicap(node foci.NodeID, h handicap, cause string) {
	for _, b := range c.Layout.BackendsOf(node) {
		c.handicaps[b.ID] |= h
		c.causes[b.ID] = cmp.Or(c.causes[b.ID], cause)
	}
}

// handicapOf returns a backend's handicaps, and describes the worst handicap. The report is nil if the node is down.
func handicapOf(l *layout.Snapshot, b *layout.Backend, n *report.NodeReport) (handicap, string) {
	node := "node " + l.NodeName(b.Node)
	switch {
	case n == nil:
		return unavailable, node + " is down"
	case n.NotVoting != "" || n.DirHung != "":
		return unavailable, node + " is out of quorum"
	}
	name := "backend " + b.ID.Short() + " of " + node
	if l.IsPlanned(b) {
		name = "disk " + b.Disk.Short() + " of " + node
	}
	at := slices.IndexFunc(n.Backends, func(r report.BackendReport) bool { return r.ID == b.ID })
	if at < 0 || n.Backends[at].NotReady != "" || n.Backends[at].Hung {
		return unavailable, name + " is not ready"
	}
	var move report.MoveReport
	if i := slices.IndexFunc(n.Moves, func(m report.MoveReport) bool { return m.Backend == b.ID }); i >= 0 {
		move = n.Moves[i] // The node may have a newer layout.
	}
	m, r := l.MoveTo(b.ID), &n.Backends[at]
	var h handicap
	var cause string
	switch {
	case move.Stuck && move.Merging:
		return unavailable, "the move to " + name + " is stuck (see foci doctor)"
	case move.Lost || m != nil && !m.Birth.IsZero():
		return unavailable, name + " is being refilled"
	case l.IsPlanned(b) && n.Epoch <= l.Epoch: // Most disks can be merging at once, each in different ranges.
		if m != nil && m.Switched != 0 {
			h, cause = takingOver, name+" is taking over token ranges"
		}
	case move.Merging || m != nil && m.Switched != 0:
		return merging, name + " is taking over token ranges"
	}
	if r.MissingShards > r.LostRecords { // Ignore lost records, because stopping the nodes cannot harm them.
		h, cause = h|incomplete, name+" is rebuilding shards"
	}
	if r.Damaged > r.Irreparable {
		h, cause = h|damaged, name+" has damaged records (see foci doctor)"
	}
	if n.KeyError != "" {
		h, cause = h|keyless, node+" lacks a master key"
	}
	if r.ReadOnly != "" {
		h, cause = h|readOnly, name+" takes no writes"
	}
	if r.Unconfirmed > 0 {
		h, cause = h|merging, name+" has objects in doubt (see foci doctor)"
	}
	return h, cause
}

// byPlacement groups the buckets that depend on the same backends. The first list of buckets starts with "", which
// stands for the default groups.
func byPlacement(l *layout.Snapshot) (all [][]string) {
	index := map[string]int{}
	for _, name := range append([]string{""}, l.ReportedBuckets()...) {
		if l.Buckets[name].Removed {
			continue
		}
		key := fmt.Sprint(l.GroupsOf(name), l.RegroupOf(name) != nil, l.SchemeOf(name))
		if _, known := index[key]; !known {
			index[key] = len(all)
			all = append(all, nil)
		}
		all[index[key]] = append(all[index[key]], name)
	}
	return all
}

// without returns a health that treats each backend with any of the given handicaps as failed.
func (c *stopCheck) without(mask handicap) layout.Health {
	h := layout.Health{Failed: map[foci.BackendID]bool{}, Merging: map[foci.BackendID][]layout.TokenRange{}}
	for id, has := range c.handicaps {
		if has&mask == takingOver {
			h.Merging[id] = c.Layout.MoveTo(id).TokenRanges
		} else if has&mask != 0 {
			h.Failed[id] = true
		}
	}
	return h
}

// quorumSets returns the sets of groups in which a bucket needs a quorum. A change of groups continues while nodes
// are down, and its last step may still depend on the previous groups.
func (c *stopCheck) quorumSets(bucket string) [][]foci.Group {
	r := c.Layout.RegroupOf(bucket)
	if r == nil {
		return [][]foci.Group{c.Layout.GroupsOf(bucket)}
	}
	sets := append(c.Layout.Forecast().RemainingSets(), r.Groups)
	if len(r.Previous) > 0 {
		sets = append(sets, r.Previous)
	}
	return sets
}

// checkPlacement checks buckets that have the same placement.
func (c *stopCheck) checkPlacement(buckets []string) {
	l, bucket := c.Layout, buckets[0]
	out := unavailable | merging | stopping
	if l.Tolerance(l.GroupsOf(bucket), c.without(unavailable|readOnly)).Nodes >= 0 { // Otherwise writes have already stopped.
		out |= readOnly
	}
	if c.stopsKeyHolder() { // A node that lacks a key may need a restart to get the key.
		out |= keyless
	}
	unreadable := out&^readOnly | damaged
	sets, loss := c.quorumSets(bucket), ""
	switch {
	case slices.ContainsFunc(sets, func(groups []foci.Group) bool { return l.Tolerance(groups, c.without(out)).Nodes < 0 }):
		loss = "no quorum"
	case l.SchemeOf(bucket) != nil && l.BucketTolerance(bucket, c.without(unreadable|incomplete), nil).DataNodes < 0:
		loss, out = "too few shards", unreadable|incomplete
	case c.anyHas(damaged) && l.Tolerance(l.GroupsOf(bucket), c.without(unreadable)).DataNodes < 0:
		loss, out = "no intact replica", unreadable
	default:
		return
	}
	subject := Subject(l.IsAutomatic(), bucket)
	if bucket != "" && len(buckets) > 1 {
		subject = fmt.Sprintf("%s and %d more", subject, len(buckets)-1)
	}
	if c.isAlwaysNeeded(l.TargetOf(bucket)) {
		c.permanent = true
		c.verdict.Reasons = append(c.verdict.Reasons, subject+" would have "+loss+" even in a healthy cluster")
		return
	}
	c.verdict.Reasons = append(c.verdict.Reasons, subject+" would have "+loss)
	if c.stopsWorkingBackend(slices.Concat(sets...)) {
		c.markNeeded(c.works(bucket))
	}
	c.explain(bucket, slices.Concat(sets...), out)
}

// isAlwaysNeeded reports whether a placement needs the stopping nodes even in a healthy cluster.
func (c *stopCheck) isAlwaysNeeded(p layout.Placement) bool {
	l, spare := c.Layout, len(p.Groups)-p.Needed()
	if len(l.Moves) > 0 && l.IsPlannedGroup(p.Groups[0]) { // Further rounds of moves may spread the ranges over the nodes.
		holders := map[foci.NodeID]bool{}
		for i := range l.Backends {
			if b := &l.Backends[i]; b.IsMain() && !b.Leaving {
				holders[b.Node] = true
			}
		}
		if len(c.stopped)*len(p.Groups) <= spare*len(holders) {
			return false
		}
	}
	healthy := p.ToleranceOn(c.finalRing, c.without(stopping))
	return min(healthy.Nodes, healthy.DataNodes) < 0
}

// stopsKeyHolder reports whether a stopping node runs and has all master keys.
func (c *stopCheck) stopsKeyHolder() bool {
	return slices.ContainsFunc(c.Nodes, func(n peer.NodeStatus) bool {
		return n.Node != nil && n.Node.KeyError == "" && slices.Contains(c.stopped, n.ID)
	})
}

// markNeeded records that a bucket or the keepers need the nodes. The argument reports whether they work at the moment.
func (c *stopCheck) markNeeded(works bool) {
	if works {
		c.verdict.Needed = true
	} else {
		c.verdict.NeededLater = true
	}
}

// works reports whether a bucket is available now, before the nodes in question are stopped.
func (c *stopCheck) works(bucket string) bool {
	return c.Layout.BucketTolerance(bucket, c.without(unavailable), nil).Nodes >= 0
}

func (c *stopCheck) stopsWorkingBackend(groups []foci.Group) bool {
	return slices.ContainsFunc(c.Layout.Backends, func(b layout.Backend) bool {
		return slices.Contains(groups, b.Group) && len(b.Points) > 0 && c.handicaps[b.ID]&(stopping|unavailable) == stopping
	})
}

// allUnavailable reports whether the stopping nodes have backends, and all of these backends are unavailable. It ignores
// reservations, which hold no data.
func (c *stopCheck) allUnavailable() (all bool) {
	for id, h := range c.handicaps {
		if _, isReservation := c.Layout.Backend(id).Reservation(); isReservation {
			continue
		}
		if h&(stopping|unavailable) == stopping {
			return false
		}
		all = all || h&stopping != 0
	}
	return all
}

// explain lists the conditions that keep the other nodes from serving a bucket without the stopping nodes.
func (c *stopCheck) explain(bucket string, groups []foci.Group, mask handicap) {
	explained := false
	for i := range c.Layout.Backends {
		b := &c.Layout.Backends[i]
		if h := c.handicaps[b.ID]; h&stopping == 0 && h&mask != 0 && len(b.Points) > 0 && slices.Contains(groups, b.Group) {
			c.waitFor(c.causes[b.ID])
			explained = true
		}
	}
	switch {
	case c.Layout.IsChanging(bucket) && c.Layout.IsAutomatic():
		c.waitFor("a change of the redundancy is running")
	case c.Layout.IsChanging(bucket):
		c.waitFor("a change of groups or of an erasure code is running")
	case !explained:
		c.waitFor("data is still moving to other nodes")
	}
}

func (c *stopCheck) waitFor(condition string) {
	if !slices.Contains(c.verdict.WaitFor, condition) {
		c.verdict.WaitFor = append(c.verdict.WaitFor, condition)
	}
}

// checkKeepers refuses a stop if the keepers would lose their majority and waiting would avoid that loss. An
// unavoidable loss is only a warning, because reads and writes need no keepers.
func (c *stopCheck) checkKeepers() {
	started := slices.ContainsFunc(c.Keepers, func(k KeeperStatus) bool { return k.Joined })
	keepers := "the keepers"
	if c.Layout.IsAutomatic() {
		keepers = "the voting nodes"
	}
	var voting, staying, stayingVoters int
	var absent []string
	for _, k := range c.Keepers {
		votes, stays := k.Up && (k.Joined || !started), !slices.Contains(c.stopped, k.ID)
		if votes {
			voting++
		}
		if !stays {
			continue
		}
		staying++
		switch name := c.Layout.NodeName(k.ID); {
		case votes:
			stayingVoters++
		case k.Up:
			absent = append(absent, "node "+name+" has not rejoined "+keepers)
		default:
			absent = append(absent, "node "+name+" is down")
		}
	}
	v := &c.verdict
	switch majority := len(c.Keepers)/2 + 1; {
	case stayingVoters >= majority:
	case voting < majority && stayingVoters == voting:
		v.Warnings = append(v.Warnings, keepers+" have no majority, so the layout cannot change and no refill can finish")
	case staying < majority:
		v.Warnings = append(v.Warnings, keepers+" lose their majority, so the layout cannot change until the nodes return with their disks")
	default:
		v.Reasons = append(v.Reasons, keepers+" would have no majority")
		c.markNeeded(voting >= majority && c.works(""))
		for _, condition := range absent {
			c.waitFor(condition)
		}
	}
}
