package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/foci-store/foci"
	production "github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
	"github.com/foci-store/foci/internal/testing/sim/engine"
	"github.com/foci-store/foci/internal/testing/sim/simmesh"
)

// wallStart is the wall clock at virtual time 0. It is high enough that a clock that runs an hour
// behind is still positive.
const wallStart = int64(24 * time.Hour)

// cluster holds all state of one run.
type cluster struct {
	*engine.Network
	*workload
	mesh               *simmesh.Mesh
	mutant             Mutant
	forwards           bool       // clients send payloads through forwarders
	regroups           bool       // the bucket's groups change
	refills            bool       // disks are often lost, and are replaced in turn after the other faults
	replacesDisks      bool       // the other faults have ended, and the disks are being replaced
	inPlaceRate        float64    // probability that a confirmation cannot store the content again
	groups             int        // number of replica groups, including those that the bucket does not use
	clockRand          *rand.Rand // random source for clock faults and forged records
	ambush             *ambush    // scripted compare-and-set scenario; nil in most runs
	nodes              []*node
	clients            []*client
	layouts            map[foci.Epoch]*layout
	epoch              foci.Epoch // epoch of the newest layout
	pageSize           int        // entries per Fetch response; small, to exercise paging
	history            []check.Op
	destroyedUpTo      map[foci.ID]foci.Version // newest version that was destroyed with a tombstone
	destroyedTombstone map[foci.ID]foci.Version // newest tombstone that was destroyed
	destroyedUnder     map[foci.ID]foci.Epoch   // destroyedUnder identifies the owners that destroyed that tombstone, by the epoch at which they took over the range.
	faultsEnded        bool                     // faults have ended
	keepersDownUntil   time.Duration            // the layout keepers accept no change before this time
	busyRate           float64                  // share of requests that a node refuses
	stallDoublings     int                      // how often a stall timeout doubles; usually never, to cause many resends
	detectsSkew        bool                     // nodes detect their own clock skew
	slowSyncRate       float64                  // share of fsyncs that take up to half a second
	relayFailureRate   float64                  // share of requests that lose their relay midway
	// appliedStores holds the requests that stored a record on a replica. rejectedStores holds the
	// requests whose sender was told that they had no effect and never will.
	appliedStores  map[*wire.Store]bool
	rejectedStores []*wire.Store
	versions       versionState
	uploads        uploadState
	regrouping     regroupState
	coding         codeState
	following      *mirror     // following is nil in a run without a mirror.
	healing        *healingRun // healing is nil in a run without automatic healing.
	reclaiming     *reclaimRun // reclaiming is nil in a run that destroys only tombstones.
	startedVoids   []startedVoid
	states         map[string]content // content of each key, as last seen by a client
	tokens         uint64             // number of fencing tokens granted
	quorumErr      error              // the first acknowledged write that a quorum of replicas lacked
	failsFast      bool               // failsFast reports that operations do not wait for long outages; see [Outages].
	atQuota        bool               // atQuota reports that replicas refuse writes at random; see [Quotas].
	listErr        error              // the first wrong result of a listing
	completionErr  error              // error for the first operation that did not end exactly once by its deadline
	Counts
}

func (c *cluster) failCompletion(format string, args ...any) {
	if c.completionErr == nil {
		c.completionErr = fmt.Errorf("promise E: "+format, args...)
	}
}

const (
	maxGroups   = 7
	spares      = 2   // extra nodes that layout changes can move data to
	maxNodes    = 15  // limit for the hosts and the first disks of a run with healing
	topGroup    = 15  // highest number that automatic placement may give a group
	maxBackends = 250 // limit for all backends that a run ever has; the endpoints of the callers follow
	callers     = 4
)

// drawGroups picks the number of groups, usually 3, from a separate random source.
func drawGroups(seed uint64) int {
	return []int{1, 2, 2, 5, 5, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3}[rand.New(rand.NewPCG(seed, 0x67727073)).IntN(16)]
}

// drawAlike decides, from a separate random source, whether all route tables are equally good.
func drawAlike(seed uint64) bool { return rand.New(rand.NewPCG(seed, 0x6c616e65)).IntN(16) == 0 }

func newCluster(seed uint64, v Mutant) *cluster {
	world, refills := engine.New(seed, 0x666f6369), seed%Heals >= Refills
	heals, lists := seed%Lists >= Heals, seed%Outages >= Lists
	failsFast, places, reclaims := seed%Places >= Outages, seed%Reclaims >= Places, seed%Quotas >= Reclaims
	atQuota := seed >= Quotas
	forwards, feeds := seed%Feeds >= Forwards, seed%Refills >= Feeds
	regroups := seed%Forwards >= Regroups || seed%Regroups >= Codes
	seed %= Regroups
	c := &cluster{
		Network: engine.NewNetwork(world), workload: workloadOf(seed), forwards: forwards, regroups: regroups, refills: refills,
		failsFast: failsFast, atQuota: atQuota, mutant: v, groups: drawGroups(seed), epoch: 1, clockRand: newClockRand(seed), ambush: newAmbush(seed, regroups),
		destroyedUpTo:      map[foci.ID]foci.Version{},
		destroyedTombstone: map[foci.ID]foci.Version{},
		destroyedUnder:     map[foci.ID]foci.Epoch{},
		states:             map[string]content{},
		versions:           newVersionState(),
		uploads:            uploadState{manifests: map[foci.Version]*record.Record{}, freedAt: map[string]time.Duration{}},
		appliedStores:      map[*wire.Store]bool{},
	}
	if reclaims {
		c.reclaiming = newReclaimRun(c)
	}
	if lists {
		c.workload = &listed
	}
	if feeds {
		c.following = newMirror()
	}
	if heals || places { // These runs need the same rules as changes of groups, such as restarting a move when its sources change.
		c.healing = &healingRun{cluster: c, changesGroups: regroups && !c.codes, groupBytes: groupBytes, byID: map[foci.BackendID]*drive{}}
		c.regroups, c.ambush = true, nil
		c.healing.subject = bucket
		if c.codes && !places && followsDefault(seed) {
			c.healing.subject = production.DefaultBucket
		}
	}
	if places {
		c.healing.placing = &placementRun{healingRun: c.healing}
	}
	c.coding.resizes = c.codes && seed%Swaps >= MinSizes
	c.coding.isWide = c.codes && seed%MinSizes >= Wide
	c.coding.recodes = c.codes && seed%Wide >= Recodes
	first := c.firstLayout()
	c.layouts = map[foci.Epoch]*layout{1: first}
	c.drawRates()
	c.stallDoublings = []int{-1, -1, -1, -1, 2}[c.Rand.IntN(5)]
	c.detectsSkew = c.Chance(0.2)
	c.pageSize = 1 + c.Rand.IntN(5)
	if v == DestroyMoving {
		c.pageSize = 1
	}
	c.drawTables()
	c.uploads.inParts = seed%4 == 2
	c.mesh = simmesh.New(c.Network, c.drawLinks(seed))
	c.addNodes(first)
	c.startProcesses()
	return c
}

// startProcesses prepares the nodes, and starts their hint services and the clients.
func (c *cluster) startProcesses() {
	for _, n := range c.nodes {
		n.clock = c.skew()
		n.resetForwarder()
	}
	for _, n := range c.nodes {
		n.hints = newHintService(n)
	}
	for i := range callers {
		c.clients = append(c.clients, newClient(c, i, nil))
	}
	for _, cl := range c.allClients() {
		cl.proc.Start()
	}
}

// addNodes creates the nodes of the first layout.
func (c *cluster) addNodes(first *layout) {
	count := c.groups + spares
	if c.healing != nil {
		count = len(c.healing.drives)
	}
	for at := range engine.Endpoint(count) {
		n := c.addNode()
		n.up = true
		n.beginAt(1)
		for tokenRange := range ranges {
			n.inSync[tokenRange] = first.groupOf(at, tokenRange) != 0
		}
	}
}

// addNode creates a stopped node at the next endpoint.
func (c *cluster) addNode() *node {
	at := engine.Endpoint(len(c.nodes))
	n := &node{cluster: c, at: at, proc: c.mesh.Add(at, true), disk: newStore(c.mutant), flights: &claims.Flights{}}
	n.conversions, n.pulledStubs = map[recordKey]*queued{}, map[recordKey]bool{}
	if c.healing != nil {
		n.drive = c.healing.drives[at]
		n.drive.node = n
	}
	c.nodes = append(c.nodes, n)
	return n
}

// beginAt sets the epoch at which a new directory starts.
func (n *node) beginAt(e foci.Epoch) { n.epoch, n.disk.epoch, n.disk.logged = e, e, e }

// drawRates picks how often messages, requests and fsyncs fail or are slow.
func (c *cluster) drawRates() {
	c.Loss = c.Rand.Float64() * 0.06
	c.Doubled = c.Rand.Float64() * 0.1
	c.Slow = c.Rand.Float64() * 0.08
	c.busyRate = c.Rand.Float64() * 0.04
	c.slowSyncRate = c.Rand.Float64() * c.Rand.Float64() * 0.4
	c.relayFailureRate = c.Rand.Float64() * 0.03
}

// firstLayout returns the layout of epoch 1. It adds unused groups if the run changes groups.
func (c *cluster) firstLayout() *layout {
	if c.healing != nil {
		return c.healing.firstLayout()
	}
	l := &layout{changedAt: [ranges][topGroup + 1]foci.Epoch{{1}, {1}}}
	for g := range c.groups {
		l.set = append(l.set, foci.Group(g+1))
	}
	if c.regroups {
		c.groups = maxGroups - 1
		l.set = c.drawSet()
	}
	if c.codes {
		c.groups = maxGroups
		if c.coding.isWide {
			c.groups = []int{7, 7, 7, 7, 8, 9, 9, 12}[c.Rand.IntN(8)]
		}
		c.firstCoding(l)
	}
	l.groups = c.groups
	for tokenRange := range ranges {
		for g := range c.groups {
			l.owners[tokenRange][g+1] = engine.Endpoint(g)
		}
	}
	return l
}

// drawLinks picks a random configuration for the links of a run.
func (c *cluster) drawLinks(seed uint64) simmesh.Config {
	return simmesh.Config{
		Mutants: c.mutant.links(),
		Direct:  c.lists || c.versioned || c.journal || c.regroups || c.refills || c.following != nil,
		Linked:  c.Rand.IntN(5) == 0,
		Eager:   c.Rand.IntN(2) == 0,
		Alike:   drawAlike(seed),
		Rough:   []float64{0, 0.002, 0.01, 0.05}[c.Rand.IntN(4)],
		Full:    c.Rand.Float64() * 0.02,
	}
}

// allTables lists the simulated route tables.
var allTables = []foci.Table{0, 1}

// drawTables assigns processes to route tables at random. In most runs, some clients and nodes
// can reach others only through a relay. At least one node is in every table in use.
func (c *cluster) drawTables() {
	one := c.Chance(0.3)
	draw := func(at engine.Endpoint) {
		switch k := c.Rand.IntN(4); {
		case one:
			c.Tables[at] = allTables[:1]
		case k < 2:
			c.Tables[at] = allTables[k : k+1]
		default:
			c.Tables[at] = allTables
		}
	}
	for i := range c.groups + spares {
		draw(engine.Endpoint(i))
	}
	for i := range callers {
		draw(engine.Endpoint(maxBackends + i))
	}
	if !one {
		c.Tables[engine.Endpoint(c.Rand.IntN(c.groups+spares))] = allTables
	}
}

// allClients returns all processes that have channels to nodes: clients and nodes.
func (c *cluster) allClients() []*client {
	all := slices.Clone(c.clients)
	for _, n := range c.nodes {
		all = append(all, n.hints.client)
	}
	return all
}

// skew returns a random clock offset, which is usually small.
func (c *cluster) skew() time.Duration {
	switch c.Rand.IntN(8) {
	case 0:
		return time.Hour
	case 1:
		return -time.Hour
	case 2, 3:
		return c.Between(-time.Second, time.Second)
	default:
		return c.Between(-5*time.Millisecond, 5*time.Millisecond)
	}
}

// owners returns the nodes that own a token range in the bucket's current groups, in group order.
func (c *cluster) owners(tokenRange int) []*node {
	var ns []*node
	for _, g := range c.members() {
		ns = append(ns, c.nodes[c.layouts[c.epoch].owners[tokenRange][g]])
	}
	return ns
}
