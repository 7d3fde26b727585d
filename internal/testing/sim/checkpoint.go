package sim

import (
	"maps"
	"reflect"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// checkpoint is the checkpoint of a range transfer. After a crash, the node resumes from it.
type checkpoint struct {
	move            move
	cfg             rangetransfer.Config
	done            rangetransfer.Checkpoint
	promised        []wire.UnconfirmedRange
	holderCounts    map[foci.Version]int
	sourceWatermark foci.Version
}

// begin creates the transfer's state machine and resumes from a matching checkpoint, if any.
func (m *mover) begin() {
	m.cfg = m.transferConfig(&m.move)
	m.machine, m.holderCounts = rangetransfer.New(m.cfg), map[foci.Version]int{}
	p := m.disk.checkpoints[m.move.tokenRange]
	if lost := m.incarnation%4 == 3; p == nil || lost || p.move != m.move || !reflect.DeepEqual(p.cfg, m.cfg) {
		return
	}
	m.machine.Resume(&p.done, 0)
	m.takeover.Promised, m.holderCounts, m.sourceWatermark = slices.Clone(p.promised), maps.Clone(p.holderCounts), p.sourceWatermark
	m.Resumed++
}

// saveCheckpoint writes a checkpoint. The pulled records must already be durable. If pullAgain is
// set, a transfer that resumes from the checkpoint pulls from all owners again, because the
// simulator transfers a token range as a single fragment.
func (m *mover) saveCheckpoint(pullAgain bool) {
	p := &checkpoint{
		move: m.move, cfg: m.transferConfig(&m.move), done: m.machine.Checkpoint(pullAgain), promised: slices.Clone(m.takeover.Promised),
		holderCounts: map[foci.Version]int{},
	}
	if !pullAgain {
		p.holderCounts, p.sourceWatermark = maps.Clone(m.holderCounts), m.sourceWatermark
	}
	if len(p.promised) == 0 {
		m.disk.checkpoints[m.move.tokenRange] = p
		return
	}
	m.writePromiseNote(m.disk.promises.TakeOver(&m.takeover))
	m.disk.whenSynced(func() {
		if m.current() {
			m.disk.checkpoints[m.move.tokenRange] = p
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
