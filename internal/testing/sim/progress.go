package sim

import (
	"maps"
	"reflect"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// progress is the checkpoint of a range transfer. After a crash, the node resumes from it.
type progress struct {
	move     move
	cfg      rangetransfer.Config
	done     rangetransfer.Checkpoint
	promised []wire.UnconfirmedRange
	had      map[foci.Version]int
	below    foci.Version
}

// begin creates the transfer's state machine and resumes from a matching checkpoint, if any.
func (m *mover) begin() {
	cfg := m.handover(&m.move)
	m.machine, m.had = rangetransfer.New(cfg), map[foci.Version]int{}
	p := m.disk.noted[m.move.tokenRange]
	if lost := m.born%4 == 3; p == nil || lost || p.move != m.move || !reflect.DeepEqual(p.cfg, cfg) {
		return
	}
	m.machine.Resume(&p.done, 0)
	m.heir.Promised, m.had, m.below = slices.Clone(p.promised), maps.Clone(p.had), p.below
	m.Resumed++
}

// noteProgress writes a checkpoint. The pulled records must already be durable. If the cautious
// argument is true, a transfer that resumes from the checkpoint pulls from all owners again,
// because the simulator transfers a token range as a single fragment.
func (m *mover) noteProgress(cautious bool) {
	p := &progress{
		move: m.move, cfg: m.handover(&m.move), done: m.machine.Checkpoint(cautious), promised: slices.Clone(m.heir.Promised),
		had: map[foci.Version]int{},
	}
	if !cautious {
		p.had, p.below = maps.Clone(m.had), m.below
	}
	if len(p.promised) == 0 {
		m.disk.noted[m.move.tokenRange] = p
		return
	}
	m.note(m.disk.promises.TakeOver(&m.heir))
	m.disk.whenSynced(func() {
		if m.current() {
			m.disk.noted[m.move.tokenRange] = p
		}
	})
}

// pulledAll ends a pull once all of its records are durable. The mutant ProgressAhead does not
// wait.
func (p *pull) pulledAll() {
	if p.mutant == ProgressAhead {
		p.end(nil)
		return
	}
	p.disk.whenSynced(func() { p.end(nil) })
}
