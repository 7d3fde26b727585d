package coded

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Subject names a record and the replicas that may hold it.
type Subject struct {
	ID      foci.ID
	Version foci.Version
	Size    uint64 // Size is the record's [record.Entry.StoredSize]; see also [Want.OfContent].
	// Hash is the record's hash, or zero if it is unknown. A replica whose record has another hash counts as failed.
	Hash record.Hash
	// Down lists the groups that probably cannot respond. [Census] skips them, and a read asks them last.
	Down []foci.Group
	// Former is the former owner of the token range, in a group whose new owner is still merging that range. Requests
	// to that group go to the former owner. Former is zero if there is no such group.
	Former wire.Target
}

// backendIn returns the backend to ask in a group, or zero for the current owner.
func (s *Subject) backendIn(g foci.Group) foci.BackendID {
	if s.Former.Group == g {
		return s.Former.Backend
	}
	return foci.BackendID{}
}

// censusPatience is how long a census waits for the next response, once it has a first response.
const censusPatience = 2 * time.Second

// Census asks the groups in which form they hold a record. It never fails. Its result omits the groups that have not responded.
type Census struct {
	*quorum.Driver
	subject Subject
	sums    bool
	open    []foci.Group // open lists the groups that have yet to respond in this round.
	census  erasure.Census
	earlier []erasure.Report // earlier holds the reports of the previous round.
}

// NewCensus returns the machine for one census. If sums is true, the reports include the checksums of shards.
func NewCensus(cfg quorum.Config, s Subject, sums bool) *Census {
	m := &Census{subject: s, sums: sums}
	m.Driver = quorum.NewDriver(cfg, m)
	return m
}

// Result returns the census after Out.Done.
func (m *Census) Result() *erasure.Census { return &m.census }

// Begin implements [quorum.Steps].
func (m *Census) Begin(time.Duration) {
	plan := &m.Config().Plan
	m.census = erasure.Census{Epoch: plan.Epoch, Scheme: plan.Erasure, Groups: plan.Groups}
	m.beginRound(filter(plan.Groups, func(g foci.Group) bool { return !slices.Contains(m.subject.Down, g) }))
}

func (m *Census) beginRound(groups []foci.Group) {
	m.open, m.earlier, m.census.Reports = groups, m.census.Reports, nil
	for _, g := range groups {
		m.Send(g, &wire.Inspect{Target: wire.Target{Backend: m.subject.backendIn(g)}, ID: m.subject.ID, Version: m.subject.Version, Sum: m.sums})
	}
	if len(groups) == 0 {
		m.Finish(nil)
	}
}

// Answered implements [quorum.Steps].
func (m *Census) Answered(now time.Duration, q wire.Aimed, a *quorum.Answer) {
	at := slices.Index(m.open, q.Aim().Group)
	if at < 0 { // The response belongs to an earlier round.
		return
	}
	reply, ok := a.Msg.(*wire.Inspected)
	if ok && a.Err == nil && reply.Epoch == m.census.Epoch {
		if reply.Held && m.subject.Hash != (record.Hash{}) && reply.Hash != m.subject.Hash {
			reply.Damaged = true
		}
		m.census.Reports = append(m.census.Reports, erasure.Report{Group: q.Aim().Group, Backend: q.Aim().Backend, Inspected: *reply})
	}
	m.open = slices.Delete(m.open, at, at+1)
	if len(m.open) == 0 {
		m.Woken(now, false)
	}
	m.WakeAt(now + censusPatience)
}

// Woken implements [quorum.Steps]. It ends the round, and asks the same replicas again if [erasure.Census.MayBeTorn] demands it.
func (m *Census) Woken(_ time.Duration, expired bool) {
	hasChanged := func(r erasure.Report) bool { return !slices.Contains(m.earlier, r) }
	if !m.census.MayBeTorn() || !slices.ContainsFunc(m.census.Reports, hasChanged) {
		m.Finish(nil)
		return
	}
	var again []foci.Group
	if !expired { // A retry after the deadline would get no reports, and an empty census proves nothing.
		for _, r := range m.census.Reports {
			again = append(again, r.Group)
		}
	}
	m.beginRound(again)
}
