package rebalance

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// parts is into how many parts a backend cuts what it takes over. Each has a bit for each old
// owner in the note.
const parts = 256

// stage is the work on one stage of a move.
type stage struct {
	of      []byte // see stageOf
	machine *rangetransfer.Machine
	heir    *heir // nil: it copies
}

// progress is what a backend notes of a move, so that it goes on there after a restart: its node
// may not live for as long as a pass takes.
type progress struct {
	Of       []byte             `json:"of"` // which stage of which move, from which owners
	Done     rangetransfer.Note `json:"done"`
	Promised []wire.Doubt       `json:"promised,omitempty"` // see [promise.Heir]
}

// stageOf identifies a stage of a move and its old owners.
func stageOf(m *layout.Move, cfg *rangetransfer.Config) []byte {
	text, _ := json.Marshal(struct { // numbers and ids can always be encoded
		Began, Switched foci.Epoch
		Birth           foci.Birth
		Config          *rangetransfer.Config
	}{m.Began, m.Switched, m.Birth, cfg})
	sum := sha256.Sum256(text)
	return sum[:]
}

// resume has a new machine go on from the backend's note, if that is of the same stage.
func (f *Filler) resume(w *filling, at *stage) {
	text, age := w.to.Progress()
	var p progress
	if text != nil && json.Unmarshal(text, &p) == nil && bytes.Equal(p.Of, at.of) {
		at.machine.Resume(&p.Done, age)
		if at.heir != nil {
			at.heir.Promised = p.Promised
		}
		f.note(w, at, false)
	}
}

// note notes the progress of a stage. All that the last pull has brought is durable. Without the
// note more is compared again after a restart. What a pull brings may be in doubt because of
// promises of the old owners that gave theirs before; as that is known to this process only, a
// cautious note, written before such a pull, has these owners compared again after a crash.
func (f *Filler) note(w *filling, at *stage, cautious bool) {
	p := progress{Of: at.of, Done: at.machine.Note(cautious)}
	var err error
	if at.heir != nil {
		p.Promised = at.heir.Promised
		err = w.to.TakeOver(&at.heir.Heir) // the doubts so far
	}
	var text []byte
	if err == nil {
		text, err = json.Marshal(p)
	}
	if err == nil {
		err = w.to.NoteProgress(text)
	}
	if err != nil {
		f.cfg.Log.Debug("the progress of a backend is not noted", "backend", w.to.ID().Short(), "err", err)
	}
}
