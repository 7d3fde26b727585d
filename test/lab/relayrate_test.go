package lab

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
)

// The objects are on a node in table 2. A client in table 0 reaches it through the relay.
const relayed = `
cluster = "relayed"
[[node]]
name = "far"
addr = ["203.0.113.1:1025:2-2"]
[[node.backend]]
group = 1
[[node]]
name = "relay"
addr = ["10.0.0.2:1025:2-0", "203.0.113.2:1025:2-2"]
`

// TestRelayPassesBytesOnce fetches a file through a relay. Each byte arrives once at the relay
// and once at the client, and the relay keeps nothing.
func TestRelayPassesBytesOnce(t *testing.T) {
	const size = 96 << 20 // three times what the relay may grow by
	l := New(t)
	k := l.ClusterOf(relayed, "", nil)
	k.Start()
	k.AwaitFullyConnected(10 * time.Second)
	inside, relay := l.Host("inside", k.Net(0)), k.Host("relay")
	run := func(args ...string) {
		if _, err := k.CLI(inside, append(args, "--remote", k.At(relay, 0))...); err != nil {
			t.Fatal(err)
		}
	}
	film := inside.File("film", strings.Repeat("0123456789abcdef", size/16))
	run("put", "films/one", film) // the relay has its buffers now
	sizes, traffic := k.Sizes(), k.Traffic(relay)
	run("get", "films/one", "-o", film+".back")
	k.NotGrown(sizes)
	moved := k.Traffic(relay).Since(traffic)
	for _, table := range []foci.Table{0, 2} {
		if n := moved[table]; n < size || n > size*11/10 {
			t.Errorf("%d bytes in table %d for a file of %d, want up to a tenth more", n, table, size)
		}
	}
}

// TestRelayRate compares gets of 1 MiB through a relay with direct ones: they have half the
// rate, as all share the processors and each byte is received and sent once more.
func TestRelayRate(t *testing.T) {
	if !Full() {
		t.Skip("it measures rates for two minutes and wants a quiet machine: FOCI_LAB=full")
	}
	const gets = 2000
	l := New(t)
	k := l.ClusterOf(relayed, "", nil)
	k.Start()
	k.AwaitFullyConnected(10 * time.Second)
	near, inside, relay := l.Host("near", k.Net(2)), l.Host("inside", k.Net(0)), k.Host("relay")
	rate := func(on *Host, table foci.Table) float64 {
		return k.Bench(on, relay, table, "get", "--size", "1MiB", "--count", strconv.Itoa(gets), "--concurrency", "8") / 1e6
	}
	rate(inside, 0) // the relay has its buffers now
	before := k.Sizes()
	var direct, through float64
	for range 2 { // in turn, as other programs may use the machine
		direct, through = max(direct, rate(near, 2)), max(through, rate(inside, 0))
	}
	k.NotGrown(before)
	t.Logf("%d gets of 1 MiB: %.0f MB/s directly, %.0f MB/s through a relay", gets, direct, through)
	if through < direct/2 {
		t.Errorf("%.0f MB/s through a relay, want half of %.0f MB/s", through, direct)
	}
}
