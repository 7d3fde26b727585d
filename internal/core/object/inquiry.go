package object

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/version"
)

// Inquiry validates a record whose timestamp is ahead of the replica's clock and of every
// version that the replica holds. The replica queries the object's other owners, and accepts
// the record if any of them holds an equally high timestamp.
type Inquiry struct {
	at          int64 // timestamp of the record's version
	owners      int   // number of owners asked
	open        int   // owners without a response
	unreachable int   // owners that could not be reached
	held        int64 // held is the highest timestamp that an owner has reported as evidence for the record.
	found       bool
}

// NewInquiry begins an inquiry; owners is the number of owners asked.
func NewInquiry(at int64, owners int) Inquiry {
	return Inquiry{at: at, owners: owners, open: owners}
}

// Answer records one owner's response: the newest version it knows, or nil if the owner could
// not be reached.
func (q *Inquiry) Answer(seen *foci.Version) {
	q.open--
	switch {
	case seen == nil:
		q.unreachable++
	case version.Explains(seen.Time, q.at):
		q.found, q.held = true, max(q.held, seen.Time)
	}
}

// Done reports whether the inquiry has ended. It ends when an owner reports evidence, or when all
// owners have responded.
func (q *Inquiry) Done() bool { return q.found || q.open <= 0 }

// Result returns the timestamp that justifies the record. Call it once Done reports true. If there is no such
// timestamp, the record must not be stored. The error is then ClockAhead if every owner responded, or Busy if an
// unreachable owner might hold such a timestamp. After Busy nothing has been applied, and the sender may retry.
func (q *Inquiry) Result(now int64) (held int64, err error) {
	ahead := time.Duration(q.at - now).Round(time.Second)
	switch {
	case q.found:
		return q.held, nil
	case q.unreachable > 0 && !mutant.On(mutant.SilenceIsNo):
		return 0, &foci.Error{
			Kind: foci.Busy, RetryAfter: resendDelay, Fix: "synchronize the clocks; run foci node ls to see which nodes are down",
			Msg: "the version is " + ahead.String() + " ahead of this replica's clock, and some owners of the object could not be asked whether they hold a version that high",
		}
	default:
		return 0, &foci.Error{
			Kind: foci.ClockAhead, Fix: "synchronize the clocks",
			Msg: "the version is " + ahead.String() + " ahead of this replica's clock, and no owner of the object holds a version that high",
		}
	}
}

// resendDelay is the delay before a sender should resend its record, which may be large.
const resendDelay = 500 * time.Millisecond
