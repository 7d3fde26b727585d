package rebalance

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// parts is the number of parts into which a move's ranges are split. The progress record has one
// bit per part and old owner.
const parts = 256

// stage is the work on one stage of a move.
type stage struct {
	shards   shardWork
	of       []byte // see stageOf
	machine  *rangetransfer.Machine
	promises *promiseTracker // nil in the copy stage
}

// progress is the checkpoint that lets a move resume after a restart. A node may restart more often
// than a full pass takes.
type progress struct {
	Of       []byte                   `json:"of"` // identifies the move, stage and old owners; see stageOf
	Done     rangetransfer.Checkpoint `json:"done"`
	Promised []wire.UnconfirmedRange  `json:"promised,omitempty"` // see [promise.TransferTracker]
}

// stageOf identifies a stage of a move and its old owners. The result is stored in
// checkpoints, so the names and the order of the fields below must never change.
func stageOf(m *layout.Move, cfg *rangetransfer.Config) []byte {
	type fragment struct {
		Arcs   []ring.TokenRange
		Owners []ring.Member
	}
	type config struct {
		Group              foci.Group
		Pieces             []fragment
		Sets               [][]foci.Group
		Switched, Accepted bool
		Parts              int
		ShortSeal          bool // always false
	}
	stored := config{Group: cfg.Group, Sets: cfg.Sets, Switched: cfg.Switched, Accepted: cfg.Accepted, Parts: cfg.Parts}
	for _, f := range cfg.Fragments {
		stored.Pieces = append(stored.Pieces, fragment{f.TokenRanges, f.Owners})
	}
	text, _ := json.Marshal(struct { // numbers and ids can always be encoded
		Began, Switched foci.Epoch
		Birth           foci.Birth
		Config          config
	}{m.Began, m.Switched, m.Birth, stored})
	sum := sha256.Sum256(text)
	return sum[:]
}

// resume loads the backend's checkpoint into a new state machine, if the checkpoint belongs to the
// same stage.
func (f *Filler) resume(w *filling, at *stage) {
	text, age := w.to.Ranges().TransferProgress()
	var p progress
	if text != nil && json.Unmarshal(text, &p) == nil && bytes.Equal(p.Of, at.of) {
		at.machine.Resume(&p.Done, age)
		if at.promises != nil {
			at.promises.Promised = p.Promised
		}
		f.checkpoint(w, at, false)
	}
}

// checkpoint saves a checkpoint of a stage. All records from the last pull are durable at this point. A
// failure to save only causes more comparisons after a restart.
//
// A pull can bring records that an old owner from an earlier pull lacks. If that owner has made a compare-and-set
// promise, those records are in doubt. Until the next checkpoint, only this process knows which records are in doubt.
// The caller therefore saves a checkpoint with the cautious argument set before such a pull. After a crash, that
// checkpoint causes the earlier owners to be compared again.
func (f *Filler) checkpoint(w *filling, at *stage, cautious bool) {
	p := progress{Of: at.of, Done: at.machine.Checkpoint(cautious)}
	var err error
	if at.promises != nil {
		p.Promised = at.promises.Promised
		err = w.to.Promises().TakeOver(&at.promises.TransferTracker) // persist which objects are in doubt so far
	}
	var text []byte
	if err == nil {
		text, err = json.Marshal(p)
	}
	if err == nil {
		err = w.to.Ranges().SaveTransferProgress(text)
	}
	if err != nil {
		f.cfg.Log.Debug("cannot save the rebalance progress of a backend", "backend", w.to.ID().Short(), "err", err)
	}
}
