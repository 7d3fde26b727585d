package sim

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/foci-store/foci"
	production "github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/sim/engine"
)

// projection holds the fields that a simulated layout has only in a run with healing.
type projection struct {
	full     *production.Snapshot // full is the layout from which the simulated layout was derived.
	cuts     []uint64             // cuts lists the tokens at which an owner or a move may change.
	shares   [maxBackends]ringShare
	replicas [topGroup + 1][]replica // replicas caches the results of [healingRun.replicasOf].
}

// ringShare holds the fractions of the ring that occupy space on a disk.
type ringShare struct {
	kept     float64 // kept counts the ranges that the disk serves, and the ranges for which it is an old owner.
	incoming float64 // incoming counts the ranges of the move to the disk.
}

// notListed is the generation of a backend that is not in the layout.
const notListed = -2

func birthOf(generation int) (b foci.Birth) {
	binary.BigEndian.PutUint32(b[:], uint32(generation))
	return b
}

func (h *healingRun) newest() *layout { return h.layouts[h.epoch] }

func (h *healingRun) driveOf(id foci.BackendID) *drive { return h.byID[id] }

// firstLayout draws the hardware and the bucket's placement.
func (h *healingRun) firstLayout() *layout {
	l := &production.Layout{Cluster: bucket}
	l.Epoch, l.Policy, h.places = 1, new(healingPolicy), production.Places{}
	if h.placing != nil {
		l = h.placing.drawCluster(l)
	} else {
		h.drawGroups(l)
	}
	for tokenRange := range ranges {
		h.positions[tokenRange] = h.Rand.Uint64()
	}
	h.coding.originals = map[recordKey][]byte{}
	return h.project(l, &layout{})
}

// drawGroups draws a manual cluster. The default groups are all groups, so that healing looks after every disk.
func (h *healingRun) drawGroups(l *production.Layout) {
	switch {
	case h.coding.isWide:
		h.groups = []int{5, 7, 7, 7}[h.Rand.IntN(4)]
	case h.codes:
		h.groups = []int{3, 4, 4, 5, 5, 6}[h.Rand.IntN(6)]
	case h.changesGroups:
		h.groups = 4
	default:
		h.groups = []int{3, 3, 3, 3, 3, 5}[h.Rand.IntN(6)]
	}
	for g := range h.groups {
		l.DefaultGroups = append(l.DefaultGroups, foci.Group(g+1))
		h.addHost(l)
	}
	for _, g := range l.DefaultGroups {
		h.addDrives(l, g)
	}
	b := production.Bucket{Groups: l.DefaultGroups}
	switch {
	case h.codes && h.Chance(0.7):
		p := h.drawCode(nil)
		b.Groups, b.Erasure = p.Groups, &production.Erasure{Scheme: erasure.Scheme{Code: p.Code, Groups: p.Groups, State: erasure.Coding}, Since: 1}
	case h.codes || h.changesGroups || h.Chance(0.15):
		b.Groups = h.drawSet()
	}
	l.Buckets = production.Buckets{h.subject: b}
}

func (h *healingRun) addHost(l *production.Layout) *host {
	k := &host{index: len(h.hosts), name: fmt.Sprint("host-", len(h.hosts)), up: true, epoch: 1}
	k.id = foci.NodeID{0xff, byte(k.index)}
	h.places[k.id] = production.Place{Machine: k.name}
	addr, _ := route.ParseAddress(k.name + ":1025") // the address is valid
	h.hosts, l.Nodes = append(h.hosts, k), append(l.Nodes, production.Node{ID: k.id, Name: k.name, Addrs: []route.Address{addr}})
	return k
}

// addDrives gives a group one to three disks. The first disk is on the group's own host. The others may also be on a
// separate host, or on the host of another group.
func (h *healingRun) addDrives(l *production.Layout, g foci.Group) {
	count := []int{1, 2, 2, 2, 2, 2, 3, 3}[h.Rand.IntN(8)]
	count = min(count, maxNodes/h.groups)
	for i := range count {
		k := h.hosts[g-1]
		switch place := h.Rand.IntN(10); {
		case i == 0 || place < 4:
		case place < 9:
			k = h.addHost(l)
		default:
			k = h.hosts[int(g)%h.groups]
		}
		d := h.addDisk(k, g, h.drawCapacity(count))
		width := math.MaxUint64 / production.Point(2*count)
		l.Backends = append(l.Backends, production.Backend{
			ID: d.backend, Node: k.id, Group: g, Weight: production.DefaultWeight,
			Points: []production.Point{width * production.Point(i), width * production.Point(count+i)},
		})
	}
}

// addDisk mounts a disk in a new bay, and returns its main backend.
func (h *healingRun) addDisk(k *host, g foci.Group, capacity float64) *drive {
	return h.addDrive(&bay{host: k, attached: true, capacity: capacity}, foci.BackendID(idOf(engine.Endpoint(len(h.drives)))), g)
}

func (h *healingRun) addDrive(b *bay, id foci.BackendID, g foci.Group) *drive {
	d := &drive{bay: b, at: engine.Endpoint(len(h.drives)), group: g, backend: id}
	h.drives, b.host.drives, b.backends, h.byID[id] = append(h.drives, d), append(b.host.drives, d), append(b.backends, d), d
	if len(h.nodes) > 0 {
		h.placing.prepare(d)
	}
	return d
}

// healingCodes lists a code for three, four, five and six disks.
var healingCodes = []record.Code{{Data: 2, Parity: 1}, {Data: 2, Parity: 2}, {Data: 3, Parity: 2}, {Data: 4, Parity: 2}}

// drawCode picks a code and its groups. The groups include as many of the current groups as possible.
func (h *healingRun) drawCode(current []foci.Group) production.Placement {
	var code record.Code
	if h.coding.isWide {
		code = h.drawWideCode(h.groups)
	} else {
		code = healingCodes[max(0, h.groups-3-h.Rand.IntN(3)/2)]
	}
	groups := slices.Clone(current)
	for _, i := range h.Rand.Perm(h.groups) {
		if g := foci.Group(i + 1); !slices.Contains(groups, g) {
			groups = append(groups, g)
		}
	}
	return production.Placement{Code: code, Groups: slices.Sorted(slices.Values(groups[:code.Shards()]))}
}

// project derives a simulated layout from a production layout.
func (h *healingRun) project(from *production.Layout, previous *layout) *layout {
	s, err := production.NewSnapshot(from)
	if err != nil {
		panic(err) // Every editor validates its result.
	}
	for i := range s.Backends {
		b := &s.Backends[i]
		if h.driveOf(b.ID) == nil {
			h.addDrive(h.driveOf(b.Disk).bay, b.ID, b.Group)
		}
		if len(b.Points) > 0 {
			h.groups = max(h.groups, int(b.Group))
		}
	}
	l := &layout{groups: h.groups, set: s.GroupsOf(bucket), regrouped: s.Regrouped, coding: previous.coding, projection: h.measureRing(s)}
	for i := range l.generations {
		l.generations[i] = notListed
	}
	for i := range s.Backends {
		l.generations[h.driveOf(s.Backends[i].ID).at] = int(binary.BigEndian.Uint32(s.Backends[i].Birth[:]))
	}
	if r := s.RegroupOf(bucket); r != nil {
		l.regroup = &groupChange{Change: r.Change, since: r.Since}
	}
	e := s.ErasureOf(bucket)
	switch {
	case e != nil && e.Since != l.coding.since:
		h.noteScheme(l.coding.scheme, &e.Scheme)
		l.coding = coding{scheme: &e.Scheme, since: e.Since, canceledKeep: l.coding.canceledKeepFor(&e.Scheme)}
	case e == nil && l.coding.scheme != nil:
		l.coding = coding{since: s.Epoch}
	}
	for tokenRange, token := range h.positions {
		for g := foci.Group(1); g <= topGroup; g++ {
			owner, ok := s.Ring.OwnerAt(g, token)
			if !ok {
				l.owners[tokenRange][g] = noOwner
				continue
			}
			l.owners[tokenRange][g] = h.driveOf(owner.Backend).at
			l.change(tokenRange, g, max(1, s.OwnedSince(token)))
			l.coding.done[g][tokenRange] = e != nil && slices.Contains(e.Done, owner.Backend)
			if l.regroup != nil {
				l.regroup.done[g][tokenRange] = slices.Contains(s.Regroup.Done, owner.Backend)
			}
		}
		for i := range s.Moves {
			m := &s.Moves[i]
			if old, ok := oldOwnerAt(m, token); ok {
				from, to := h.driveOf(old).at, h.driveOf(m.To).at
				l.moves = append(l.moves, move{tokenRange: tokenRange, group: m.Group, from: from, to: to, began: m.Began, switched: m.Switched})
			}
		}
	}
	return l
}

// measureRing computes the cuts and the shares of a layout.
func (h *healingRun) measureRing(s *production.Snapshot) *projection {
	p := &projection{full: s}
	shareOf := func(id foci.BackendID) *ringShare { return &p.shares[h.driveOf(id).at] }
	for i := range s.Backends {
		for _, point := range s.Backends[i].Points {
			p.cuts = append(p.cuts, uint64(point))
		}
	}
	for g := range s.Ring.Groups() {
		for owner, fraction := range s.Ring.Shares(g) {
			shareOf(owner.Backend).kept += fraction
		}
	}
	for _, m := range s.Moves {
		for _, a := range m.TokenRanges {
			p.cuts = append(p.cuts, uint64(a.From), uint64(a.End))
			fraction := onRing(a).Fraction()
			shareOf(m.To).incoming += fraction
			if m.Switched != 0 {
				shareOf(m.To).kept -= fraction
			}
			if m.Switched != 0 && a.Owner != m.To {
				shareOf(a.Owner).kept += fraction
			}
		}
	}
	slices.Sort(p.cuts)
	p.cuts = slices.Compact(p.cuts)
	return p
}

func onRing(a production.TokenRange) ring.Range {
	return ring.Range{From: uint64(a.From), To: uint64(a.End)}
}

// commit makes the result of an edit the newest layout, and reports whether it did. It does nothing if the edit has
// failed, the layout has changed since the edit, or the keepers have no quorum.
func (h *healingRun) commit(edited *production.Layout, what string, who fmt.Stringer) bool {
	if edited == nil || edited.Epoch != h.epoch+1 || !h.acceptsChanges() {
		return false
	}
	previous := h.newest()
	next := h.project(edited, previous)
	h.epoch++
	h.layouts[h.epoch] = next
	h.trace(what, who)
	if h.placing != nil {
		h.placing.noteLayout(previous, next)
	}
	next.checkMoves()
	h.checkDecodable(foci.ID{})
	h.notifyWorkers()
	if next.changedAt != previous.changedAt || !slices.Equal(next.moves, previous.moves) {
		h.checkQuorums()
	}
	return true
}

func (h *healingRun) acceptsChanges() bool {
	return h.leader != nil && h.Now >= h.keepersDownUntil && h.stage != recovered
}

// propose commits an edit after a delay, if the proposing host can still reach the leader. The callback receives the
// outcome.
func (h *healingRun) propose(from *host, edited *production.Layout, what string, who fmt.Stringer, then func(committed bool)) {
	h.After(h.UpTo(10*time.Millisecond), func() {
		then(h.leader != nil && h.leader.side == from.side && h.commit(edited, what, who))
	})
}

// lossyGroups reports, by group, whether a disk has lost data that has not been rebuilt yet.
func (h *healingRun) lossyGroups() (lossy [topGroup + 1]bool) {
	l := h.newest()
	for _, d := range h.drives {
		if listed := l.generations[d.at]; listed != notListed && listed != d.generation {
			lossy[d.group] = true
		}
	}
	for _, m := range l.full.Moves {
		if slices.ContainsFunc(m.TokenRanges, func(a production.TokenRange) bool { return a.Owner == m.To }) {
			lossy[m.Group] = true
		}
	}
	return lossy
}

func countGroups(marked [topGroup + 1]bool) (n int) {
	for _, isMarked := range marked {
		if isMarked {
			n++
		}
	}
	return n
}
