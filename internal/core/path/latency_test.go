package path

import (
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
)

// threeDisks is a machine with three reachable replicas. The first two are disks of the same node.
type threeDisks struct {
	*Machine
	replicas []Replica
}

func newThreeDisks() threeDisks {
	m := New(Config{Network: newNetwork(), Rand: func() uint64 { return 0 }})
	replicas := []Replica{{1, foci.NodeID{1}, foci.BackendID{1}}, {2, foci.NodeID{1}, foci.BackendID{2}}, {3, foci.NodeID{2}, foci.BackendID{3}}}
	for _, r := range replicas {
		m.Linked(r.Node, 0)
		m.Up(r.Node)
	}
	return threeDisks{m, replicas}
}

// observe fills the window of each disk by repeating the given response times.
func (d threeDisks) observe(bytes int, millis ...[]time.Duration) {
	for i := range windowSize {
		for disk, took := range millis {
			d.Observe(Sample{Replica: d.replicas[disk], Kind: KindOf(bytes), Bytes: bytes, Took: took[i%len(took)] * time.Millisecond}, 0)
		}
	}
}

func (d threeDisks) fetch(bytes int, now, timeout time.Duration) Advice {
	return d.Order(0, slices.Clone(d.replicas), Work{Purpose: ForFetch, Bytes: bytes, Deadline: now + timeout}, now)
}

type ms = []time.Duration

func TestSlowDisks(t *testing.T) {
	for name, c := range map[string]struct {
		took [3]ms
		slow []foci.Group
	}{
		"one disk of a node":            {[3]ms{{200}, {10}, {10}}, []foci.Group{1}},
		"two disks":                     {[3]ms{{200}, {200}, {10}}, []foci.Group{1, 2}},
		"all disks are busy":            {[3]ms{{900}, {500}, {700}}, nil},
		"slow, but below a seek":        {[3]ms{{7}, {1}, {1}}, nil},
		"a slow SSD":                    {[3]ms{{20}, {1}, {1}}, []foci.Group{1}},
		"a few cache misses":            {[3]ms{{1, 1, 15}, {1}, {1}}, nil},
		"a slow disk with a warm cache": {[3]ms{{1, 1, 200}, {1, 1, 10}, {1, 1, 10}}, []foci.Group{1}},
	} {
		d := newThreeDisks()
		d.observe(0, c.took[:]...)
		got := d.fetch(0, 0, time.Minute).Slow
		slices.Sort(got)
		if !slices.Equal(got, c.slow) {
			t.Errorf("%s: the slow groups are %v, want %v", name, got, c.slow)
		}
		if slow := d.fetch(foci.MaxPayload, 0, time.Minute).Slow; slow != nil {
			t.Errorf("%s: small reads have made the groups %v slow for large reads", name, slow)
		}
		if slow := d.fetch(0, sampleLife+1, time.Minute).Slow; slow != nil {
			t.Errorf("%s: the groups %v are slow although their samples have expired", name, slow)
		}
	}
}

func TestFetchDelay(t *testing.T) {
	const chunk = foci.MaxPayload
	for name, c := range map[string]struct {
		took                ms
		now, timeout, hedge time.Duration
		measured            bool
	}{
		"no samples":                       {nil, 0, time.Minute, CautiousHedge, false},
		"fast disks":                       {ms{1}, 0, time.Minute, minLargeHedge, true},
		"hard disks":                       {ms{45}, 0, time.Minute, 90 * time.Millisecond, true},
		"an overload":                      {ms{8000}, 0, time.Minute, maxFetchHedge, false},
		"an overload with a short timeout": {ms{8000}, 0, time.Second, CautiousHedge, false},
		"long after an overload":           {ms{8000}, time.Hour, time.Minute, CautiousHedge, false},
	} {
		d := newThreeDisks()
		if c.took != nil {
			d.observe(chunk, c.took, c.took, c.took)
		}
		if a := d.fetch(chunk, c.now, c.timeout); a.Hedge != c.hedge || a.Measured != c.measured {
			t.Errorf("%s: the advice is %+v, want the delay %v and Measured = %v", name, a, c.hedge, c.measured)
		}
	}
}

func TestBudget(t *testing.T) {
	d := newThreeDisks()
	hedges := func() (n int) {
		for ; d.SpendHedge(foci.MaxPayload); n++ {
		}
		return n
	}
	if n := hedges(); n != evidence {
		t.Errorf("a full budget pays for %d chunks, want %d", n, evidence)
	}
	for range 2*hedgeShare + 1 {
		d.fetch(foci.MaxPayload, 0, time.Minute)
		d.Observe(Sample{Replica: d.replicas[0], Kind: Large, Bytes: foci.MaxPayload, Took: time.Second}, 0)
	}
	if n := hedges(); n != 2 {
		t.Errorf("%d reads pay for %d hedges, want 2", 2*hedgeShare+1, n)
	}
	d.Order(0, d.replicas, Work{}, refillTime)
	if n := hedges(); n != evidence {
		t.Errorf("after an idle period, the budget pays for %d chunks, want %d", n, evidence)
	}
}

func TestMeasuredDisksAreBounded(t *testing.T) {
	d := newThreeDisks()
	node := d.replicas[0].Node
	for i := range 3 * maxDisks {
		d.Observe(Sample{Replica: Replica{Node: node, Backend: foci.BackendID{byte(i), byte(i >> 8)}}, Took: time.Millisecond}, 0)
	}
	if n := len(d.peers[node].disks); n > maxDisks {
		t.Errorf("the machine keeps %d disks of one node, want at most %d", n, maxDisks)
	}
}
