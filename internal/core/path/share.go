package path

import (
	"math"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
)

// rateSpan is the measurement window for throughput. A sample counts for between one and
// two windows. After that, the route table's rate is unknown and [Pick] treats the table as the
// fastest, so that the table gets requests and is measured again.
const rateSpan = 10 * time.Second

// rateSamples is the number of samples that a window needs before the rate is known.
const rateSamples = 4

// peaks holds the highest throughput samples of a window in descending order. Missing samples are 0.
type peaks [rateSamples]float64

// rate estimates a route table's throughput while busy, in bytes per second. A low sample may only mean that the requests
// were small or waited for a disk. A high sample may only mean that the process was paused and then read its buffers in a burst.
// The estimate is therefore the second highest sample.
type rate struct {
	now, before peaks         // the current window and the previous window
	since       time.Duration // start of the current window; 0 if nothing was measured
}

func (r *rate) add(sample float64, now time.Duration) {
	if r.since == 0 || now-r.since >= rateSpan {
		*r = rate{before: r.peaks(now), since: now}
	}
	for i, peak := range r.now {
		r.now[i], sample = max(peak, sample), min(peak, sample)
	}
}

// peaks returns the peaks of the windows that still count. At each rank, it takes the higher sample.
func (r *rate) peaks(now time.Duration) (p peaks) {
	switch age := now - r.since; {
	case r.since == 0 || age >= 2*rateSpan:
		return p
	case age >= rateSpan:
		return r.now
	}
	for i := range p {
		p[i] = max(r.now[i], r.before[i])
	}
	return p
}

// at returns the rate, or 0 if it is unknown.
func (r *rate) at(now time.Duration) float64 {
	if p := r.peaks(now); p[rateSamples-1] > 0 {
		return p[1]
	}
	return 0
}

// Carried records how many bytes a route table transferred, in both directions, while large
// requests were in flight. The interval argument is the length of the measurement.
//
// A sample that exceeds all others by rateTolerance shows that the earlier samples came from a lighter workload, so Carried discards them.
// Otherwise a table with a low rate would get no requests, and so no samples that could correct the rate.
func (a *Addresses) Carried(id foci.Table, bytes int64, interval, now time.Duration) {
	t := a.table(id)
	if t == nil || interval <= 0 {
		return
	}
	sample, highest := float64(bytes)/interval.Seconds(), 0.0
	for i := range a.tables {
		highest = max(highest, a.tables[i].rate.peaks(now)[0])
	}
	if sample > highest*rateTolerance {
		for i := range a.tables {
			a.tables[i].rate = rate{}
		}
	}
	t.rate.add(sample, now)
}

// Lane is one of the route tables that a class uses together.
type Lane struct {
	Table foci.Table
	Rate  float64 // bytes per second; 0: unknown
}

// Lanes returns the route tables that should receive a class's requests, with their throughput. It chooses among the
// tables in the openTables argument. It omits failed tables, and any table that the class uses only on its own. It
// returns nil if there is no choice to make.
func (a *Addresses) Lanes(class foci.Class, openTables []foci.Table, now time.Duration) []Lane {
	var lanes []Lane
	for _, id := range openTables {
		t := a.table(id)
		if t == nil || t.broken(now) && !mutant.On(mutant.BadTableShares) || a.classes.alike(class, id) == nil {
			continue
		}
		lanes = append(lanes, Lane{Table: id, Rate: t.rate.at(now)})
	}
	if len(openTables) < 2 {
		return nil
	}
	return lanes
}

// rateTolerance is the largest ratio between two lanes' rates at which the lanes count as equally fast and take turns.
// Measurements of identical tables differ by this much.
const rateTolerance = 1.25

// Pick returns the index of the lane in which one more request would finish first, or -1 if no lane
// accepts requests. The load argument holds the number of requests in each lane, or -1 for a lane
// that accepts none. Similar lanes take turns, because otherwise sequential requests would all use
// the first lane.
func Pick(lanes []Lane, load []int, turn uint32) int {
	fastest := 0.0
	for _, l := range lanes {
		fastest = max(fastest, l.Rate)
	}
	wait := func(i int) float64 {
		r := lanes[i].Rate
		if r <= 0 || mutant.On(mutant.EqualShares) {
			r = max(fastest, 1)
		}
		return float64(load[i]+1) / r
	}
	least := math.Inf(1)
	for i := range lanes {
		if load[i] >= 0 {
			least = min(least, wait(i))
		}
	}
	for n := range lanes {
		if i := int((uint64(turn) + uint64(n)) % uint64(len(lanes))); load[i] >= 0 && wait(i) <= least*rateTolerance {
			return i
		}
	}
	return -1
}

// assignTable returns the address for the n-th channel of a class. The best argument is the class's best address.
// Channels are assigned round-robin to the healthy route tables that the class uses together with that address's table.
// When a table fails, only its own channels move.
func (a *Addresses) assignTable(class foci.Class, n int, best *address, now time.Duration, eligible func(*table) bool) *address {
	alike := a.classes.alike(class, best.Table)
	if alike == nil {
		return best
	}
	var buf [foci.MaxAddrs]*address
	healthyOnes := buf[:0]
	for i, id := range alike {
		v := a.healthyIn(id, now, eligible)
		switch {
		case v == nil:
		case i == n%len(alike):
			return v
		default:
			healthyOnes = append(healthyOnes, v)
		}
	}
	return healthyOnes[n%len(healthyOnes)]
}

// healthyIn returns the first healthy address in a route table, or nil if there is none.
func (a *Addresses) healthyIn(id foci.Table, now time.Duration, eligible func(*table) bool) *address {
	t := a.table(id)
	if t == nil || !eligible(t) {
		return nil
	}
	for i := range a.list {
		if v := &a.list[i]; v.Table == id && a.health(v, now) == healthy {
			return v
		}
	}
	return nil
}

// Spread returns how many route tables a class can use together to reach this peer. The class needs
// one channel in each. Spread returns 1 if the class uses a single table.
func (a *Addresses) Spread(class foci.Class) int {
	widest := 1
	if !shares(class) {
		return widest
	}
	for _, alike := range a.classes[class] {
		n := 0
		for _, id := range alike {
			if t := a.table(id); t != nil && t.present {
				n++
			}
		}
		widest = max(widest, n)
	}
	return widest
}
