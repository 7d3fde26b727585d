package repair

import (
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// A confirmation stores the content again as one record. That is impossible if the content is too large or damaged. The
// repair then confirms the content in place:
//
//  1. Get a promise for a new ballot from every owner.
//  2. Compare all owners regardless of their doubts, and copy the missing records under that ballot.
//  3. Let the caller clear the doubt of its own replica.
//
// Content is in doubt because an older ballot may have ruled out one of its records. These invariants make the steps safe:
//
//  1. No owner accepts an older ballot after step 1, and no transfer is running that could bring such a ballot. If an
//     owner has already stored an older ballot, that ballot's record is a base, so step 2 copies that ballot or a newer
//     base to all owners.
//  2. A newer ballot gets each owner's promise after step 1, so it sees all records that the owner held then.
//  3. An owner accepts a record of step 2 only if the owner has promised no newer ballot, or if every quorum holds the record.
//
// A quorum of promises is not enough. An owner outside the quorum may have stored an older ballot, and no new record
// would supersede that ballot.

// cannotStoreAgain reports whether a confirmation has failed for a permanent reason.
func cannotStoreAgain(err error) bool {
	return err != nil && (foci.KindOf(err) == foci.TooLarge || errors.Is(err, foci.Corrupt))
}

// confirmInPlace requests the promises of all owners. The cause is the error of the ordinary confirmation.
func (r *Repair) confirmInPlace(cause error) *Step {
	cfg, err := r.cluster.Config(r.name, foci.All)
	if err != nil {
		return r.end(err)
	}
	if !slices.Contains(cfg.Plan.Groups, r.job.One) || !r.cluster.IsSteady(r.name, cfg.Plan.Groups) {
		return r.end(unconfirmable(cause, foci.Errorf(foci.NotReady, "a group is unreachable, or the object is moving")))
	}
	cfg.Deadline, cfg.Restarts = r.pair.Deadline, maxRestarts
	cfg.CopiesStubs, cfg.Access = r.pair.CopiesStubs, r.pair.Access
	m := paxos.New(cfg, paxos.Change{Record: record.Record{ID: r.job.ID, Name: r.name}, PromisesOnly: true})
	r.next = func(time.Duration) *Step {
		ballot, err := m.Result()
		if err == nil {
			err = checkPromises(m.Promises(), cfg.Plan.Epoch)
		}
		if err != nil {
			return r.end(unconfirmable(cause, err))
		}
		cfg.Ballot = ballot
		if base := newestBase(m.Promises()).Base; base.Less(r.job.From) {
			r.job.From = base
		}
		return r.compare(cfg, nil, func(_ *quorum.Read, err error) *Step {
			if err != nil {
				return r.end(unconfirmable(cause, err))
			}
			r.result.InPlace = true
			return r.end(nil)
		})
	}
	return &Step{Machine: m, Deadline: cfg.Deadline, Name: r.name}
}

// checkPromises checks that the promises belong to the given layout. It also checks that the newest base is the content
// that a proposer would choose. The two can differ, because a proposer prefers a versioned record to a newer
// unversioned base, and keeps the fencing tokens of an older base.
func checkPromises(promises []quorum.Promise, epoch foci.Epoch) error {
	base := newestBase(promises).BaseOp
	for _, p := range promises {
		if p.Epoch != epoch {
			return foci.Errorf(foci.NotReady, "the layout has changed")
		}
		for i := range p.Entries {
			if op := p.Entries[i].Op; op.IsVersioned() && !base.IsVersioned() || op.IsFenced() && !base.IsFenced() {
				return foci.Errorf(foci.Conflict, "an unconditional write conflicts with version %v in group %d, so the object must be put again", p.Entries[i].Version, p.Group)
			}
		}
	}
	return nil
}

// newestBase returns the replica state that has the newest base.
func newestBase(promises []quorum.Promise) *record.ReplicaState {
	return &slices.MaxFunc(promises, func(a, b quorum.Promise) int { return a.ReplicaState.Base.Compare(b.ReplicaState.Base) }).ReplicaState
}

// unconfirmable returns the error for content that can be neither stored again nor confirmed in place.
func unconfirmable(cause, err error) error {
	why := "is damaged"
	if foci.KindOf(cause) == foci.TooLarge {
		why = "does not fit into one record"
	}
	return &foci.Error{
		Kind: foci.NoQuorum, Msg: "the object's content " + why + ", so its confirmation needs all of its groups", Err: err,
		Fix: "start the nodes that are down, and wait until moves and refills have finished",
	}
}
