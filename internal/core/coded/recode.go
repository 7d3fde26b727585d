package coded

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Recode converts one record to the bucket's new code on all replicas; see [erasure.Census.RecodeSteps]. It ends at the
// first failure. The record stays safe wherever the conversion stops, so the caller simply starts again with a new
// census.
type Recode struct {
	*quorum.Driver
	epoch  foci.Epoch
	full   record.Record
	shards []record.Record
	steps  [][]erasure.Replacement // steps lists the steps that have not begun.
	open   int                     // open counts the writes without a response.
}

var errCensusOutdated = foci.Errorf(foci.Busy, "the layout has changed since the record's copies and shards were counted")

// NewRecode returns the machine for the action [erasure.Recode]. The full copy must be verified, and must not change until the
// machine is idle. NewRecode encodes the record, so do not call it under a shared lock.
func NewRecode(cfg quorum.Config, full record.Record, c *erasure.Census) *Recode {
	m := &Recode{epoch: c.Epoch, full: full, shards: erasure.Encode(&full, c.Scheme.Code, nil), steps: c.RecodeSteps(&full.Entry)}
	m.Driver = quorum.NewDriver(cfg, m)
	return m
}

// Begin implements [quorum.Steps].
func (m *Recode) Begin(time.Duration) {
	if m.Config().Plan.Epoch != m.epoch && !mutant.On(mutant.RecodedAcrossEpochs) {
		m.Finish(errCensusOutdated)
		return
	}
	m.nextStep()
}

// nextStep sends the writes of the next step that has any.
func (m *Recode) nextStep() {
	for m.open = 0; m.open == 0 && len(m.steps) > 0; m.steps = m.steps[1:] {
		for _, r := range m.steps[0] {
			rec := m.full
			if !r.To.IsFull() {
				rec = erasure.Select(m.shards, r.To)
			}
			m.open++
			m.Send(r.Group, &wire.Store{Record: rec, Repair: true, Held: true, Recode: true, From: r.From})
		}
	}
	if m.open == 0 {
		m.Finish(nil)
	}
}

// Answered implements [quorum.Steps].
func (m *Recode) Answered(_ time.Duration, _ wire.Aimed, a *quorum.Answer) {
	m.open--
	switch reply, ok := a.Msg.(*wire.StoreReply); {
	case a.Err != nil:
		m.Finish(a.Err)
	case !ok || reply.Epoch != m.Config().Plan.Epoch:
		m.Finish(errCensusOutdated)
	case m.open == 0 || mutant.On(mutant.RecodedOutOfStep):
		m.nextStep()
	}
}

// Woken implements [quorum.Steps].
func (m *Recode) Woken(time.Duration, bool) {
	m.Finish(m.Explain(foci.OutcomeUnknown, "not every group has stored its new form of the record", "run foci node ls to see which nodes are down"))
}
