package lab

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// TestForwardLatency compares the latency of direct and forwarded puts by payload size and by the rate of
// the client's link. The results place the threshold of the automatic mode. The test prints a table of
// docs/reference/performance.md.
func TestForwardLatency(t *testing.T) {
	if !Full() {
		t.Skip("it measures latencies for a minute and needs an idle machine: FOCI_LAB=full")
	}
	l := New(t)
	k := l.twoNetworks(3)
	var clients [2]*client.Client
	for i, mode := range []foci.Forwarding{foci.ForwardNever, foci.ForwardAlways} {
		clients[i] = k.dialWith(client.Config{Remotes: []string{k.externalRemote(k.hosts[0])}, Forward: mode})
	}
	sizes := []int{1 << 10, 4 << 10, 16 << 10, 64 << 10, 128 << 10, 256 << 10, 1 << 20, 4 << 20}
	cells := map[int][]string{}
	for _, megabits := range []int{0, 1000, 100} { // 0 is no limit
		if megabits > 0 {
			// The clients run in the test process, which sends through the bridge. The bucket holds only
			// 0.3 ms of traffic, so that small payloads are limited too.
			l.tc(tokenBucket(k.external.bridge(), megabits, megabits*40)...)
		}
		for _, size := range sizes {
			direct, forwarded := k.medianLatencies(clients, size)
			cells[size] = append(cells[size], fmt.Sprintf("%.1f / %.1f", direct.Seconds()*1e3, forwarded.Seconds()*1e3))
		}
	}
	t.Log("median latency in ms, direct / forwarded")
	t.Log("| payload | no limit | 1 Gbit/s | 100 Mbit/s |")
	for _, size := range sizes {
		t.Logf("| %d KiB | %s |", size>>10, strings.Join(cells[size], " | "))
	}
}

// medianLatencies puts objects with a direct and a forwarding client in turn, one put at a time.
func (k *twoNetworks) medianLatencies(clients [2]*client.Client, size int) (direct, forwarded time.Duration) {
	t := k.lab.t
	t.Helper()
	const minRounds, duration = 5, 1500 * time.Millisecond
	content := randomBytes(size)
	var took [2][]time.Duration
	for began := time.Now(); len(took[0]) < minRounds || time.Since(began) < duration; {
		for i, cl := range clients {
			name := foci.Name{Bucket: "films", Key: fmt.Sprintf("%x", randomBytes(8))}
			start := time.Now()
			if _, err := cl.Session(client.SessionOptions{}).Put(t.Context(), name, bytes.NewReader(content), int64(size), client.PutOptions{}); err != nil {
				t.Fatal(err)
			}
			took[i] = append(took[i], time.Since(start))
			// A put returns after two of its three copies. The third copy must not delay the next put.
			k.lab.Eventually(waitTimeout, "the put has ended at every replica", func() error { return idle(t.Context(), cl) })
		}
	}
	median := func(all []time.Duration) time.Duration { return slices.Sorted(slices.Values(all))[len(all)/2] }
	return median(took[0]), median(took[1])
}

// idle returns an error while a client has pending replica requests.
func idle(ctx context.Context, cl *client.Client) error {
	all, err := cl.Txns(ctx)
	for _, p := range all {
		if p.Self && len(p.Is.Pending) > 0 {
			return fmt.Errorf("%d replica requests are pending", len(p.Is.Pending))
		}
	}
	return err
}
