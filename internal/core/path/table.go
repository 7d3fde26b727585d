package path

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
)

const (
	// DefaultReturn is how long a failed path must be healthy before the classes that prefer the path use it again.
	DefaultReturn = 10 * time.Second
	// dialGrace is how long a route table counts as healthy after dialling starts, so that other
	// channels need not wait for its ping channel.
	dialGrace = 100 * time.Millisecond
	// maxLateFraction is the share of late pings at which a path counts as failed.
	maxLateFraction = 0.5
	// maxSlowFraction is the fraction of slow pings at which a path fails, provided that another path
	// loses far fewer packets. A path with 5% packet loss stays below it.
	maxSlowFraction = 0.15
)

// table is the state of the path to one peer in one route table. The health of the path is measured
// on the route table's own ping channel, so a broken path does not make the whole peer look down.
type table struct {
	id      foci.Table
	present bool          // the peer has an address in this table
	up      bool          // a ping channel is open
	since   time.Duration // when the up field last changed, or when the loss rate was last too high
	failed  bool          // the table has failed, and has not been healthy for long enough since then
	why     string        // the reason for the failure
	rtt     time.Duration // rtt is the smoothed round-trip time of pings, or 0 before the first response.
	heard   time.Duration // time of the last response
	loss    float64       // fraction of late pings, averaged over about 8 pings
	slow    float64       // fraction of slow pings, averaged over about 32 pings
	rate    rate
	Backoff
}

// Pings are the results of the pings of one channel since it was opened.
type Pings struct {
	RTT  time.Duration // RTT is the smoothed round-trip time, or 0 before the first response.
	Sent int64
	Late int64 // Late counts the pings that had no response before the next ping was sent.
	Slow int64 // Slow counts the pings whose response time indicates a retransmitted packet.
}

// Backoff counts the consecutive failed dials in one route table.
type Backoff struct {
	Failures int
	RetryAt  time.Duration // earliest time of the next dial
}

// table returns the state of a route table, or nil.
func (a *Addresses) table(id foci.Table) *table {
	if i := a.place(id); i >= 0 {
		return &a.tables[i]
	}
	return nil
}

// place returns the index of a route table, or -1 if the table is unknown.
func (a *Addresses) place(id foci.Table) int {
	return slices.IndexFunc(a.tables, func(t table) bool { return t.id == id })
}

// addTable marks a route table as present. Indexes stay fixed, because ping channels refer to them.
func (a *Addresses) addTable(id foci.Table) {
	t := a.table(id)
	if t == nil && len(a.tables) >= foci.MaxAddrs {
		for i := range a.tables {
			if !a.tables[i].present {
				t = &a.tables[i]
				*t = table{id: id}
				break
			}
		}
	}
	if t == nil {
		a.tables = append(a.tables, table{id: id})
		t = &a.tables[len(a.tables)-1]
	}
	t.present = true
}

// Tables returns the number of route tables, including those in which the peer has no address any
// more.
func (a *Addresses) Tables() int { return len(a.tables) }

// Table returns the route table at index i, and whether the peer has an address in it.
func (a *Addresses) Table(i int) (id foci.Table, present bool) {
	if i >= len(a.tables) {
		return 0, false
	}
	return a.tables[i].id, a.tables[i].present
}

// Place returns the index of a route table, or 0 if the table is unknown.
func (a *Addresses) Place(id foci.Table) int { return max(0, a.place(id)) }

// Backoff returns a route table's dial backoff, for the caller to update.
func (a *Addresses) Backoff(id foci.Table) *Backoff {
	if t := a.table(id); t != nil {
		return &t.Backoff
	}
	return new(Backoff)
}

// Backoffs calls f for the backoff of each route table.
func (a *Addresses) Backoffs(f func(*Backoff)) {
	for i := range a.tables {
		f(&a.tables[i].Backoff)
	}
}

// Pinging records whether a ping channel is open in the route table.
func (a *Addresses) Pinging(id foci.Table, open bool, now time.Duration) {
	t := a.table(id)
	switch {
	case t == nil:
	case t.up != open:
		t.up, t.since = open, now
		t.rtt, t.loss, t.slow = 0, 0, 0
	case t.failed && a.returned(t, now):
		t.failed, t.why = false, ""
	}
}

// Pinged records the ping statistics of one of a route table's channels. The argument named "previous" holds the totals
// at the previous call, and p holds the current totals. The argument named "received" reports whether anything was
// received in between.
func (a *Addresses) Pinged(id foci.Table, previous, p Pings, received bool, now time.Duration) {
	t := a.table(id)
	if t == nil {
		return
	}
	if received {
		t.heard = now
	}
	if sent, late := p.Sent-previous.Sent, p.Late-previous.Late; sent > 0 {
		t.loss += (float64(late)/float64(sent) - t.loss) * min(float64(sent)/8, 1)
		t.slow += (float64(p.Slow-previous.Slow)/float64(sent) - t.slow) * min(float64(sent)/32, 1)
	}
	if p.RTT > 0 {
		t.rtt = p.RTT
	}
	switch {
	case t.loss >= maxLateFraction:
		t.failed, t.since, t.why = true, now, "pings were answered late"
	case a.drops(t):
		t.failed, t.since, t.why = true, now, "high packet loss"
	}
}

// drops reports whether a route table loses many packets while another route table loses far fewer.
// If all route tables lose similar amounts, the cause is a busy peer or process rather than the
// path. A failed route table recovers only when its loss falls below half the limit.
func (a *Addresses) drops(t *table) bool {
	limit := maxSlowFraction
	if t.failed {
		limit /= 2
	}
	return t.slow >= limit && slices.ContainsFunc(a.tables, func(o table) bool {
		return o.present && o.up && !o.failed && o.slow < t.slow/2
	})
}

// Silent records that nothing is received over a route table, and marks that table as failed.
func (a *Addresses) Silent(id foci.Table, now time.Duration) {
	if t := a.table(id); t != nil {
		t.up, t.since, t.failed, t.why = false, now, true, "pings were not answered"
	}
}

// Renew records that the peer is reachable again after all its channels were lost. It clears
// the tables' failures, because the peer failed rather than the paths.
func (a *Addresses) Renew(now time.Duration) {
	for i := range a.tables {
		t := &a.tables[i]
		t.failed, t.why, t.since = false, "", now
	}
	for i := range a.list {
		a.list[i].stall, a.list[i].stalled = 0, 0
	}
}

// pingGrace is how long a route table without a ping channel is still trusted. The channel may only
// have been reset, and be redialled shortly.
const pingGrace = time.Second

// broken reports whether channels should leave a route table.
func (t *table) broken(now time.Duration) bool { return t.failed || !t.up && now-t.since >= pingGrace }

// returned reports whether a route table that failed has since been healthy for long enough to be
// used again.
func (a *Addresses) returned(t *table, now time.Duration) bool {
	return t.up && (now-t.since >= a.returnDelay || mutant.On(mutant.HastyReturn))
}

// health ranks addresses for dialling. Lower is better.
type health uint8

const (
	healthy   health = iota // the table works, or was dialled a moment ago
	returning               // the table failed earlier and is responding again
	silent                  // no ping channel is open
	refusing                // the last dial of this address failed
)

// health returns the state of an address and its table.
func (a *Addresses) health(v *address, now time.Duration) health {
	if v.failed && now-v.failedAt < a.returnDelay || now < v.stalled {
		return refusing
	}
	t := a.table(v.Table)
	switch {
	case t == nil:
		return silent
	case mutant.On(mutant.HealthByPeer):
		return healthy
	case (!t.failed || a.returned(t, now)) && (t.up || now-t.since < dialGrace):
		return healthy
	case t.up:
		return returning
	}
	return silent
}
