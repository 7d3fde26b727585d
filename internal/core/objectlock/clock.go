package objectlock

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// interval bounds the true time, in Unix nanoseconds, provided that at most a minority of the clocks is wrong.
type interval struct {
	earliest int64 // a quorum of the clocks has reached this time
	latest   int64 // a quorum of the clocks has not passed this time
}

// clockAgreement is the largest spread at which a quorum of clocks is used without waiting for the remaining
// groups.
const clockAgreement = time.Second

// clocks reads the clocks of the object's replicas.
func (m *Machine) clocks(now time.Duration, next stepWith[interval]) quorum.Out {
	id := foci.ObjectID(m.name)
	b := quorum.NewBroadcast(m.Config, func(t wire.Target) codec.Message { return &wire.Query{Target: t, ID: id} }, func(replies []*wire.QueryReply, needs int) bool {
		all := sortedClocks(replies)
		return len(all) >= needs && all[len(all)-1]-all[0] <= int64(clockAgreement)
	})
	return m.Begin(now, b, func(now time.Duration) quorum.Out {
		replies, err := b.Result()
		if err != nil {
			return m.Fail(err)
		}
		all, needs := sortedClocks(replies), m.quorum()
		if mutant.On(mutant.OneClockTrusted) {
			needs = 1
		}
		return next(now, interval{earliest: all[len(all)-needs], latest: all[needs-1]})
	})
}

func (m *Machine) quorum() int { return foci.Quorum.Need(len(m.Config.Plan.Groups)) }

func sortedClocks(replies []*wire.QueryReply) []int64 {
	all := make([]int64, len(replies))
	for i, r := range replies {
		all[i] = r.Clock
	}
	slices.Sort(all)
	return all
}

// unlessProtected is like [Machine.unlessRetained], but also fails for a legal hold. A released record protects nothing.
func (m *Machine) unlessProtected(now time.Duration, r *Record, bypass bool, action string, next step) quorum.Out {
	switch {
	case r.Released:
		return next(now)
	case r.Lock.Hold == record.HoldOn:
		return m.Fail(errHeld)
	}
	return m.unlessRetained(now, &r.Lock, bypass, action, next)
}

// unlessRetained calls the next continuation if a lock has no retention, or if that retention is bypassed or has ended.
// Otherwise the operation fails. The action argument names the refused action.
func (m *Machine) unlessRetained(now time.Duration, l *record.Lock, bypass bool, action string, next step) quorum.Out {
	if l.Mode == 0 || bypass && (l.Mode == record.Governance || mutant.On(mutant.ComplianceBypassed)) {
		return next(now)
	}
	return m.clocks(now, func(now time.Duration, t interval) quorum.Out {
		if t.earliest/int64(time.Microsecond) >= l.Until {
			return next(now)
		}
		fix := "wait until that time"
		if l.Mode == record.Governance {
			fix += ", or bypass the retention with the credential of an administrator"
		}
		return m.Fail(lockedError("cannot "+action+": the version is under "+l.Mode.String()+" retention until "+l.Date().Format(time.RFC3339), fix))
	})
}
