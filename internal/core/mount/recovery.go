package mount

import (
	"slices"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/version"
)

// slotRange is a sequence of consecutive slots of one session's journal.
type slotRange struct {
	session fsformat.SessionID
	first   uint64
	slots   []fsformat.Slot
}

// end returns the number of the slot after the range.
func (r *slotRange) end() uint64 { return r.first + uint64(len(r.slots)) }

// generation returns the generation of the slots. A recovery must not use the current generation, because another mount
// may have finished the recovery and taken a snapshot in the meantime.
func (r *slotRange) generation() fsformat.Generation {
	if len(r.slots) == 0 {
		return 0
	}
	return r.slots[len(r.slots)-1].Generation
}

// creation returns the slot that created a page, or 0 if that slot is not in the range.
func (r *slotRange) creation(id fsformat.PageID) uint64 {
	for i := range r.slots {
		if c := findChange(&r.slots[i], id); c != nil && c.Created {
			return r.first + uint64(i)
		}
	}
	return 0
}

// findChange relies on the order in which closeBatch returns the changes of a slot.
func findChange(s *fsformat.Slot, id fsformat.PageID) *fsformat.PageChange {
	i, ok := slices.BinarySearchFunc(s.Changes, id, func(c fsformat.PageChange, id fsformat.PageID) int { return c.Page.Compare(id) })
	if !ok {
		return nil
	}
	return &s.Changes[i]
}

// apply makes the changes of the slots after p.Applied, and reports whether there were any. It copies the
// rows before it changes them.
func (r *slotRange) apply(p *fetched, l *limits) (changed bool) {
	var changes []*fsformat.PageChange
	for i := range r.slots {
		n := r.first + uint64(i)
		c := findChange(&r.slots[i], p.ID)
		if c == nil || n <= p.Applied && !mutant.On(mutant.ReplayWithoutApplied) {
			continue
		}
		changes = append(changes, c)
		p.Applied = max(p.Applied, n)
	}
	if len(changes) > 0 {
		p.redo(changes, l)
	}
	return len(changes) > 0
}

// pages returns the pages that the slots change.
func (r *slotRange) pages() (ids []fsformat.PageID) {
	for _, s := range r.slots {
		for _, c := range s.Changes {
			ids = append(ids, c.Page)
		}
	}
	slices.SortFunc(ids, fsformat.PageID.Compare)
	return slices.Compact(ids)
}

// recoverOwn recovers and sweeps a session that this mount has abandoned. It sweeps even if another mount
// has done so, because this mount may have written blocks since then.
func (m *Machine) recoverOwn(t *task, id fsformat.SessionID) {
	p := m.peer(id)
	for obj := m.readPeer(t, p); !p.ended && !p.damaged; obj = m.readPeer(t, p) {
		if m.recover(t, p, obj); p.damaged {
			return
		}
	}
	if p.record.State >= fsformat.Recovered {
		m.sweep(t, p)
	}
}

// recover takes over from a session whose mount has stopped. obj is the session's object. Several mounts may
// recover a session at once, and each of them may stop at any step.
//
//  1. Mark the session dead, which stops its mount from deleting slots.
//  2. Seal the journal, which stops its mount from committing changes.
//  3. Apply the slots to the pages that the session leases, after storing the blocks that the slots carry.
//  4. Move the slots' garbage to the trash.
//  5. Mark the session recovered, which voids its leases and locks.
//
// If the session turns out to be alive, recover changes nothing.
func (m *Machine) recover(t *task, p *peer, obj object) {
	record, _ := fsformat.DecodeSession(obj.data)
	rev := obj.revision
	if record.State == fsformat.Live {
		record.State = fsformat.Dead
		var ok bool
		if rev, ok = t.swap(p.id.Key(), rev, record.Encode()); !ok {
			return
		}
	}
	journal := slotRange{session: p.id, first: record.First}
	if mutant.On(mutant.SealFromStart) {
		journal.first = 1
	}
	intact := m.seal(t, &journal, sealOrder(p.id, &record, rev))
	// A faster recovery deletes the slots after it has finished. The seal that this recovery has written may
	// then be in the wrong slot.
	if m.readPeer(t, p); p.ended || p.damaged {
		return
	}
	if p.damaged = !intact; p.damaged {
		return
	}
	ids := journal.pages()
	m.limits.spend(len(ids), len(journal.slots))
	pages := m.createMissing(t, &journal, ids)
	// The pages must have been read before this check; see fsformat.Session.Disowns.
	if m.readPeer(t, p); p.ended || p.damaged {
		return
	}
	inParallel(t, pages, func(t *task, s *fetched) { m.replay(t, p, &journal, *s) })

	var delayed, due fsformat.Garbage
	if mutant.On(mutant.SweepCheckpointedBlocks) {
		record.NextBlock = 0
	}
	for _, s := range journal.slots {
		delayed.Add(s.Delayed)
		due.Add(s.Due)
		record.NextBlock, record.Inodes = s.NextBlock, s.Inodes
		record.Format2 = record.Format2 || s.Inodes != 0 // The mount may have died right after an upgrade.
	}
	m.writeTrash(t, p.id, journal.end()-1, journal.generation(), delayed, due)
	record.State, record.Seal = fsformat.Recovered, journal.end()
	if _, ok := t.swap(p.id.Key(), rev, record.Encode()); ok {
		m.stats.Recoveries++
		m.emit(Event{Kind: SessionRecovered, Session: p.id})
	}
	if m.readPeer(t, p); p.record.State == fsformat.Recovered && m.ready {
		m.spawn(func(t *task) { m.sweep(t, p) })
	}
}

// seal reads a journal into r and writes a seal into the first empty slot. It reports whether the slots were intact.
func (m *Machine) seal(t *task, r *slotRange, order version.Order) bool {
	seal := (&fsformat.Slot{Seal: true}).Encode()
	for {
		switch m.readSlots(t, r) {
		case atSeal:
			return true
		case atDamage:
			return false
		}
		if mutant.On(mutant.TakeoverWithoutSeal) {
			return true
		}
		if _, ok := t.swapInOrder(r.session.SlotKey(r.end()), revision{}, seal, order); ok {
			return true
		}
	}
}

// journalEnd says why a journal has no further slot.
type journalEnd uint8

const (
	atEmptySlot journalEnd = iota
	atSeal
	atDamage
)

// readSlots appends the following slots of the journal to r. It reads more slots at once as the journal
// turns out to be long.
func (m *Machine) readSlots(t *task, r *slotRange) journalEnd {
	type read struct {
		key string
		obj object
	}
	for window := 1; ; window = min(2*window, maxParallel) {
		reads := make([]*read, window)
		for i := range reads {
			reads[i] = &read{key: r.session.SlotKey(r.end() + uint64(i))}
		}
		inParallel(t, reads, func(t *task, r *read) { r.obj = t.get(r.key) })
		for _, read := range reads {
			slot, err := fsformat.DecodeSlot(read.obj.data)
			switch {
			case read.obj.missing():
				return atEmptySlot
			case err != nil:
				m.reportDamage(read.key)
				return atDamage
			case slot.Seal:
				return atSeal
			}
			m.limits.retainSlot(&slot, len(read.obj.data))
			r.slots = append(r.slots, slot)
		}
	}
}

// createMissing reads the pages, and stores those that the journal created and that are missing. Such a page
// starts empty and unconfirmed.
func (m *Machine) createMissing(t *task, journal *slotRange, ids []fsformat.PageID) []*fetched {
	pages := make([]*fetched, len(ids))
	for i, id := range ids {
		pages[i] = &fetched{Page: fsformat.Page{ID: id}}
	}
	inParallel(t, pages, func(t *task, s *fetched) {
		id := s.ID
		var born uint64
		if *s = m.fetchPage(t, id, nil); s.state == pageMissing {
			born = journal.creation(id)
		}
		if born != 0 {
			empty := fsformat.Page{ID: id, Holder: journal.session, Born: born, History: fsformat.History{Generation: journal.generation()}}
			t.swap(id.Key(), revision{}, empty.Encode())
			*s = m.fetchPage(t, id, nil)
		}
		m.limits.retain(fsformat.RowsSize(s.Rows) + itemCost*(len(s.Rows)+len(s.Saved)))
	})
	return pages
}

// replay applies the journal to one page and confirms the page. The lease stays with the dead session, so
// that other mounts see either none or all of the replayed changes.
func (m *Machine) replay(t *task, p *peer, journal *slotRange, s fetched) {
	for s.state == pageLoaded && !p.ended {
		if s.Holder != journal.session {
			if !mutant.On(mutant.ReplayWithoutLease) {
				return
			}
			s.Applied = 0
		}
		stored := s.Rows
		if changed := journal.apply(&s, &m.limits); !changed && s.Born < journal.first {
			return
		}
		if span, needed := m.advance(&s.History, journal.generation()); needed && !mutant.On(mutant.ReplayWithoutSaving) {
			m.savePage(t, s.ID, stored, span)
		}
		m.storeReplayed(t, p, &s)
		s.Born = 0
		if _, ok := t.swap(s.ID.Key(), s.revision, s.Encode()); ok {
			return
		}
		s = m.fetchPage(t, s.ID, nil)
		m.readPeer(t, p)
	}
}

// sweep deletes the slots and the uncommitted blocks of a recovered session. The seal and the session object
// stay forever, because the old mount may still be running.
func (m *Machine) sweep(t *task, p *peer) {
	record := p.record
	keep := p.id.SlotKey(record.Seal)
	removeAll := func(keys []string) bool {
		inParallel(t, slices.DeleteFunc(keys, func(k string) bool { return k == keep }), (*task).remove)
		return true
	}
	lastCommitted := ""
	if record.NextBlock > 0 {
		lastCommitted = fsformat.BlockID{Session: p.id, Seq: record.NextBlock - 1}.Key()
	}
	t.list(p.id.BlockPrefix(), lastCommitted, removeAll)
	t.list(p.id.JournalPrefix(), "", removeAll)
	t.remove(p.id.RecallKey())
	if obj := m.readPeer(t, p); p.record.State == fsformat.Recovered {
		record.State = fsformat.Swept
		t.swap(p.id.Key(), obj.revision, record.Encode())
		p.record = record
	}
}
