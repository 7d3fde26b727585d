package rangetransfer

import (
	"slices"
	"time"
)

// Note is the progress of a machine, for the machine that goes on after a restart. What it says
// must be durable before it is written, and it counts only for a machine of an equal Config:
// other owners may have something else.
type Note struct {
	Passes  int    `json:"passes"`
	Moved   int    `json:"moved"`
	InPass  int    `json:"in_pass"`
	Before  int    `json:"before"`
	Ready   bool   `json:"ready"`
	Grasp   int    `json:"grasp"`   // how many parts a pull took
	Through []byte `json:"through"` // a bit for each owner of each part
}

// Note returns the progress. Cautious leaves out, for all old owners, the parts that are being pulled:
// if the process ends meanwhile, they are compared with all of them again.
func (m *Machine) Note(cautious bool) Note {
	n := Note{Passes: m.passes, Moved: m.moved, InPass: m.inPass, Before: m.before, Ready: m.ready, Grasp: m.grasp, Through: make([]byte, m.noteBytes())}
	m.eachBit(func(i, piece int, through *bool) {
		if *through && !(cautious && m.pulling.Do == Pull && slices.Contains(m.covers, piece)) {
			n.Through[i/8] |= 1 << (i % 8)
		}
	})
	return n
}

// Resume goes on from a note that was written so long ago. It is called before the first Next.
// What was copied long ago is compared again: more of it will have changed. Pulls take fewer parts
// than before. When the caller notes that, too, they do so after each restart, until one ends in the
// life of the node.
func (m *Machine) Resume(n *Note, age time.Duration) {
	if len(n.Through) != m.noteBytes() {
		return
	}
	m.passes, m.moved, m.inPass, m.before, m.ready = n.Passes, n.Moved, n.InPass, n.Before, n.Ready
	if m.cfg.Parts > 0 {
		m.grasp = max(1, min(n.Grasp, len(m.pieces))/2)
	}
	m.eachBit(func(i, _ int, through *bool) { *through = n.Through[i/8]&(1<<(i%8)) != 0 })
	if !m.cfg.Switched && (age < 0 || age > fresh) {
		m.begin()
	}
}

// eachBit calls f for each owner of each part.
func (m *Machine) eachBit(f func(i, piece int, through *bool)) {
	n := 0
	for i := range m.pieces {
		for k := range m.pieces[i].through {
			f(n, i, &m.pieces[i].through[k])
			n++
		}
	}
}

func (m *Machine) noteBytes() int {
	bits := 0
	for i := range m.pieces {
		bits += len(m.pieces[i].through)
	}
	return (bits + 7) / 8
}
