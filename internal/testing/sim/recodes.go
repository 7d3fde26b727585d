package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	production "github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/coded"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Recodes is added to the seed of a coded run to make the operator change the code in place, and reverse such changes. It can
// be combined with [MinSizes] and [Wide].
const Recodes = Wide / 2

// RecodeCounts records how often each event of a conversion between two codes occurred.
type RecodeCounts struct {
	Recodings, Reversals, RecodingsEnded int // changes to the state Recoding; reversals in that state; ends of that state
	Recoded, RecodesFailed               int // records that were converted; conversions of a record that failed
	RecodesRefused                       int // writes of a conversion that a disk refused
	OldShards                            int // shards and stubs that were rebuilt in the old code
}

// drawRecoding picks another code of at most the given number of shards. Its groups include the current groups, or are among them.
func (c *cluster) drawRecoding(s *erasure.Scheme, most int) (p production.Placement) {
	shards := 3 + c.Rand.IntN(max(1, most-2))
	parity := min(shards-2, []int{1, 2, 2, 2, 3, 4}[c.Rand.IntN(6)])
	p.Code = record.Code{Data: uint8(shards - parity), Parity: uint8(parity)}
	for _, i := range c.Rand.Perm(len(s.Groups)) {
		p.Groups = append(p.Groups, s.Groups[i])
	}
	for g := foci.Group(1); len(p.Groups) < shards; g++ {
		if !slices.Contains(p.Groups, g) {
			p.Groups = append(p.Groups, g)
		}
	}
	p.Groups = slices.Sorted(slices.Values(p.Groups[:shards]))
	return p
}

// administerRecoding begins or reverses a conversion of a bucket whose groups are not changing. The operator begins nothing while
// a disk's data is lost, because the new code may tolerate fewer losses.
func (c *cluster) administerRecoding(s *erasure.Scheme) {
	switch {
	case s.IsRecoding() && c.Chance(0.25):
		c.setScheme(s.Reverse())
	case s.IsSteady() && c.lostDirectories() == 0:
		p := c.drawRecoding(s, c.groups)
		if next, err := s.Convert(p.Code, p.Groups); err == nil {
			c.setScheme(next)
		}
	}
}

// editRecoding is like [cluster.administerRecoding] for a production layout. It returns nil if nothing changes.
func (h *healingRun) editRecoding(l *layout) (edited *production.Layout) {
	switch s := l.coding.scheme; {
	case s.IsRecoding() && h.Chance(0.5):
		edited, _ = l.full.EditErasure().StartCoding(h.subject, s.Other.Code, s.Other.Groups, nil)
	case s.IsRecoding():
	case h.placing != nil:
		edited = h.placing.drawRedundancy()
	case h.lostDirectories() == 0:
		p := h.drawRecoding(s, h.groups)
		edited, _ = l.full.EditErasure().StartCoding(h.subject, p.Code, p.Groups, nil)
	}
	return edited
}

// noteScheme counts a change of the scheme.
func (c *cluster) noteScheme(old, next *erasure.Scheme) {
	switch {
	case old.IsRecoding() && next.IsRecoding():
		c.Recode.Reversals++
	case old.IsRecoding():
		c.Recode.RecodingsEnded++
	case next.IsRecoding():
		c.Recode.Recodings++
	}
}

// recode carries out the action [erasure.Recode]. Unlike in production, all groups do so at once, and one of the owners
// sometimes loses its power midway.
func (n *node) recode(v *conversion, full record.Record, done func(ok bool)) {
	cl := n.ownClient()
	cfg := cl.briefConfig()
	m := coded.NewRecode(cfg, full, v.census)
	cl.runAmong(m, cfg.Deadline, nil, func() {
		if m.Err() == nil {
			n.Recode.Recoded++
		} else {
			n.Recode.RecodesFailed++
		}
		done(m.Err() == nil)
	})
	if owners := n.owners(rangeOf(full.ID)); !n.faultsEnded && n.healing == nil && n.Chance(0.1) {
		victim := owners[n.Rand.IntN(len(owners))]
		n.After(n.UpTo(20*time.Millisecond), func() { n.crashFor(victim, victim.unsyncedKept(), n.UpTo(200*time.Millisecond)) })
	}
}

// refuseRecode sometimes fails a write of a conversion, as a full disk does.
func (n *node) refuseRecode(m *wire.Store) error {
	if !m.Recode || n.faultsEnded || !n.Chance(0.03) {
		return nil
	}
	n.Recode.RecodesRefused++
	return &foci.Error{Kind: foci.ReadOnly, Msg: "the disk is full", Err: foci.ErrNoSpace}
}

// contentDemands returns the groups that hold the content of large records, for each code that a record may have.
func (l *layout) contentDemands() []demand {
	s := l.coding.scheme
	if !s.HasTwoCodes() {
		return []demand{{l.set, max(1, l.dataShards())}}
	}
	all := []demand{{s.Groups, int(s.Code.Data)}}
	if s.IsRecoding() {
		all = append(all, demand{s.Other.Groups, int(s.Other.Code.Data)})
	}
	return all
}

// checkUnneeded checks a census on which a node bases its decisions. The census must not classify a needed chunk as
// unneeded.
func (n *node) checkUnneeded(s *coded.Subject, c *erasure.Census, wasNeeded bool) {
	if !wasNeeded || !c.Scheme.HasTwoCodes() || !slices.Contains(n.coding.needed, recordKey{s.ID, s.Version}) {
		return
	}
	e := record.Entry{Op: record.OpChunk, Shard: record.Shard{Code: c.Scheme.Code}}
	if slices.ContainsFunc(n.coding.chunks, func(ch *chunk) bool { return ch.ID == s.ID }) && c.IsUnneeded(&e) {
		n.violate(s.ID, "node %d concludes that an acknowledged chunk was never acknowledged: %+v", n.at, c.Reports)
	}
}
