package lab

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// BenchmarkForwardLatency compares the latency of direct and forwarded puts by payload size and by the rate of
// the client's link. The results place the threshold of the automatic mode.
func BenchmarkForwardLatency(b *testing.B) {
	l := New(b)
	k := l.twoNetworks(3)
	var clients [2]*client.Client
	for i, mode := range []foci.Forwarding{foci.ForwardNever, foci.ForwardAlways} {
		clients[i] = k.dialWith(client.Config{Remotes: []string{k.externalRemote(k.hosts[0])}, Forward: mode})
	}
	for _, megabits := range []int{0, 1000, 100} {
		link := "unlimited"
		if megabits > 0 {
			link = fmt.Sprintf("%dMbit", megabits)
			// The clients run in the test process, which sends through the bridge. The bucket holds only
			// 0.3 ms of traffic, so that small payloads are limited too.
			l.tc(tokenBucket(k.external.bridge(), megabits, megabits*40)...)
		}
		for _, size := range []int{1 << 10, 4 << 10, 16 << 10, 64 << 10, 128 << 10, 256 << 10, 1 << 20, 4 << 20} {
			b.Run(fmt.Sprintf("link=%s/size=%dKiB", link, size>>10), func(b *testing.B) { reportLatencies(b, clients, size) })
		}
	}
}

// reportLatencies puts objects with a direct and a forwarding client in turn, one put at a time, and reports
// the median latency of each client.
func reportLatencies(b *testing.B, clients [2]*client.Client, size int) {
	content := randomBytes(size)
	var took [2][]time.Duration
	for b.Loop() {
		for i, cl := range clients {
			name := foci.Name{Bucket: "films", Key: fmt.Sprintf("%x", randomBytes(8))}
			start := time.Now()
			if _, err := cl.Session(client.SessionOptions{}).Put(b.Context(), name, bytes.NewReader(content), int64(size), client.PutOptions{}); err != nil {
				b.Fatal(err)
			}
			took[i] = append(took[i], time.Since(start))
			// A put returns after two of its three copies. The third copy must not delay the next put.
			testwait.Until(b, waitTimeout, "the put has ended at every replica", func() error { return idle(b.Context(), cl) })
		}
	}
	b.ReportMetric(0, "ns/op") // An iteration includes both puts and the waits, so its time is omitted.
	for i, unit := range []string{"direct-ms", "forwarded-ms"} {
		slices.Sort(took[i])
		b.ReportMetric(took[i][len(took[i])/2].Seconds()*1e3, unit)
	}
}

// idle returns an error while a client has pending replica requests.
func idle(ctx context.Context, cl *client.Client) error {
	all, err := peer.Txns(ctx, cl)
	for _, p := range all {
		if p.Self && len(p.Is.Pending) > 0 {
			return fmt.Errorf("%d replica requests are pending", len(p.Is.Pending))
		}
	}
	return err
}
