package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/healplan"
	production "github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Places can be added to the same seeds as [Heals]. The run then has healing and automatic placement.
const Places = 2 * Outages

// maxDisks is the number of disks at which the operator stops adding more.
const maxDisks = 8

// The mutants of automatic placement. Package mutant describes them.
const (
	PlacementSharesDisk      = Mutant(mutant.PlacementSharesDisk)
	PlacementPrefersSpace    = Mutant(mutant.PlacementPrefersSpace)
	PlacementLowersTolerance = Mutant(mutant.PlacementLowersTolerance)
	PlacementFollowsRoom     = Mutant(mutant.PlacementFollowsRoom)
	PlacementIgnoresWaits    = Mutant(mutant.PlacementIgnoresWaits)
	PlacementMovesManualData = Mutant(mutant.PlacementMovesManualData)
)

// PlacementMutants lists the mutants of automatic placement, in the order of the invariants that they break.
var PlacementMutants = []Mutant{
	PlacementSharesDisk, PlacementPrefersSpace, PlacementLowersTolerance, PlacementFollowsRoom, PlacementIgnoresWaits, PlacementMovesManualData,
}

func init() {
	for _, v := range PlacementMutants {
		inCore[v] = []mutant.Name{mutant.Name(v)}
	}
	// Healing checks the planner's moves again, and would refuse them.
	inCore[PlacementLowersTolerance] = append(inCore[PlacementLowersTolerance], mutant.HealingLowersTolerance)
}

// PlacementCounts records how often each event of automatic placement occurred.
type PlacementCounts struct {
	MoveRounds, CodedRounds, PinnedRounds int // rounds of moves; those with a coded bucket; those beside a pinned bucket
	DisksAdded, HostsAdded                int // additions by the operator
	DisksRemoved, RemovalsCanceled        int // removals that finished; removals that the operator took back
	ExtrasAdded, ExtrasDamaged            int // extra backends that were created; extra backends that lost their directory
	GroupsPlaced, GroupsDropped           int // groups that were added to the ring; actions that took groups off the ring
	ReplicasRaised, ReplicasLowered       int // changes of the default groups that healing decided on
	MadeAutomatic, MadeManual             int // switches in each direction
	JointRebuilds                         int // actions that rebuilt several backends
	Spread, SpreadOverZones               int // runs that grew from one machine until they survived its loss; runs that survived the loss of a zone in the end
}

// placementRun adds automatic placement to a run with healing. Its fields record the operator's requests, so that the checks
// need not trust the layout.
type placementRun struct {
	*healingRun
	isAutomatic bool
	pinned      []foci.Group  // pinned lists the groups of the bucket if the operator has chosen its disks.
	helpedAt    time.Duration // helpedAt is when the operator last added a disk after the faults.
	zones       int           // zones is 0 if the hosts report no zone.
	firstHosts  int
	singleSince foci.Epoch // singleSince is the epoch at which the last change from or to a single replica began.
	finalAt     foci.Epoch // finalAt is the epoch at which the leader's last step found the placement final, or 0.
	isStable    bool       // isStable reports that no more data may move.
}

// isPlanned reports whether the operator has left a group to the planner.
func (h *healingRun) isPlanned(g foci.Group) bool {
	return h.placing != nil && h.placing.isAutomatic && !slices.Contains(h.placing.pinned, g)
}

// isLeaving reports whether the operator is removing a planned disk.
func (d *drive) isLeaving() bool { return d.wasRemoved && d.healing.isPlanned(d.group) }

// disks returns the main backends of the disks that belong to the cluster, including the vacant disks.
func (p *placementRun) disks() []*drive {
	s := p.newest().full
	return slices.DeleteFunc(slices.Clone(p.drives), func(d *drive) bool { return d != d.main() || s.Backend(d.backend) == nil && !s.IsVacant(d.backend) })
}

// drawCluster completes the first layout.
func (p *placementRun) drawCluster(l *production.Layout) *production.Layout {
	p.zones = []int{0, 0, 0, 2, 3, 3}[p.Rand.IntN(6)]
	p.isAutomatic = p.Chance(0.8)
	if p.isAutomatic {
		l = p.drawAutomatic(l)
	} else {
		p.drawManual(l)
	}
	p.firstHosts = len(p.hosts)
	return l
}

// drawManual draws three default groups. In half of the runs, the bucket is pinned to groups of which some or all are its own.
func (p *placementRun) drawManual(l *production.Layout) {
	p.groups, l.DefaultGroups = []int{3, 3, 4, 6}[p.Rand.IntN(4)], []foci.Group{1, 2, 3}
	for range p.groups {
		p.addHost(l)
	}
	last := foci.Group(p.groups)
	for g := range last {
		p.addDrives(l, g+1)
	}
	for _, k := range p.hosts {
		p.locate(k, k.name)
	}
	l.Buckets = production.Buckets{bucket: {Groups: []foci.Group{last - 2, last - 1, last}}}
	if last > 3 {
		p.pinned = l.Buckets[bucket].Groups
	}
}

func (p *placementRun) drawAutomatic(l *production.Layout) *production.Layout {
	l.Automatic = &production.Automatic{Replicas: []int{2, 3, 3, 3, 3, 3, 3, 5}[p.Rand.IntN(8)]}
	hosts, isMeasured := []int{1, 1, 2, 3, 3, 4, 4, 5}[p.Rand.IntN(8)], p.Chance(0.8)
	for range hosts {
		k := p.addHost(l)
		p.locate(k, k.name)
	}
	disks := hosts + p.Rand.IntN(3)
	if p.coding.isWide {
		disks = 7 + p.Rand.IntN(2)
	} else if p.codes {
		disks = max(disks, 3+p.Rand.IntN(5))
	}
	for i := range disks {
		k := p.hosts[i%hosts]
		if i >= hosts && p.Chance(0.3) {
			k = p.hosts[0]
		}
		d := p.addDisk(k, production.SpareGroup, p.drawSize())
		b := production.Backend{ID: d.backend, Node: k.id, Group: d.group, Weight: production.DefaultWeight}
		b.Disk = b.ID
		if isMeasured {
			b.Size, l.Nodes[k.index].Place = int64(d.capacity), p.places[k.id]
		}
		l.Backends = append(l.Backends, b)
	}
	l.DefaultGroups = must(l.GroupsFor(min(disks, l.Automatic.Replicas), nil))
	b := production.Bucket{Groups: l.DefaultGroups}
	if p.codes && p.Chance(0.7) {
		code := p.drawCodeFor(disks)
		b.Groups = []foci.Group{1, 2, 3, 4, 5, 6, 7, 8}[:code.Shards()]
		b.Erasure = &production.Erasure{Scheme: erasure.Scheme{Code: code, Groups: b.Groups, State: erasure.Coding}, Since: 1}
	}
	l.Buckets = production.Buckets{bucket: b}
	return must(l.WithGroups(must(l.Model())))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// locate gives a host its zone, and the name of its machine.
func (p *placementRun) locate(k *host, machine string) {
	place := production.Place{Machine: machine}
	if p.zones > 0 {
		place.Zone = fmt.Sprint("zone-", p.zoneOf(k))
	}
	p.places[k.id] = place
}

func (p *placementRun) zoneOf(k *host) int {
	if p.zones == 0 {
		return k.index
	}
	return k.index % p.zones
}

func (p *placementRun) drawSize() float64 {
	return groupBytes * []float64{0.4, 1, 1.5, 2, 2, 2, 2, 4}[p.Rand.IntN(8)]
}

// drawCodeFor picks a code that needs at most the given number of disks, if there are enough for any code.
func (p *placementRun) drawCodeFor(disks int) record.Code {
	if p.coding.isWide {
		return p.drawWideCode(disks)
	}
	return healingCodes[min(max(0, disks-3-p.Rand.IntN(3)), len(healingCodes)-1)]
}

// begin checks the first layout, and starts the operator.
func (p *placementRun) begin() {
	p.churns, p.hasFollower = p.Chance(0.03), p.Chance(0.1) // Both are rare, because each decider runs the planner, which is slow.
	p.noteLayout(p.newest(), p.newest())
	p.later(p.UpTo(time.Second), p.operate)
}

// refreshClients lets clients fetch the layout without a request. All owners in their old layouts may have left for good.
func (p *placementRun) refreshClients() {
	for _, n := range p.nodes {
		n.hints.client.epoch = max(n.hints.client.epoch, n.epoch)
	}
	if p.Chance(0.2) {
		p.clients[p.Rand.IntN(callers)].adoptNewest()
	}
}

// prepare creates the node of a backend that an edit adds. The node counts as dead until the edit is committed.
func (p *placementRun) prepare(d *drive) {
	n := p.addNode()
	n.dead, n.hints = true, newHintService(n)
	n.hints.client.clock = 0 // The faults may have ended.
	if p.codes {
		n.startCoder()
	}
	if p.sides != nil && !p.faultsEnded {
		p.takeSide(d.at, d.host.side)
	}
	window := p.window()
	for i := range window {
		s := &window[i]
		unborn := driveSample{capacity: d.capacity}
		if d != d.main() {
			unborn = s.drives[d.main().at]
		}
		unborn.state, unborn.nextBirth = healing.Recovering, 0
		s.drives = append(s.drives, unborn)
	}
}

// noteLayout gives the new backends of a committed layout their directories, and checks the layout.
func (p *placementRun) noteLayout(before, l *layout) {
	for _, d := range p.drives {
		b := l.full.Backend(d.backend)
		if b == nil {
			if d == d.main() && d.wasRemoved && before.generations[d.at] != notListed {
				p.Placement.DisksRemoved++
			}
			continue
		}
		d.group = b.Group
		if d.dead {
			p.create(d)
		}
	}
	for g := range l.full.Ring.Groups() {
		if before.owners[0][g] != noOwner {
			continue
		}
		p.Placement.GroupsPlaced++
		for tokenRange := range ranges {
			d := p.drives[l.owners[tokenRange][g]]
			d.placedAt[tokenRange], d.inSync[tokenRange] = p.epoch, true
		}
	}
	p.checkDisksApart(l)
}

// create gives a new backend an empty directory. If the disk has been lost meanwhile, the directory is lost too.
func (p *placementRun) create(d *drive) {
	main := d.main()
	d.dead, d.since, d.absence, d.errors = false, p.epoch, main.absence, main.errors
	d.hints.client.epoch = p.epoch
	if d != main {
		p.Placement.ExtrasAdded++
	}
	if main.generation == noDirectory {
		d.generation, d.isBlank = noDirectory, main.isBlank
		d.open()
		return
	}
	d.generation, d.isBlank = 0, false
	d.beginAt(p.epoch)
}

// operate repeatedly lets the operator change the hardware or switch the placement.
func (p *placementRun) operate() {
	if p.Now >= healingTime {
		return
	}
	p.later(p.UpTo(2*time.Second), p.operate)
	switch k, hasSpace := p.Rand.IntN(10), len(p.disks()) < maxDisks; {
	case !p.isAutomatic, k == 0:
		p.switchPlacement()
	case hasSpace && (k < 3 || k < 7 && len(p.hosts) < 3):
		for range max(1, 3-len(p.hosts)-p.Rand.IntN(2)) {
			p.grow(nil)
		}
	case hasSpace && k < 6:
		p.grow(p.drawDrive().host)
	default:
		p.removeDisk(p.drawDrive())
	}
}

// grow adds a disk to a host, or to a new host if k is nil.
func (p *placementRun) grow(k *host) {
	if !p.acceptsChanges() {
		return
	}
	var added production.Layout
	if k == nil {
		k = p.addHost(&added)
		p.locate(k, k.name)
		p.Placement.HostsAdded++
	}
	d := p.addDisk(k, production.SpareGroup, p.drawSize())
	change := &production.Change{AddNodes: added.Nodes, AddBackends: []production.Backend{{ID: d.backend, Node: k.id}}}
	p.commit(must(p.newest().full.EditMembers().Change(change, nil)), "new disk", d)
	p.Placement.DisksAdded++
}

// removeDisk begins to remove a planned disk. The operator sometimes takes the removal back.
func (p *placementRun) removeDisk(d *drive) {
	staying := slices.DeleteFunc(p.disks(), func(o *drive) bool { return o == d || o.wasRemoved || !p.isPlanned(o.group) })
	if !p.isPlanned(d.group) || d.wasRemoved || len(staying) == 0 {
		return
	}
	change := &production.Change{Remove: []foci.BackendID{d.backend}, AcceptLower: p.Chance(0.6)}
	edited, _ := p.newest().full.EditMembers().Change(change, nil)
	d.wasRemoved = p.commit(edited, fmt.Sprint("removal, may lower: ", change.AcceptLower), d)
	if d.wasRemoved && change.AcceptLower {
		for _, o := range p.drives { // The confirmation covers all running removals.
			o.mayLower = o.wasRemoved
		}
	}
	if d.wasRemoved && p.Chance(0.2) {
		p.later(p.UpTo(300*time.Millisecond), func() {
			edited, _ := p.newest().full.EditMembers().Cancel(d.backend)
			if p.commit(edited, "canceled removal", d) {
				d.wasRemoved, d.mayLower = false, false
				p.Placement.RemovalsCanceled++
			}
		})
	}
}

// switchPlacement switches to automatic placement, or back.
func (p *placementRun) switchPlacement() {
	before := p.newest()
	edit, what, count := before.full.EditMembers().MakeAutomatic, "automatic placement", &p.Placement.MadeAutomatic
	if p.isAutomatic {
		edit, what, count = before.full.EditMembers().MakeManual, "manual placement", &p.Placement.MadeManual
	}
	if edited, _ := edit(); p.commit(edited, what, nil) {
		p.isAutomatic = !p.isAutomatic
		*count++
		p.checkSwitch(before, p.newest())
	}
}

// drawRedundancy returns a layout in which the bucket begins to get another number of replicas or a code, or nil.
func (p *placementRun) drawRedundancy() (edited *production.Layout) {
	l := p.newest()
	if !p.isAutomatic || len(p.pinned) > 0 || p.leader == nil || p.leader.seen == nil || p.mostMissing(nil) > 0 {
		return nil
	}
	s := l.coding.scheme
	if s != nil && !(p.coding.recodes && s.IsSteady()) {
		if s.IsCoding() && p.Chance(0.4) {
			edited, _ = l.full.EditErasure().StopCoding(bucket, l.set[:2+p.Rand.IntN(2)], nil)
		}
		return edited
	}
	var code record.Code
	n := []int{1, 2, 3, 3, 4, 5}[p.Rand.IntN(6)]
	if p.codes {
		code = p.drawCodeFor(len(p.disks()))
		n = code.Shards()
	}
	groups, err := l.full.GroupsFor(n, l.set)
	if s != nil {
		code = p.drawRecoding(s, min(8, len(p.disks()))).Code
		groups, err = l.full.ChooseTarget(bucket, 0, &code)
	}
	if err != nil || len(groups) == 0 || slices.Max(groups) > topGroup-5 { // The default groups may still have to grow.
		return nil
	}
	base, err := l.full.WithGroups(must(healplan.ModelOf(l.full, p.leader.seen, production.Placement{Code: code, Groups: groups})))
	switch {
	case err != nil:
	case p.codes:
		edited, _ = base.EditErasure().StartCoding(bucket, code, groups, nil)
	default:
		edited, _ = base.EditGroups().ChangeGroups(bucket, groups, nil)
		if edited != nil || slices.Equal(groups, l.set) {
			edited, _ = base.EditGroups().RecordReplicas(edited, bucket, n)
		}
	}
	return edited
}

// damage deletes the directory of one extra backend of a disk.
func (p *placementRun) damage(disk *drive) {
	d := disk.backends[p.Rand.IntN(len(disk.backends))]
	if d == disk || !d.up || !p.survives(func(o *drive) bool { return o == d }) {
		return
	}
	p.trace("lost directory", d)
	p.Placement.ExtrasDamaged++
	d.erase()
	d.isDamaged, d.nextBirth = true, noDirectory
	p.checkInvariants()
	p.checkDecodable(foci.ID{})
}
