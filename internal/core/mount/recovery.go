package mount

import (
	"slices"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/version"
)

// recoverer detects dead sessions, replays their journals and deletes what they have left behind. It has no state of
// its own, and records its progress in each [peer].
type recoverer struct {
	*env
	catalog *catalogView
	session *session
	space   *space
	trash   *trash
	peers   *peerTable
	pages   *pageStore
}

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

// recoverOwn recovers and sweeps a session that this mount has abandoned. It sweeps even if another mount has already
// swept the session, because this mount may have written blocks since then.
func (rc *recoverer) recoverOwn(t *task, id fsformat.SessionID) {
	p := rc.peers.get(id)
	for obj := rc.peers.read(t, p); !p.ended && !p.damaged; obj = rc.peers.read(t, p) {
		if rc.recover(t, p, obj); p.damaged {
			return
		}
	}
	if p.record.State >= fsformat.Recovered {
		rc.sweep(t, p)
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
func (rc *recoverer) recover(t *task, p *peer, obj object) {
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
	intact := rc.seal(t, &journal, sealOrder(p.id, &record, rev))
	// A faster recovery deletes the slots after it has finished. The seal that this recovery has written may
	// then be in the wrong slot.
	if rc.peers.read(t, p); p.ended || p.damaged {
		return
	}
	if p.damaged = !intact; p.damaged {
		return
	}
	ids := journal.pages()
	rc.limits.spend(len(ids), len(journal.slots))
	pages := rc.createMissing(t, &journal, ids)
	// The pages must have been read before this check; see fsformat.Session.Disowns.
	if rc.peers.read(t, p); p.ended || p.damaged {
		return
	}
	inParallel(t, pages, func(t *task, s *fetched) { rc.replay(t, p, &journal, *s) })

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
	rc.trash.write(t, p.id, journal.end()-1, journal.generation(), delayed, due)
	record.State, record.Seal = fsformat.Recovered, journal.end()
	if _, ok := t.swap(p.id.Key(), rev, record.Encode()); ok {
		rc.stats.Recoveries++
		rc.emit(Event{Kind: SessionRecovered, Session: p.id})
	}
	if rc.peers.read(t, p); p.record.State == fsformat.Recovered && rc.session.ready {
		rc.spawn(func(t *task) { rc.sweep(t, p) })
	}
}

// seal reads a journal into r and writes a seal into the first empty slot. It reports whether the slots were intact.
func (rc *recoverer) seal(t *task, r *slotRange, order version.Order) bool {
	seal := (&fsformat.Slot{Seal: true}).Encode()
	for {
		switch rc.peers.readSlots(t, r) {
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

// createMissing reads the pages, and stores each missing page that the journal has created. Such a page
// starts empty and unconfirmed.
func (rc *recoverer) createMissing(t *task, journal *slotRange, ids []fsformat.PageID) []*fetched {
	pages := make([]*fetched, len(ids))
	for i, id := range ids {
		pages[i] = &fetched{Page: fsformat.Page{ID: id}}
	}
	inParallel(t, pages, func(t *task, s *fetched) {
		id := s.ID
		var born uint64
		if *s = rc.pages.fetch(t, id, nil); s.state == pageMissing {
			born = journal.creation(id)
		}
		if born != 0 {
			empty := fsformat.Page{ID: id, Holder: journal.session, Born: born, History: fsformat.History{Generation: journal.generation()}}
			t.swap(id.Key(), revision{}, empty.Encode())
			*s = rc.pages.fetch(t, id, nil)
		}
		rc.limits.retain(fsformat.RowsSize(s.Rows) + itemCost*(len(s.Rows)+len(s.Saved)))
	})
	return pages
}

// replay applies the journal to one page and marks the page as confirmed. The lease stays with the dead session, so
// that other mounts see either none or all of the replayed changes.
func (rc *recoverer) replay(t *task, p *peer, journal *slotRange, s fetched) {
	for s.state == pageLoaded && !p.ended {
		if s.Holder != journal.session {
			if !mutant.On(mutant.ReplayWithoutLease) {
				return
			}
			s.Applied = 0
		}
		stored := s.Rows
		if changed := journal.apply(&s, &rc.limits); !changed && s.Born < journal.first {
			return
		}
		if span, needed := rc.catalog.advance(&s.History, journal.generation()); needed && !mutant.On(mutant.ReplayWithoutSaving) {
			rc.pages.save(t, s.ID, stored, span)
		}
		rc.storeReplayed(t, p, &s)
		s.Born = 0
		if _, ok := t.swap(s.ID.Key(), s.revision, s.Encode()); ok {
			return
		}
		s = rc.pages.fetch(t, s.ID, nil)
		rc.peers.read(t, p)
	}
}

// sweep deletes the slots and the uncommitted blocks of a recovered session. The seal and the session object
// stay forever, because the old mount may still be running.
func (rc *recoverer) sweep(t *task, p *peer) {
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
	if obj := rc.peers.read(t, p); p.record.State == fsformat.Recovered {
		record.State = fsformat.Swept
		t.swap(p.id.Key(), obj.revision, record.Encode())
		p.record = record
	}
}

// inspect checks whether a session has ended, and recovers the session if its heartbeat has stopped. If
// another task is already inspecting the session, inspect waits for that task instead.
func (rc *recoverer) inspect(t *task, p *peer) { rc.inspectAs(t, p, rc.cfg.Patient) }

// inspectAs is like inspect, but uses the patient argument instead of [Config.Patient].
func (rc *recoverer) inspectAs(t *task, p *peer, patient bool) {
	if p.inspecting {
		t.until(func() bool { return !p.inspecting })
		return
	}
	if p.ended {
		return
	}
	p.inspecting = true
	defer func() { p.inspecting = false }()
	obj := rc.peers.read(t, p)
	if !p.ended && !p.damaged && (p.record.State == fsformat.Dead || rc.isExpired(p, obj.asked, patient)) {
		rc.recover(t, p, obj)
	}
}

// awaitHeartbeat inspects a session until it has sent a heartbeat, has ended or is damaged.
func (rc *recoverer) awaitHeartbeat(t *task, p *peer) {
	rc.inspect(t, p)
	beat := p.record.Beat
	for polls := 0; ; polls++ {
		rc.inspect(t, p)
		if p.ended || p.damaged || p.record.Beat != beat {
			return
		}
		t.sleep(rc.cfg.backoff(polls))
	}
}

// cleanSessions calls the check function for every other session, and deletes the objects that ended sessions have left
// behind.
func (rc *recoverer) cleanSessions(t *task, check func(*task, *peer)) {
	inParallel(t, rc.peers.list(t), func(t *task, p *peer) {
		if check(t, p); p.record.State == fsformat.Recovered {
			rc.sweep(t, p)
		}
	})
	// A recall that races with the end of a session creates the session's recall list again.
	t.list(fsformat.RecallPrefix, "", func(keys []string) bool {
		for _, key := range keys {
			if id, ok := fsformat.ParseRecallKey(key); ok && id != rc.session.id {
				p := rc.peers.get(id)
				if rc.inspect(t, p); p.ended {
					t.remove(key)
				}
			}
		}
		return true
	})
}
