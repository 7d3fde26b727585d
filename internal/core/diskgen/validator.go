package diskgen

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Copy describes a directory at the moment of its open.
type Copy struct {
	Backend foci.BackendID
	Opening uint64 // Opening is random, and distinguishes this open from all others.
	Label   Label
	History History
	// WasNamed reports that the layout named the directory's generation when the directory was opened.
	WasNamed bool
	// IsReplacement reports that the node needs no observer to know that data was lost. Either the node has created the
	// directory in place of a lost directory, or it has found a gap in the log.
	IsReplacement bool
	// HasAcknowledged and Accused are the stored fields of an earlier [Decision].
	HasAcknowledged bool
	Accused         []foci.BackendID
}

// openCopy holds the evidence on one opening. The evidence is discarded with its opening, because the next open may
// find another copy.
type openCopy struct {
	Copy
	birth foci.Birth // birth is the present generation.
	isNew bool       // isNew is the present value of [Label.IsNew].

	lacksSyncPoint bool // lacksSyncPoint reports that the log lacks a sync point of its generation.
	isConfirmed    bool // isConfirmed reports that the log contains a sync point of an earlier opening.
	hasRival       bool // hasRival reports that an observer remembers another generation.
	// divergesFromSyncPoint reports that the log has diverged from a sync point of its own generation.
	// divergesFromRival reports that it has diverged from a sync point of another generation. See History.divergesFrom.
	divergesFromSyncPoint, divergesFromRival bool
	// rivalEpoch is the newest layout epoch among the observers that remember another generation (a "rival").
	rivalEpoch foci.Epoch

	isStale    bool // isStale reports that this backend or a sibling lacks a sync point. It is never cleared.
	isDiverged bool // isDiverged reports that this backend or a sibling has diverged. It is never cleared.
	isRenewed  bool // isRenewed reports that the directory has received a new generation since its open.
	hasJoined  bool // hasJoined reports that enough nodes have responded for a new directory.
	hasWritten bool // hasWritten reports that the directory has been allowed to acknowledge a client's write.
	isClosed   bool
}

// Validator collects the evidence on the open directories of one node.
type Validator struct {
	copies     map[foci.BackendID]*openCopy
	isFounding bool // isFounding reports that all backends were new when the node was started.
	// responded holds the nodes that have responded since the last backend was added. A value is the node's Founding flag.
	responded map[foci.NodeID]bool
}

// NewValidator returns a Validator for the directories that a node has opened at its start. The argument hasLate reports
// that the node is still opening other directories, which are not necessarily new.
func NewValidator(all []Copy, hasLate bool) *Validator {
	v := &Validator{copies: map[foci.BackendID]*openCopy{}, isFounding: len(all) > 0 && !hasLate, responded: map[foci.NodeID]bool{}}
	for _, c := range all {
		v.Add(c)
		v.isFounding = v.isFounding && c.Label.IsNew
	}
	return v
}

// Add adds a directory, or replaces the backend's previous directory. It discards earlier responses, which did not cover
// the directory.
func (v *Validator) Add(c Copy) {
	v.copies[c.Backend] = &openCopy{Copy: c, birth: c.Label.Birth, isNew: c.Label.IsNew, isDiverged: c.Label.IsDiverged}
	clear(v.responded)
}

// Closed records that a directory has been closed. The directory keeps its verdict, but no longer accuses its siblings,
// because the operator may be mounting the right disk.
func (v *Validator) Closed(id foci.BackendID) {
	if c := v.copies[id]; c != nil {
		c.isClosed = true
	}
}

// Remove forgets a backend that has left the layout.
func (v *Validator) Remove(id foci.BackendID) { delete(v.copies, id) }

// Renewed records that the action [Renew] has given a directory a new generation.
func (v *Validator) Renewed(id foci.BackendID, birth foci.Birth) {
	if c := v.copies[id]; c != nil {
		c.birth, c.isNew, c.isRenewed = birth, true, true
	}
}

// Settled records that the action [Settle] has been performed.
func (v *Validator) Settled(id foci.BackendID) {
	if c := v.copies[id]; c != nil {
		c.isNew = false
	}
}

// AdmitWrite reports whether a directory may acknowledge a client's write, and records that it has done so (invariant 6).
func (v *Validator) AdmitWrite(id foci.BackendID, p *Place) bool {
	if v.Decide(id, p).Verdict != InQuorum {
		return false
	}
	if c := v.copies[id]; c != nil {
		c.hasWritten = true
	}
	return true
}

// Founding reports whether the node had only new backends when it was started.
func (v *Validator) Founding() bool { return v.isFounding }

// Report returns the report on a directory whose log has durably reached the given run and position. The argument verdict is
// the directory's present verdict.
func (v *Validator) Report(id foci.BackendID, verdict Verdict, run uint64, end wire.LogPos) wire.Generation {
	c := v.copies[id]
	gen := wire.Generation{Backend: id, Birth: c.birth, Opening: c.Opening, New: c.isNew}
	if verdict != InQuorum {
		return gen
	}
	gen.End = end
	if run != 0 {
		gen.Runs = c.History.recent(end)
	}
	return gen
}

// Acknowledge returns the reports to send again after an observer's response has been recorded. They confirm that the
// logs contain the observer's sync points, so that the observer advances those sync points. Pass the present reports.
// Do not call it if a directory was added after the observer's sync points were requested.
func (v *Validator) Acknowledge(reports, syncPoints []wire.Generation) (again []wire.Generation) {
	for _, gen := range reports {
		c := v.copies[gen.Backend]
		i := slices.IndexFunc(syncPoints, func(m wire.Generation) bool { return m.Backend == gen.Backend && m.Birth == gen.Birth })
		if i >= 0 && gen.End != (wire.LogPos{}) && c.History.containsSyncPoint(&syncPoints[i]) {
			gen.Verified = syncPoints[i].End
			again = append(again, gen)
		}
	}
	return again
}

// Recall returns the sync points of earlier openings from the node's own memory, and reports whether the memory has
// changed. A single machine has no other observer.
//
// Recall does not advance any sync point, because a later backend may show that the whole disk is a wrong copy.
func (v *Validator) Recall(m Memory, place func(foci.BackendID) *Place) (syncPoints []wire.Generation, changed bool) {
	for id := range v.copies {
		gen := v.Report(id, Undecided, 0, wire.LogPos{})
		found, isChanged := v.observeOwn(m, &gen, place(id))
		syncPoints, changed = append(syncPoints, found...), changed || isChanged
	}
	return syncPoints, changed
}

// Remember advances the node's own memory, and reports whether the memory has changed. Pass the result of [Validator.Recall],
// and the reports that were made after that result was recorded.
func (v *Validator) Remember(m Memory, reports, syncPoints []wire.Generation, place func(foci.BackendID) *Place) (changed bool) {
	for _, gen := range slices.Concat(reports, v.Acknowledge(reports, syncPoints)) {
		_, isChanged := v.observeOwn(m, &gen, place(gen.Backend))
		changed = changed || isChanged
	}
	return changed
}

// observeOwn accepts more generations than [Memory.Observe]. It accepts a new directory, which is checked separately.
// It also accepts a directory that is not older than the layout. In that case the memory itself may be out of date,
// because the node directory that holds it may have been restored from a backup.
func (v *Validator) observeOwn(m Memory, gen *wire.Generation, p *Place) (syncPoints []wire.Generation, changed bool) {
	isNewer := gen.New || v.copies[gen.Backend].Label.Created >= p.Epoch
	return m.observe(gen, p, isNewer || p.names(gen.Birth) || m[gen.Backend].New)
}

// RecordResponse records another node's response, and reports whether a decision may have changed. The argument isCurrent
// is false if a directory was added after the report was sent. Such a response can reveal a loss, but cannot rule one out.
func (v *Validator) RecordResponse(from foci.NodeID, r *wire.GenerationsReply, isCurrent bool) (changed bool) {
	if isFounding, responded := v.responded[from]; isCurrent && (!responded || isFounding != r.Founding) {
		v.responded[from], changed = r.Founding, true
	}
	return v.RecordSyncPoints(r.Known, r.Epoch) || changed
}

// RecordSyncPoints checks the sync points of an observer whose layout has the given epoch, and reports whether the evidence
// has changed.
func (v *Validator) RecordSyncPoints(syncPoints []wire.Generation, e foci.Epoch) (changed bool) {
	for _, m := range syncPoints {
		c := v.copies[m.Backend]
		switch {
		case c == nil, c.isRenewed:
		case m.Birth != c.birth:
			diverges := c.History.divergesFrom(&m)
			changed = changed || !c.hasRival || diverges && !c.divergesFromRival
			c.divergesFromRival = c.divergesFromRival || diverges
			c.hasRival, c.rivalEpoch = true, max(c.rivalEpoch, e)
		case m.Opening == c.Opening, m.End == wire.LogPos{}:
		case c.History.containsSyncPoint(&m):
			changed = changed || !c.isConfirmed
			c.isConfirmed = true
		default:
			diverges := c.History.divergesFrom(&m)
			changed = changed || !c.lacksSyncPoint || diverges && !c.divergesFromSyncPoint
			c.lacksSyncPoint, c.divergesFromSyncPoint = true, c.divergesFromSyncPoint || diverges
		}
	}
	return changed
}

// AllResponded reports whether the evidence includes a response of each of the given nodes.
func (v *Validator) AllResponded(others []foci.NodeID) bool {
	return !slices.ContainsFunc(others, func(n foci.NodeID) bool {
		_, responded := v.responded[n]
		return !responded
	})
}
