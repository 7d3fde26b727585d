package client_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestProbesMeasureSlowDisks checks that nodes serve each kind of probe, and that the response replaces the measurements
// of the right disk and kind. The test prepares reads without running them, so that only probes reach the nodes. All
// invented response times are far above a real one, so the machine's speed does not affect the result.
func TestProbesMeasureSlowDisks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		writer := c.dial(ackAll)
		for bucket, erasure := range map[string]string{"replicated": "", "coded": "2+1"} {
			options := client.BucketOptions{Groups: []foci.Group{1, 2, 3}, Erasure: erasure, AcceptLowerRedundancy: true}
			if err := writer.Client().CreateBucket(t.Context(), bucket, options); err != nil {
				t.Fatal(err)
			}
			for kind, size := range map[path.Kind]int{path.Lookup: 100, path.Small: 1000, path.Large: 600 << 10} {
				if kind == path.Large && erasure != "" {
					continue // The content would be in a chunk, whose ID the test does not know.
				}
				n := foci.Name{Bucket: bucket, Key: fmt.Sprint(kind)}
				must(writer.Put(t.Context(), n, bytes.NewReader(random(size, 1)), int64(size), client.PutOptions{}))
				p := peer.Of(c.dial(ackAll).Client())
				bubble.Sleep(time.Second) // The client must have the bucket, and a link to each node, before it gets samples.
				purpose, fetched := path.ForQuery, 0
				if kind == path.Large {
					purpose, fetched = path.ForFetch, size
				}
				replicas := markDisksSlow(p, n, kind)
				countSlow := func() int {
					return len(p.Paths().Order(0, slices.Clone(replicas), path.Work{Purpose: path.ForLookup, Bytes: fetched}).Slow)
				}
				if got := countSlow(); got != len(replicas) {
					t.Fatalf("%d disks count as slow, want all", got)
				}
				soon(t, fmt.Sprintf("a probe of kind %d has measured a disk in bucket %s", kind, bucket), func() bool {
					op := peer.Op{ID: foci.ObjectID(n), Bucket: bucket, Scope: wire.ObjectScope(n), Class: foci.Bulk, Deadline: p.Now() + patience}
					must(p.ReadConfig(&op, foci.Quorum, purpose, fetched))
					return countSlow() < len(replicas)
				})
			}
		}
	})
}

// markDisksSlow makes all replicas of an object slow in comparison with an invented disk, and returns the replicas. A probe is
// then due whichever replica is nearest. One real sample ends that state, because a disk needs three late samples.
func markDisksSlow(p *peer.Peer, n foci.Name, kind path.Kind) (replicas []path.Replica) {
	observe := func(r path.Replica, took time.Duration, times int) {
		for range times {
			p.Paths().Observe(path.Sample{Replica: r, Kind: kind, Took: took})
		}
	}
	for g := foci.Group(1); g <= 3; g++ {
		backend, node, _ := p.Layout().Owner(g, foci.ObjectID(n))
		r := path.Replica{Group: g, Node: node, Backend: backend}
		replicas = append(replicas, r)
		observe(r, time.Hour, 1) // The next sample pushes this sample out of the window.
		observe(r, time.Minute, 9)
		observe(r, time.Hour, 2)
	}
	observe(path.Replica{Node: replicas[0].Node}, time.Minute, 30)
	return replicas
}
