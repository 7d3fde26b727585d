package layout

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/regroup"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Forecast predicts the state of a layout after its running moves and its change of groups have finished.
type Forecast struct {
	members *Members
	moves   Moves
	regroup *Regroup
}

// Forecast returns the forecast for l.
func (l *Layout) Forecast() Forecast { return Forecast{&l.Members, l.Moves, l.Regroup} }

// Ring returns the ring after all running moves have finished.
func (f Forecast) Ring() (*ring.Ring, error) {
	final := f.members.clone()
	copying := make(map[foci.Group]Moves)
	for _, m := range f.moves {
		if m.Switched == 0 {
			copying[m.Group] = append(copying[m.Group], m)
		}
	}
	for g, moves := range copying {
		group, index := final.ringGroup(g)
		var transfers []ring.Transfer
		for _, m := range moves {
			to := slices.IndexFunc(group, func(b ring.Backend) bool { return b.ID == m.To })
			for _, a := range m.TokenRanges {
				transfers = append(transfers, ring.Transfer{Range: a.onRing(), New: to})
			}
		}
		if err := ring.Apply(group, transfers); err != nil {
			return nil, err
		}
		final.setPoints(group, index)
	}
	return ring.New(final.ringBackends())
}

// ToleranceAfterMoves is like [Snapshot.CodedTolerance], but assumes that all running moves have finished.
func (f Forecast) ToleranceAfterMoves(groups []foci.Group, code record.Code, h Health) (Tolerance, error) {
	r, err := f.Ring()
	if err != nil {
		return Tolerance{}, err
	}
	return Placement{code, groups}.ToleranceOn(r, h), nil
}

// RemainingSets returns the current and all later quorum sets of the running change of groups.
func (f Forecast) RemainingSets() (sets [][]foci.Group) {
	if f.regroup == nil {
		return nil
	}
	for c := f.regroup.Change; c.Stage != regroup.Finished; c = c.Advance(f.members.neighbors) {
		sets = append(sets, c.Groups)
	}
	return slices.CompactFunc(sets, slices.Equal)
}
