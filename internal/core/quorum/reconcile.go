package quorum

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// maxCopies limits how many records one read copies at the same time. It thereby bounds the
// payloads held in memory.
const maxCopies = 4

// reconcile performs read repair: it brings each replica of a read's quorum up to the union of the
// quorum's current content. It merges the logs in version order, a page at a time, so that memory
// is bounded however many appends there are. Each missing record is fetched from a replica that has
// it, and stored on the replicas that lack it.
//
// Comparing only the newest versions is not enough. Of two concurrent appends, a replica may
// have the newer and lack the older.
type reconcile struct {
	id         foci.ID
	base       foci.Version // the newest reported base; below it only voids are copied
	to         foci.Version // the newest reported version; newer records are ignored
	responders []responder
	union      record.ReplicaState
	pending    map[RequestID]repairTask
	copies     int
	full       []foci.Group   // full is a copy of Read.full.
	effort     *Effort        // effort accumulates over the entire read.
	lagging    bool           // lagging reports whether a replica lacked the base.
	kept       []foci.Version // records that a Keep fact has named and that the merge of the logs has not reached yet
	minCount   uint32         // the highest transaction count reported for the base
}

// responder tracks the progress of reading one group's log.
type responder struct {
	group     foci.Group
	watermark record.Watermark
	current   bool // the replica reported the newest base
	settled   bool // the replica's watermark was known before this version query was sent
	inherited bool // the replica inherited the records in a range transfer; see [wire.Promises]
	page      []wire.FetchedEntry
	more      bool         // the log continues after page
	next      foci.Version // where the next page begins
	waiting   bool         // waiting reports whether a page request is outstanding.
}

// transfer copies one record from a replica that has it to the replicas that lack it.
type transfer struct {
	entry record.Entry
	from  foci.Group
	held  bool  // the value of the Held flag to send; see [wire.Store]
	to    []int // indexes of the responders that lack the record
	open  int   // number of store requests in flight
	// dispensable reports that a replica may keep its promise to reject the record; see [reconcile.isDispensable].
	dispensable bool
}

// repairTask is the purpose of a request: fetching a page of a log, fetching a record to copy, or
// storing that record.
type repairTask struct {
	page      bool
	responder int
	transfer  *transfer
	storing   bool
	unchecked *wire.FetchReply // unchecked is the page that waits for this request; see [reconcile.receivePage].
}

func newReconcile(o *op, read *Read) *reconcile {
	o.begin()
	states := read.query.states
	r := &reconcile{id: read.query.id, pending: map[RequestID]repairTask{}, effort: &read.effort, full: read.full}
	for i := range states {
		v := &states[i].reply.ReplicaState
		if r.base.Less(v.Base) {
			r.base = v.Base
		}
		if r.to.Less(v.Newest) {
			r.to = v.Newest
		}
	}
	for i := range states {
		g, watermark := states[i].group, states[i].reply.ReplicaState.Watermark
		known, ok := read.watermarks[g]
		current := states[i].reply.ReplicaState.Base == r.base
		if r.lagging = r.lagging || !current; current {
			r.minCount = max(r.minCount, states[i].reply.ReplicaState.Count)
		}
		inherited := states[i].reply.IsUnconfirmed(r.base) && o.cfg.Ballot.IsZero()
		r.responders = append(r.responders, responder{group: g, watermark: watermark, current: current, settled: ok && known == watermark, inherited: inherited, more: true})
	}
	from := r.start(read)
	for i := range r.responders {
		r.responders[i].next = from
	}
	if r.base.Less(from) {
		r.minCount = 0 // the union will not include the skipped appends, so its count cannot be checked
	}
	r.filled(o)
	return r
}

// start returns the version from which the logs are compared. If all replicas have the base, a
// repair skips the appends before the first record that was missed: a log may have millions of
// appends.
func (r *reconcile) start(read *Read) foci.Version {
	switch {
	case !read.compareLogs, r.base.Less(read.from) && (r.lagging || mutant.On(mutant.LogsComparedWhole)):
		return r.base
	case r.to.Less(read.from):
		return r.to
	case read.from.Time > 1 && slices.ContainsFunc(read.query.states, func(v state) bool { return v.reply.ReplicaState.BaseOp.IsVersioned() }):
		return foci.Version{Time: read.from.Time - 1} // include the Keep fact of the missed record
	}
	return read.from
}

// groups returns the groups in the quorum.
func (r *reconcile) groups() []foci.Group {
	var gs []foci.Group
	for i := range r.responders {
		gs = append(gs, r.responders[i].group)
	}
	return gs
}

// advance merges the pages and asks for the next ones. It reports whether everything is
// merged and stored.
func (r *reconcile) advance(o *op) (done bool, err error) {
	for r.filled(o) && r.copies < maxCopies {
		e, holders := r.smallest()
		if holders == nil && r.union.Count < r.minCount { // the object must not be mistaken for an empty one
			return false, foci.Errorf(foci.BelowWatermark, "the state reported at %v was replaced and deleted during the read: the replica states must be read again", r.base)
		}
		if holders == nil {
			return r.copies == 0, nil
		}
		r.count(&e.Entry)
		r.effort.Compared++
		if !r.replicates(&e) {
			continue
		}
		if err := r.copyTo(o, &e.Entry, holders); err != nil {
			return false, err
		}
	}
	return false, nil
}

// replicates reports whether the next entry of the union is copied to the replicas that lack it.
//
// An older versioned record is copied only if a Keep fact names it. Any other record may have lost to another ballot.
// If repair copied a losing record to a quorum, its writer could resend the record and mistake the acknowledgements for
// success. In the log, a Keep fact comes directly before the record that it names.
func (r *reconcile) replicates(e *wire.FetchedEntry) bool {
	kept := slices.Contains(r.kept, e.Version)
	r.kept = slices.DeleteFunc(r.kept, func(at foci.Version) bool { return !e.Version.Less(at) })
	if e.Op == record.OpKeep {
		if k, err := record.KeepOf(e.Meta); err == nil && len(r.kept) < wire.MaxFetchEntries {
			r.kept = append(r.kept, k.At)
		}
	}
	switch {
	case !e.Version.Less(r.base), e.Op.Voids():
		return true
	case mutant.On(mutant.VersionsUndelivered):
		return false
	}
	return e.Op.IsFact() || e.Op.IsVersioned() && (kept || mutant.On(mutant.LostRepaired))
}

// filled requests the next page of every log whose current page has been consumed. It returns true
// if no page request is outstanding.
func (r *reconcile) filled(o *op) bool {
	all := true
	for i := range r.responders {
		v := &r.responders[i]
		if len(v.page) > 0 || !v.more {
			continue
		}
		all = false
		if v.waiting {
			continue
		}
		v.waiting = true
		request := o.ask(v.group, &wire.Fetch{
			Target: wire.Target{Epoch: o.cfg.Plan.Epoch, Group: v.group},
			ID:     r.id, From: v.next, To: r.to, Limit: wire.MaxFetchEntries,
		})
		r.pending[request] = repairTask{page: true, responder: i}
	}
	return all
}

// smallest removes the oldest entry from the pages and returns the replicas that have it.
func (r *reconcile) smallest() (e wire.FetchedEntry, holders []int) {
	for i := range r.responders {
		if p := r.responders[i].page; len(p) > 0 && (holders == nil || p[0].Version.Less(e.Version)) {
			e, holders = p[0], []int{i}
		} else if len(p) > 0 && p[0].Version == e.Version {
			holders = append(holders, i)
		}
	}
	for _, i := range holders {
		r.responders[i].page = r.responders[i].page[1:]
	}
	return e, holders
}

// count adds an entry to the union. The entry must be newer than all entries added before.
func (r *reconcile) count(e *record.Entry) {
	if e.Op.IsBase() {
		r.union = record.ReplicaState{Base: e.Version, BaseOp: e.Op}
	}
	r.union.Include(e)
	r.union.Newest = e.Version
}

// isHeld reports whether so many replicas hold a record that the remaining replicas may accept it regardless of their
// promises.
func (r *reconcile) isHeld(cfg *Config, op record.Op, holders []int) bool {
	need, joined := cfg.heldBy(op), cfg.Plan.Unsettled
	if joined != 0 && cfg.Owners == 0 && slices.Contains(cfg.Plan.Groups, joined) && !slices.ContainsFunc(holders, func(i int) bool { return r.responders[i].group == joined }) {
		need-- // If the holders do not include the group that has just joined, half of the groups are enough. They form a quorum of the previous groups.
	}
	return r.holders(holders) >= need
}

// isDispensable reports whether a record is a void record that belongs to the history, and that no quorum has
// acknowledged. If a replica has promised to reject such a record, no confirmation can override that promise, because a
// confirmation stores only the current content again. The repair must therefore finish without the record.
func (r *reconcile) isDispensable(cfg *Config, e *record.Entry, holders []int) bool {
	comparesAll := cfg.Owners == 0 && len(r.responders) == len(cfg.Plan.Groups)
	return comparesAll && e.Op.Voids() && e.Version.Less(r.base) && len(holders) < cfg.Holders()
}

// copyTo fetches a record for the replicas that lack it. This includes a tombstone at or below
// a replica's watermark: the watermark covers a whole range, and does not prove that the
// replica ever had this tombstone.
//
// However, the replica may lack the record because it has destroyed it. The tombstone that allowed this may have
// reached the record's holder only after the holder responded. A record is destroyed only once its tombstone is on
// every replica. So if the version query was sent after the replica's watermark was known, the responses include the
// tombstone. Otherwise copyTo fails, and the read repeats the version query.
//
// History is copied only to a replica that has the base. Otherwise, if copying a tombstone failed, a restore record
// below the tombstone would become the current content again.
func (r *reconcile) copyTo(o *op, e *record.Entry, holders []int) error {
	t := &transfer{entry: *e, held: r.isHeld(&o.cfg, e.Op, holders), dispensable: r.isDispensable(&o.cfg, e, holders)}
	if e.Version.Less(r.base) && (e.Op.IsVersioned() || e.Op.IsFact()) {
		t.held = true // the record goes only to replicas that have the base, so it cannot become current
	}
	for i := range r.responders {
		v := &r.responders[i]
		if slices.Contains(holders, i) || e.Version.Less(r.base) && !v.current {
			continue
		}
		if !v.watermark.Version.Less(e.Version) && !v.settled && !mutant.On(mutant.UnsettledWatermarks) {
			return foci.Errorf(foci.BelowWatermark, "group %d lacks %v and may have destroyed it: the replica states must be read again", v.group, e.Version)
		}
		t.to = append(t.to, i)
	}
	if len(t.to) == 0 {
		return nil // every replica has the record
	}
	r.copies++
	g := r.responders[holders[0]].group
	t.from = g
	fetch := &wire.Fetch{
		Target: wire.Target{Epoch: o.cfg.Plan.Epoch, Group: g},
		ID:     r.id, From: e.Version, To: e.Version, Limit: 1, MaxBytes: foci.MaxPayload,
	}
	if o.cfg.CopiesStubs {
		fetch.Mode = wire.FetchStored
	}
	r.pending[o.ask(g, fetch)] = repairTask{transfer: t}
	return nil
}

// holders counts the given replicas, except those that inherited the record. Inherited copies are excluded because an
// earlier quorum may not have seen them.
func (r *reconcile) holders(indexes []int) (n int) {
	for _, i := range indexes {
		if !r.responders[i].inherited {
			n++
		}
	}
	return n
}

// answer handles a response and reports whether the repair is complete. After an error the
// caller must repeat the version query.
func (r *reconcile) answer(o *op, g foci.Group, request RequestID, a *Answer) (bool, error) {
	e, ok := r.pending[request]
	delete(r.pending, request)
	err := a.Err
	switch {
	case err != nil && e.storing && e.transfer.dispensable && foci.KindOf(err) == foci.Outbid:
		r.stored(e.transfer)
		err = nil
	case err != nil:
	case !ok:
		err = foci.Errorf(foci.Internal, "unknown replica request %d", request)
	default:
		err = r.run(o, g, e, a)
	}
	done := false
	if err == nil {
		done, err = r.advance(o)
	}
	if err != nil {
		o.fail(g, a, err)
	}
	return done, err
}

// run handles the response to a repair task.
func (r *reconcile) run(o *op, g foci.Group, e repairTask, a *Answer) error {
	fetched, isFetch := a.Msg.(*wire.FetchReply)
	stored, isStore := a.Msg.(*wire.StoreReply)
	switch {
	case e.unchecked != nil:
		return r.recheckPage(o, g, e, a)
	case e.storing && isStore && stored.Epoch == o.cfg.Plan.Epoch:
		r.stored(e.transfer)
		return nil
	case e.storing || !isFetch || fetched.Epoch != o.cfg.Plan.Epoch:
		return foci.Errorf(foci.Protocol, "group %d: the response has an unexpected type (%T) or is not for layout epoch %d", g, a.Msg, o.cfg.Plan.Epoch)
	case e.page:
		return r.receivePage(o, e.responder, fetched)
	}
	return r.storeCopies(o, e.transfer, fetched, a.Body)
}

// stored records that one store request of a transfer has ended.
func (r *reconcile) stored(t *transfer) {
	if t.open--; t.open == 0 {
		r.copies--
		r.effort.Copied++
	}
}

// takePage validates and accepts the next page of a replica's log. Versions must ascend, or a
// faulty replica could make the merge loop.
func (r *reconcile) takePage(i int, m *wire.FetchReply) error {
	v := &r.responders[i]
	v.waiting = false
	last := v.next
	for k := range m.Entries {
		e := &m.Entries[k]
		if e.Version.Less(last) || k > 0 && e.Version == last || r.to.Less(e.Version) {
			return foci.Errorf(foci.Protocol, "group %d: the replica returned log entries out of order at version %v", v.group, e.Version)
		}
		last = e.Version
	}
	if m.More && len(m.Entries) == 0 {
		return foci.Errorf(foci.Protocol, "group %d: the replica returned an empty log page that is not the last page", v.group)
	}
	v.page, v.more = m.Entries, m.More
	v.next = last.Next()
	return nil
}

// storeCopies sends a fetched record to the replicas that lack it.
func (r *reconcile) storeCopies(o *op, t *transfer, m *wire.FetchReply, body []byte) error {
	if len(m.Entries) != 1 || m.Entries[0].Version != t.entry.Version || m.Entries[0].Bytes != m.Entries[0].Length {
		return foci.Errorf(foci.Gone, "record %v was destroyed during the repair", t.entry.Version)
	}
	rec := record.Record{Entry: t.entry, ID: r.id, Name: m.Name, Meta: m.Entries[0].Meta, Payload: body}
	rec.Encryption = m.Entries[0].Encryption // t.entry may come from an index, which has no encryption labels
	rec.Shard, rec.Length = m.Entries[0].Shard, m.Entries[0].Length
	if err := rec.Check(); err != nil {
		return err
	}
	if !rec.Shard.IsFull() && !mutant.On(mutant.ShardCopiedVerbatim) {
		rec = rec.Stub(record.FormUnwritten) // The receivers are in sync and lack the record, so they have never acknowledged it.
	}
	var ballot foci.Version
	if !t.entry.Version.Less(r.base) { // The ballot decides only the current content.
		ballot = o.cfg.Ballot
	}
	for _, i := range t.to {
		v := &r.responders[i]
		access := o.cfg.Access
		if slices.Contains(r.full, v.group) {
			access = wire.AccessCopy
		}
		request := o.ask(v.group, &wire.Store{
			Target: wire.Target{Epoch: o.cfg.Plan.Epoch, Group: v.group},
			Seen:   t.entry.Version.Time, Repair: true, Watermark: v.watermark, Held: t.held, Ballot: ballot, Record: rec, Access: access,
		})
		r.pending[request] = repairTask{transfer: t, storing: true}
		t.open++
	}
	return nil
}

// refusal returns the group that holds the record being written back, and the error kind of the
// response. The kind is Internal if the request was not a write-back or did not fail.
func (r *reconcile) refusal(request RequestID, a *Answer) (holder foci.Group, why foci.Kind) {
	e, ok := r.pending[request]
	if !ok || !e.storing {
		return 0, foci.Internal
	}
	return e.transfer.from, foci.KindOf(a.Err)
}
