package jobwindow

import (
	"time"

	"github.com/foci-store/foci/internal/core/backoff"
)

const (
	// downKeys is the number of keys that must fail in a row before the destination counts as down.
	downKeys = 4
	// trialInterval is the time between two trials.
	trialInterval = 20 * time.Millisecond
)

// roundBackoff sets the delays between the rounds of trials during an outage.
var roundBackoff = backoff.Policy{First: 10 * time.Second, Max: time.Hour}

// outage describes the failures since the last success.
type outage struct {
	keys                 int // keys counts the different keys that have failed.
	trials, probes       int
	examined             int // examined counts the leading entries of the retry queue that promoteTrial has examined.
	nextTrial, nextProbe time.Time
	rounds               int       // rounds counts the repeated rounds of trials.
	nextRound            time.Time // nextRound is zero until the present round has tried every key.
	key, reason          string
}

func (o *outage) down() bool { return o.keys >= downKeys }

// pickInOutage returns a trial or a probe. A trial is the first attempt of a key in the present round. Every key needs
// a trial, because the destination may be up and merely fail for many keys. A probe is a further attempt of a key that
// has had its trial.
//
// Trials alternate between the oldest and the newest key, so that a new change does not wait for a backlog of failing keys.
func (w *Window[C]) pickInOutage(now time.Time) *entry[C] {
	o := &w.outage
	l := feedLane
	for l < lanes && len(w.queues[l]) == 0 {
		l++
	}
	if l == lanes || l != feedLane && w.background >= w.cfg.Concurrency-w.cfg.Concurrency/4 {
		return nil
	}
	switch isTrial := l != retryLane || w.promoteTrial(); {
	case isTrial && !now.Before(o.nextTrial):
		o.trials++
		o.nextTrial = now.Add(trialInterval)
	case !isTrial && !now.Before(o.nextProbe):
		o.probes++
		o.nextProbe = now.Add(retryBackoff.Delay(o.probes))
		w.scheduleRound(now)
	default:
		return nil
	}
	if l == retryLane {
		o.examined = max(o.examined-1, 0)
	}
	e := w.take(l, l != retryLane && o.trials%2 == 0)
	e.probe = true
	return e
}

// scheduleRound begins another round of trials if one is due. The destination may be up again and yet still fail for
// most keys. Probes alone would then need a long time to reach a key that succeeds.
func (w *Window[C]) scheduleRound(now time.Time) {
	switch o := &w.outage; {
	case o.nextRound.IsZero():
		o.nextRound = now.Add(roundBackoff.Delay(o.rounds))
	case !now.Before(o.nextRound):
		w.round++
		o.rounds++
		o.examined, o.nextRound, o.nextTrial = 0, time.Time{}, now.Add(trialInterval)
	}
}

// promoteTrial moves the first entry that still needs a trial to the front of the retry queue, and reports whether
// there is such an entry. The entry would otherwise have to wait until every key ahead of it had been probed.
func (w *Window[C]) promoteTrial() bool {
	q, o := w.queues[retryLane], &w.outage
	if q[0].round != w.round {
		return true
	}
	for o.examined < len(q) && q[o.examined].round == w.round {
		o.examined++
	}
	if o.examined == len(q) {
		return false
	}
	e := q[o.examined]
	copy(q[1:], q[:o.examined])
	q[0] = e
	o.examined++
	return true
}
