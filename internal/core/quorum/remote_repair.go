package quorum

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// remoteRepair is read repair performed by a replica, for a caller that cannot write back itself. The
// caller asks one replica to send the missing records to another, and then repeats the version
// query. Such a read is as linearizable as any other.
type remoteRepair struct {
	missed foci.Group
	outbid bool
}

// skipHolderEvery is the number of restarts after which a read tries a quorum without the replica that holds the
// refused record. That replica's unfinished write may stay unresolved, for example while its promise is far ahead of
// the clocks.
const skipHolderEvery = 4

// startRemoteRepair delegates read repair to a replica when the caller cannot write back itself.
// Either the caller lacks the right to write, or the content must be confirmed by a
// compare-and-set, which the replica runs.
func (r *Read) startRemoteRepair(now time.Duration, holder, missed foci.Group, why foci.Kind) {
	r.begin()
	r.reconcile, r.remoteRepair = nil, &remoteRepair{missed, why == foci.Outbid}
	r.ask(holder, &wire.Hint{Target: wire.Target{Epoch: r.cfg.Plan.Epoch, Group: holder}, ID: r.query.id, Missed: missed, Now: true})
	r.wait(now)
}

// answerRemoteRepair continues when the holder has responded.
func (r *Read) answerRemoteRepair(now time.Duration, g foci.Group, a *Answer) {
	m, ok := a.Msg.(*wire.HintReply)
	switch {
	case isDenied(a.Err):
		r.finish(a.Err) // the caller does not have the right to read either
	case a.Err != nil:
		r.fail(g, a, a.Err)
		r.restart(now, []foci.Group{r.remoteRepair.missed, g})
	case !ok || m.Epoch != r.cfg.Plan.Epoch:
		r.fail(g, a, foci.Errorf(foci.Protocol, "the response has an unexpected type (%T) or is not for layout epoch %d", a.Msg, r.cfg.Plan.Epoch))
		r.restart(now, []foci.Group{g})
	case mutant.On(mutant.BroughtUnasked):
		r.resolve()
	case r.remoteRepair.outbid && (r.restarts+1)%skipHolderEvery == 0:
		r.restart(now, []foci.Group{g})
	case r.remoteRepair.outbid: // the other groups may agree by now, but this group may still refuse such old records
		r.restart(now, []foci.Group{r.remoteRepair.missed})
	default:
		r.restart(now, nil)
	}
}
