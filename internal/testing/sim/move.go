package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// mover runs a range transfer on the receiving node. It stops when the layout changes the move
// or the node's process ends.
type mover struct {
	*node
	move             move
	startIncarnation int // incarnation of the node
	cfg              rangetransfer.Config
	machine          *rangetransfer.Machine
	holderCounts     map[foci.Version]int // by version: how many of the pulled sources hold the record
	takeover         promise.TransferTracker
	isReady          bool         // isReady reports that the move is ready to switch owners or to finish.
	rebuilt          bool         // the shards of a coded bucket are complete
	sourceWatermark  foci.Version // newest watermark among the pulled sources
}

// transferSpeedup is the factor by which the transfer machine's clock runs faster than virtual time.
const transferSpeedup = 10

// startTransfers starts the transfers that the node's layout assigns to it. A node with a lost directory
// claims its place in the layout first.
func (n *node) startTransfers() {
	switch {
	case !n.up || n.epoch == 0:
		return
	case n.directoryLost():
		n.claim()
		return
	}
	n.startRegroupTasks()
	for tokenRange := range ranges {
		m := n.layouts[n.epoch].moveTo(n.at, tokenRange)
		if m == nil || n.movers[tokenRange] != nil && n.movers[tokenRange].current() {
			continue
		}
		n.movers[tokenRange] = &mover{node: n, move: *m, startIncarnation: n.incarnation}
		n.movers[tokenRange].begin()
		n.movers[tokenRange].next()
	}
}

// transferConfig returns the rangetransfer configuration for a move.
func (n *node) transferConfig(m *move) rangetransfer.Config {
	fragment := ring.Fragment{TokenRanges: []ring.TokenRange{boundsOf(m.tokenRange)}}
	for i := range n.groups {
		g := foci.Group(i + 1)
		owner := n.layouts[n.epoch].owners[m.tokenRange][g]
		if g == m.group {
			owner = m.from
		}
		if owner != m.to && owner != noOwner {
			fragment.Owners = append(fragment.Owners, ring.Member{Group: g, Backend: foci.BackendID(idOf(owner))})
		}
	}
	return rangetransfer.Config{
		Group: m.group, Fragments: []ring.Fragment{fragment}, Sets: n.moveSets(m.group), Switched: m.switched != 0,
	}
}

// current reports whether the mover's transfer is still needed.
func (m *mover) current() bool {
	if !m.up || m.incarnation != m.startIncarnation {
		return false
	}
	if m.regroups && (m.movers[m.move.tokenRange] != m || m.configChanged()) {
		return false
	}
	have := m.layouts[m.epoch].moveTo(m.at, m.move.tokenRange)
	return have != nil && *have == m.move
}

// configChanged reports whether the node's layout gives the move other sources than the mover has.
func (m *mover) configChanged() bool {
	cfg := m.transferConfig(&m.move)
	return !slices.EqualFunc(cfg.Sets, m.cfg.Sets, slices.Equal) || !slices.Equal(cfg.Fragments[0].Owners, m.cfg.Fragments[0].Owners)
}

// next runs the next step of the transfer state machine.
func (m *mover) next() {
	if !m.current() {
		return
	}
	s := m.machine.Next(m.Now * transferSpeedup)
	m.isReady = s.Do == rangetransfer.Switch
	switch s.Do {
	case rangetransfer.Pull:
		if len(m.takeover.Promised) > 0 {
			m.saveCheckpoint(true)
		}
		p := &pull{mover: m, from: s.From, keys: m.keysOf(m.move.tokenRange)}
		p.begin()
	case rangetransfer.Switch:
		m.propose(m.switchOver)
		m.After(m.Between(50*time.Millisecond, 200*time.Millisecond), m.next)
	case rangetransfer.Finish:
		m.destroy()
		promiseNote := m.disk.promises.TakeOver(&m.takeover)
		if m.mutant != ProgressAhead && promiseNote.IsZero() {
			m.complete() // all pulled records are durable
			return
		}
		m.writePromiseNote(promiseNote)
		m.disk.whenSynced(m.complete)
	case rangetransfer.Wait:
		m.After(s.After/transferSpeedup+time.Millisecond, m.next)
	}
}

// complete proposes a layout that marks the move as done. All pulled records must be durable.
func (m *mover) complete() {
	if !m.current() {
		return
	}
	if m.codes && !m.rebuilt {
		m.rebuildShards(m.move.tokenRange, m.move.group, &m.move, m.current, func() {
			m.checkRebuilt(m.move.tokenRange)
			m.rebuilt = true
			m.complete()
		})
		return
	}
	m.inSync[m.move.tokenRange], m.isReady = true, true
	m.propose(m.finish)
	m.After(m.Between(50*time.Millisecond, 200*time.Millisecond), m.next)
}

// destroy drops leftover records of removed objects. A record is a leftover if no old owner holds it and it is not
// newer than the old owners' watermark. The old owners must then have destroyed the record along with its tombstone. A
// leftover can come from a source that was lost before it sent the tombstone.
func (m *mover) destroy() {
	if m.mutant == UnionMerge {
		return
	}
	for _, key := range m.keysOf(m.move.tokenRange) {
		id := objectID(key)
		if l := m.disk.objects[id]; l != nil {
			m.disk.objects[id] = without(l, func(r *record.Record) bool {
				isOld := !m.sourceWatermark.Less(r.Version) || m.isOldVersion(r)
				return r.Op != record.OpChunk && m.holderCounts[r.Version] == 0 && isOld
			})
			m.eraseImplied(id)
		}
	}
}

// switchOver makes the node the owner.
func (m *mover) switchOver(next *layout, e foci.Epoch) bool {
	have := next.moveTo(m.at, m.move.tokenRange)
	if have == nil || *have != m.move || next.othersSwitched(m.at, m.move.tokenRange) && m.mutant != OverlappingMoves {
		return false
	}
	have.switched = e
	next.owners[have.tokenRange][have.group] = m.at
	next.change(have.tokenRange, have.group, e)
	m.Switches++
	return true
}

// finish removes the move from the layout, which lets the node join quorums.
func (m *mover) finish(next *layout, _ foci.Epoch) bool {
	before := len(next.moves)
	next.moves = slices.DeleteFunc(next.moves, func(have move) bool { return have == m.move })
	m.countMove(next, &m.move)
	m.Moves += before - len(next.moves)
	return len(next.moves) < before
}

// pull copies all records of a token range from one old owner, a page at a time.
type pull struct {
	*mover
	from            ring.Member
	keys            []string // keys that remain to be copied
	nextVersion     foci.Version
	moved           int
	versions        []foci.Version
	sourceWatermark foci.Version // the source's watermark
	promised        wire.HandoffState
}

// begin requests the source's watermark. A response also proves that the source is sealed,
// which means that it has adopted the request's layout.
func (p *pull) begin() {
	id := objectID(p.keys[0])
	p.request(&wire.Query{Target: p.target(), ID: id}, func(a *quorum.Answer) {
		w := &p.disk.watermark[p.move.tokenRange]
		have := a.Msg.(*wire.QueryReply).ReplicaState.Watermark
		if p.sourceWatermark = have.Version; w.Version.Less(have.Version) && p.mutant != WatermarksLeft {
			*w = w.Raise(have.Version)
		}
		p.skipEqualChunks()
		p.fetchPromises()
	})
}

func (p *pull) target() wire.Target {
	return wire.Target{Epoch: p.epoch, Group: p.from.Group, Backend: p.from.Backend}
}

// page copies one page of the first remaining key.
func (p *pull) page() {
	if len(p.keys) == 0 {
		p.inheritDoubts()
		return
	}
	id := objectID(p.keys[0])
	p.request(&wire.Fetch{Target: p.target(), ID: id, From: p.nextVersion, Limit: 16, MaxBytes: foci.MaxPayload, Mode: wire.FetchStored}, func(a *quorum.Answer) {
		m, body := a.Msg.(*wire.FetchReply), a.Body
		var records []record.Record
		for _, e := range m.Entries {
			records = append(records, record.Record{Entry: e.Entry, ID: id, Name: m.Name, Meta: e.Meta, Payload: body[:e.Bytes:e.Bytes]})
			body = body[e.Bytes:]
		}
		p.forPull(records, p.from.Group, p.move.group, func() { p.storePage(records, m.More) })
	})
}

// storePage writes the records of a page, and continues with the next page.
func (p *pull) storePage(records []record.Record, more bool) {
	if !p.current() {
		return
	}
	for _, rec := range records {
		id, e := rec.ID, &rec.Entry
		p.nextVersion = e.Version.Next()
		p.versions = append(p.versions, e.Version)
		if p.mutant == MergeNewestOnly && e.Version.Less(p.disk.newest(id)) || p.mutant == TombstonesLeft && e.Op.IsTombstone() {
			continue
		}
		if p.mutant == MovesCurrentOnly && e.Version.Less(p.nodes[nodeOf(foci.NodeID(p.from.Backend))].disk.replicaState(id).Base) {
			continue
		}
		if p.writePulled(rec) {
			p.takeover.RecordArrived(id, e)
			p.overtakeMove(&rec)
			p.moved++
			p.Pulled++
		}
	}
	if !more {
		p.keys, p.nextVersion = p.keys[1:], foci.Version{}
	}
	p.page()
}

// request sends a request to the old owner, and passes a successful response to onSuccess. An error
// ends the pull.
func (p *pull) request(m wire.Aimed, onSuccess func(*quorum.Answer)) {
	q := quorum.NewSingle(p.from.Group, m)
	p.hints.client.runAmong(q, p.Now+time.Second, nil, func() {
		a := q.Result()
		switch {
		case !p.current():
		case a.Err != nil:
			p.end(a.Err)
		default:
			onSuccess(&a)
		}
	})
}

func (p *pull) end(err error) {
	if !p.current() {
		return
	}
	if err == nil {
		for _, v := range p.versions {
			p.mover.holderCounts[v]++
		}
		p.reportMissing(p.keysOf(p.move.tokenRange))
		if p.mover.sourceWatermark.Less(p.sourceWatermark) {
			p.mover.sourceWatermark = p.sourceWatermark
		}
	}
	if p.machine.Pulled(p.Now*transferSpeedup, p.moved, err); err == nil {
		p.saveCheckpoint(false)
	}
	p.next()
}

// refusesPull returns the reason why the node cannot serve as the source of a transfer, or
// nil. The node serves only layouts that it has adopted, so it is sealed against writes from
// earlier layouts.
func (n *node) refusesPull(t *wire.Target, tokenRange int) error {
	l := n.layouts[n.epoch]
	switch {
	case t.Epoch > n.epoch:
		return n.fetchNewerLayout(t.Epoch)
	case !l.isSource(n.at, tokenRange):
		return foci.Errorf(foci.NotReady, "this node is not a previous owner of the token range")
	case n.directoryLost() && n.mutant != AmnesicDonor:
		return foci.Errorf(foci.NotReady, "the node has lost its data directory")
	case l.isMerging(n.at, tokenRange) && n.mutant != UnreadyDonor:
		return foci.Errorf(foci.NotReady, "the node is still receiving the token range")
	case n.Now < n.readyAt:
		return foci.Errorf(foci.NotReady, "the node has not yet compared its data with the other replicas")
	}
	return nil
}
