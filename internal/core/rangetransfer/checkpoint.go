package rangetransfer

import (
	"slices"
	"time"
)

// Checkpoint is the saved progress from which a machine resumes after a restart. The records that it covers must be
// durable before the checkpoint is written. A checkpoint is valid only for an identical Config, because other owners
// may hold different data.
type Checkpoint struct {
	Passes  int    `json:"passes"`
	Moved   int    `json:"moved"`
	InPass  int    `json:"in_pass"`
	Before  int    `json:"before"`
	Ready   bool   `json:"ready"`
	Grasp   int    `json:"grasp"`   // Grasp is the maximum number of parts (see Config.Parts) in one pull.
	Through []byte `json:"through"` // Through has one bit for each owner of each part, set if the part was pulled from that owner.

	// Stalls counts each owner's prefills without progress. It is nil if there are none.
	Stalls []int `json:"stalls,omitempty"`
}

// Checkpoint returns a checkpoint. If the cautious argument is true, the checkpoint marks the parts that are being
// pulled as not pulled from any owner. After a crash, those parts are then compared with all owners again.
func (m *Machine) Checkpoint(cautious bool) Checkpoint {
	n := Checkpoint{Passes: m.passes, Moved: m.moved, InPass: m.inPass, Before: m.previousPass, Ready: m.ready, Grasp: m.partsPerPull, Through: make([]byte, m.bitmapBytes())}
	n.Stalls = m.stalls()
	m.eachBit(func(i, fragment int, pulled *bool) {
		if *pulled && !(cautious && m.pulling.Do == Pull && slices.Contains(m.covers, fragment)) {
			n.Through[i/8] |= 1 << (i % 8)
		}
	})
	return n
}

// Resume restores a checkpoint of the given age. Call it before the first Next. If the
// checkpoint is old, copying starts a new pass, because more will have changed.
//
// Resume halves the size of a pull. If the caller saves a new checkpoint right away, pulls keep
// shrinking with each restart until one completes within the node's uptime.
func (m *Machine) Resume(n *Checkpoint, age time.Duration) {
	if len(n.Through) != m.bitmapBytes() {
		return
	}
	m.passes, m.moved, m.inPass, m.previousPass, m.ready = n.Passes, n.Moved, n.InPass, n.Before, n.Ready
	if m.cfg.Parts > 0 {
		m.partsPerPull = max(1, min(n.Grasp, len(m.fragments))/2)
	}
	m.eachBit(func(i, _ int, pulled *bool) { *pulled = n.Through[i/8]&(1<<(i%8)) != 0 })
	for i := range min(len(n.Stalls), len(m.sources)) {
		m.sources[i].stalls = n.Stalls[i]
	}
	if !m.cfg.Switched && (age < 0 || age > maxPassAge) {
		m.begin()
	}
}

// eachBit calls f for each owner of each part.
func (m *Machine) eachBit(f func(i, fragment int, pulled *bool)) {
	n := 0
	for i := range m.fragments {
		for k := range m.fragments[i].pulled {
			f(n, i, &m.fragments[i].pulled[k])
			n++
		}
	}
}

func (m *Machine) bitmapBytes() int {
	bits := 0
	for i := range m.fragments {
		bits += len(m.fragments[i].pulled)
	}
	return (bits + 7) / 8
}
