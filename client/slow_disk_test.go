package client_test

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/path"
)

// TestProbesFindARecoveredDisk gives a client slow measurements of a healthy disk. Gets then avoid that disk, so
// only probes can replace the measurements.
func TestProbesFindARecoveredDisk(t *testing.T) {
	c := newCluster(t, 3, 3)
	for bucket, erasure := range map[string]string{"replicated": "", "coded": "2+1"} {
		s := c.dial(ackAll)
		if err := s.Client().CreateBucket(t.Context(), bucket, client.BucketOptions{Groups: []foci.Group{1, 2, 3}, Erasure: erasure, AcceptLowerRedundancy: true}); err != nil {
			t.Fatal(err)
		}
		for kind, size := range map[path.Kind]int{path.Lookup: 100, path.Small: 1000, path.Large: 600 << 10} {
			var names []foci.Name // A disk is probed only for an object that would be read from that disk.
			content := random(size, 1)
			for i := range 12 {
				names = append(names, foci.Name{Bucket: bucket, Key: strconv.Itoa(i)})
				must(s.Put(t.Context(), names[i], bytes.NewReader(content), int64(size), client.PutOptions{}))
			}
			p := peer.Of(s.Client())
			replicas := markFirstDiskSlow(p, names[0], kind)
			work := path.Work{Purpose: path.ForLookup}
			if kind == path.Large {
				work = path.Work{Purpose: path.ForFetch, Bytes: size}
			}
			isSlow := func() bool { return slices.Contains(p.Paths().Order(0, slices.Clone(replicas), work).Slow, 1) }
			if !isSlow() {
				t.Fatalf("%s, kind %d: the disk does not count as slow", bucket, kind)
			}
			soon(t, fmt.Sprintf("the disk has recovered in bucket %s for kind %d", bucket, kind), func() bool {
				for _, n := range slices.Repeat(names, 5) { // Call isSlow rarely, because it discards the probe that is due.
					r := must(s.Get(t.Context(), n, client.GetOptions{}))
					if got := must(readToEnd(r, int64(size))); !bytes.Equal(got, content) {
						t.Fatalf("%s, kind %d: the content is wrong", bucket, kind)
					}
					_ = r.Close() // never fails
				}
				return !isSlow()
			})
		}
	}
}

// markFirstDiskSlow feeds a client measurements in which group 1 is very slow, and returns the replicas. The newest
// measurement is short, so that the first probe is followed by a short pause.
func markFirstDiskSlow(p *peer.Peer, n foci.Name, kind path.Kind) (replicas []path.Replica) {
	for g := foci.Group(1); g <= 3; g++ {
		backend, node, _ := p.Layout().Owner(g, foci.ObjectID(n))
		r := path.Replica{Group: g, Node: node, Backend: backend}
		replicas = append(replicas, r)
		for i := range 12 {
			took := time.Millisecond
			if g == 1 && i < 11 {
				took = time.Hour
			}
			p.Paths().Observe(path.Sample{Replica: r, Kind: kind, Took: took})
		}
	}
	return replicas
}
