package txn

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// AttemptOutcome is the outcome of one attempt, as observed by the sender.
type AttemptOutcome uint8

// These are the outcomes of an attempt.
const (
	// NotSent means that no channel accepted the attempt. The replica will never receive it.
	NotSent AttemptOutcome = iota + 1
	// Refused means that the replica responded with an error. [foci.Kind.NotApplied] reports
	// whether the error rules out that the mutation was applied.
	Refused
	// Lost means that the channel failed after accepting the attempt, or that the relay lost its
	// channel to the replica. The replica may have applied the mutation, or may apply it later.
	Lost
	// Answered means that the replica responded without an error.
	Answered
)

var outcomeNames = [...]string{"none", "not sent", "refused", "lost", "answered"}

// String returns the name of the outcome.
func (f AttemptOutcome) String() string { return outcomeNames[min(int(f), len(outcomeNames)-1)] }

// Delivery is a link's report of one attempt. There is exactly one for each attempt.
type Delivery struct {
	AttemptOutcome AttemptOutcome
	Msg            codec.Message // Msg is the response, set if the outcome is Answered.
	Body           []byte        // the response body
	Err            error         // Err is set unless the outcome is Answered.
	Epoch          foci.Epoch    // the refusing replica's layout epoch, set with StaleLayout
	// Overload is the kind of overload that the replica reported with Busy, or zero.
	Overload wire.Overload
	// Relayed reports that the relay itself failed, not the replica behind it.
	Relayed bool
	// Moved reports that the attempt was sent twice, because its first channel was lost. A refusal of one transmission
	// does not show whether the other transmission was applied.
	Moved bool
}

// kind returns the error kind of the failure, which determines the next action.
func (d *Delivery) kind() foci.Kind {
	k := foci.KindOf(d.Err)
	switch {
	case d.AttemptOutcome == Lost && d.Relayed:
		return foci.Unreachable
	case d.AttemptOutcome == Lost:
		return foci.Closed
	case d.AttemptOutcome == NotSent && (k == foci.Unreachable || k == foci.Closed || d.Relayed && k != foci.Busy):
		return foci.NoRoute
	}
	return k
}

// notApplied reports whether this attempt has not been applied, and will not be.
func (d *Delivery) notApplied() bool {
	return d.AttemptOutcome == NotSent || d.AttemptOutcome == Refused && d.kind().NotApplied()
}
