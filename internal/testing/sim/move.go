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
	move    move
	life    int // incarnation of the node
	machine *rangetransfer.Machine
	had     map[foci.Version]int // by version: how many of the pulled sources hold the record
	heir    promise.TransferTracker
	below   foci.Version // newest watermark among the pulled sources
}

// haste is the factor by which the transfer machine's clock runs faster than virtual time.
const haste = 10

// tend starts the transfers that the node's layout assigns to it. A node with a lost directory
// claims its place in the layout first.
func (n *node) tend() {
	switch {
	case !n.up || n.epoch == 0:
		return
	case n.lost():
		n.claim()
		return
	}
	for tokenRange := range ranges {
		m := n.layouts[n.epoch].moveTo(n.at, tokenRange)
		if m == nil || n.movers[tokenRange] != nil && n.movers[tokenRange].current() {
			continue
		}
		n.movers[tokenRange] = &mover{node: n, move: *m, life: n.born}
		n.movers[tokenRange].begin()
		n.movers[tokenRange].next()
	}
}

// handover returns the rangetransfer configuration for a move.
func (n *node) handover(m *move) rangetransfer.Config {
	piece := ring.Fragment{TokenRanges: []ring.TokenRange{idsOf(m.tokenRange)}}
	set := make([]foci.Group, n.groups)
	for i := range set {
		g := foci.Group(i + 1)
		set[i] = g
		owner := n.layouts[n.epoch].owners[m.tokenRange][g]
		if g == m.group {
			owner = m.from
		}
		if owner != m.to {
			piece.Owners = append(piece.Owners, ring.Member{Group: g, Backend: foci.BackendID(idOf(owner))})
		}
	}
	return rangetransfer.Config{
		Group: m.group, Fragments: []ring.Fragment{piece}, Sets: [][]foci.Group{set}, Switched: m.switched != 0,
	}
}

// current reports whether the mover's transfer is still needed.
func (m *mover) current() bool {
	if !m.up || m.born != m.life {
		return false
	}
	have := m.layouts[m.epoch].moveTo(m.at, m.move.tokenRange)
	return have != nil && *have == m.move
}

// next runs the next step of the transfer state machine.
func (m *mover) next() {
	if !m.current() {
		return
	}
	switch s := m.machine.Next(m.Now * haste); s.Do {
	case rangetransfer.Pull:
		if len(m.heir.Promised) > 0 {
			m.noteProgress(true)
		}
		p := &pull{mover: m, from: s.From, keys: m.keysOf(m.move.tokenRange)}
		p.begin()
	case rangetransfer.Switch:
		m.propose(m.switchOver)
		m.After(m.Between(50*time.Millisecond, 200*time.Millisecond), m.next)
	case rangetransfer.Finish:
		m.destroy()
		doubts := m.disk.promises.TakeOver(&m.heir)
		if m.mutant != ProgressAhead && doubts.IsZero() {
			m.complete() // all pulled records are durable
			return
		}
		m.note(doubts)
		m.disk.whenSynced(m.complete)
	case rangetransfer.Wait:
		m.After(s.After/haste+time.Millisecond, m.next)
	}
}

// complete proposes a layout that marks the move as done. All pulled records must be durable.
func (m *mover) complete() {
	if !m.current() {
		return
	}
	m.whole[m.move.tokenRange] = true
	m.propose(m.finish)
	m.After(m.Between(50*time.Millisecond, 200*time.Millisecond), m.next)
}

// destroy drops the records that no old owner holds and that are not newer than the old
// owners' watermark, because their tombstone has been destroyed. Such records can come from a
// source that was lost before it sent the tombstone.
func (m *mover) destroy() {
	if m.mutant == UnionMerge {
		return
	}
	for _, key := range m.keysOf(m.move.tokenRange) {
		id := objectID(key)
		if l := m.disk.objects[id]; l != nil {
			m.disk.objects[id] = without(l, func(r *record.Record) bool { return m.had[r.Version] == 0 && !m.below.Less(r.Version) })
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
	m.Moves += before - len(next.moves)
	return len(next.moves) < before
}

// pull copies all records of a token range from one old owner, a page at a time.
type pull struct {
	*mover
	from     ring.Member
	keys     []string // keys that remain to be copied
	after    foci.Version
	moved    int
	had      []foci.Version
	below    foci.Version // the source's watermark
	promised wire.HandoffState
}

// begin requests the source's watermark. A response also proves that the source is sealed,
// which means that it has adopted the request's layout.
func (p *pull) begin() {
	id := objectID(p.keys[0])
	p.ask(&wire.Query{Target: p.target(), ID: id}, func(a *quorum.Answer) {
		w := &p.disk.watermark[p.move.tokenRange]
		have := a.Msg.(*wire.QueryReply).ReplicaState.Watermark
		if p.below = have.Version; w.Version.Less(have.Version) && p.mutant != WatermarksLeft {
			*w = w.Raise(have.Version)
		}
		p.askPromises()
	})
}

func (p *pull) target() wire.Target {
	return wire.Target{Epoch: p.epoch, Group: p.from.Group, Backend: p.from.Backend}
}

// page copies one page of the first remaining key.
func (p *pull) page() {
	if len(p.keys) == 0 {
		p.pulledAll()
		return
	}
	id := objectID(p.keys[0])
	p.ask(&wire.Fetch{Target: p.target(), ID: id, From: p.after, Limit: 16, MaxBytes: foci.MaxPayload}, func(a *quorum.Answer) {
		m, body := a.Msg.(*wire.FetchReply), a.Body
		for i := range m.Entries {
			e := &m.Entries[i]
			rec := record.Record{Entry: e.Entry, ID: id, Name: m.Name, Meta: e.Meta, Payload: body[:e.Bytes:e.Bytes]}
			body = body[e.Bytes:]
			p.after = e.Version.Next()
			p.had = append(p.had, e.Version)
			if p.mutant == MergeNewestOnly && e.Version.Less(p.disk.newest(id)) || p.mutant == TombstonesLeft && e.Op.IsTombstone() {
				continue
			}
			if p.write(&pending{rec: rec}) {
				p.heir.RecordArrived(id, &e.Entry)
				p.moved++
				p.Pulled++
			}
		}
		if !m.More {
			p.keys, p.after = p.keys[1:], foci.Version{}
		}
		p.page()
	})
}

// ask sends a request to the old owner. On success it calls the function then. On error it ends the
// pull.
func (p *pull) ask(m wire.Aimed, then func(*quorum.Answer)) {
	q := quorum.NewSingle(p.from.Group, m)
	p.hints.client.runAmong(q, p.Now+time.Second, nil, func() {
		a := q.Result()
		switch {
		case !p.current():
		case a.Err != nil:
			p.end(a.Err)
		default:
			then(&a)
		}
	})
}

func (p *pull) end(err error) {
	if !p.current() {
		return
	}
	if err == nil {
		for _, v := range p.had {
			p.mover.had[v]++
		}
		p.compared(p.keysOf(p.move.tokenRange))
		if p.mover.below.Less(p.below) {
			p.mover.below = p.below
		}
	}
	if p.machine.Pulled(p.Now*haste, p.moved, err); err == nil {
		p.noteProgress(false)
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
		return n.behind(t.Epoch)
	case !l.gives(n.at, tokenRange):
		return foci.Errorf(foci.NotReady, "not an old owner")
	case n.lost() && n.mutant != AmnesicDonor:
		return foci.Errorf(foci.NotReady, "the content of the directory is lost")
	case l.merges(n.at, tokenRange) && n.mutant != UnreadyDonor:
		return foci.Errorf(foci.NotReady, "being filled")
	case n.Now < n.ready:
		return foci.Errorf(foci.NotReady, "not compared yet")
	}
	return nil
}
