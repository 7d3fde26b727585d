package scale

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const (
	// settle is the time after which the nodes have finished their first anti-entropy comparisons.
	settle = 7 * time.Second
	// window is the period over which traffic is counted.
	window = 10 * time.Second
)

// totals holds sums over all nodes of a cluster.
type totals struct {
	linksUp, accepted int
	bytesOut          int64
	served            map[string]uint64 // requests by method
}

func count(c *testcluster.Cluster) totals {
	sum := totals{served: map[string]uint64{}}
	for _, n := range c.Nodes {
		s := n.Mesh()
		sum.accepted += len(s.Incoming)
		for i := range s.Incoming {
			sum.bytesOut += s.Incoming[i].BytesOut
		}
		for i := range s.Links {
			if s.Links[i].Up {
				sum.linksUp++
			}
			for j := range s.Links[i].Channels {
				sum.bytesOut += s.Links[i].Channels[j].BytesOut
			}
		}
		for i := range s.Served {
			sum.served[s.Served[i].Method] += s.Served[i].Took.Total()
		}
	}
	return sum
}

// rates describes the traffic of an average node over one window.
func rates(c *testcluster.Cluster) string {
	before, began := count(c), time.Now()
	time.Sleep(window)
	after := count(c)
	scale := time.Since(began).Seconds() * float64(len(c.Nodes))
	requests := uint64(0)
	for method, n := range after.served {
		requests += n - before.served[method]
	}
	return fmt.Sprintf("%.0f bytes/s sent, %.1f requests/s besides heartbeats", float64(after.bytesOut-before.bytesOut)/scale, float64(requests)/scale)
}

// TestMesh reports the costs of an average node in clusters of several sizes. The nodes have one backend
// and one route table each, and run in this process without TLS.
func TestMesh(t *testing.T) {
	optIn(t)
	for _, nodes := range []int{3, 12, 30} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			before := liveMemory()
			c := must(testcluster.New(testcluster.Config{Dir: t.TempDir(), Tables: testcluster.Nodes(nodes), Groups: groups}))
			defer c.Close()
			testwait.True(t, time.Minute, "the mesh is complete", func() bool { return count(c).linksUp == nodes*(nodes-1) })
			time.Sleep(settle)
			t.Log("idle:", rates(c))
			accepted := count(c).accepted
			t.Logf("idle: %.1f accepted connections, %d KiB of heap and stacks, a mesh report of %d bytes",
				float64(accepted)/float64(nodes), (liveMemory()-before)/nodes>>10, len(must(json.Marshal(c.Nodes[0].Mesh()))))

			measureClient(t, c, accepted)
			t.Log("idle, with a quota on one bucket:", rates(c))
		})
	}
}

// measureClient reports the connections of a client that stores one object, and then sets a quota.
// The accepted argument is the number of connections among the nodes.
func measureClient(t *testing.T, c *testcluster.Cluster, accepted int) {
	cl := must(client.Dial(t.Context(), client.Config{Remotes: c.Addrs[:1]}))
	defer cl.Close()
	must(cl.Session(client.SessionOptions{}).Put(t.Context(), foci.Name{Bucket: "photos", Key: "k"}, strings.NewReader("x"), 1, client.PutOptions{}))
	testwait.True(t, time.Minute, "the client has dialed every node", func() bool { return count(c).accepted-accepted >= len(c.Nodes) })
	time.Sleep(time.Second)
	t.Logf("a client that has stored one object: %d connections", count(c).accepted-accepted)
	if err := cl.SetBucket(t.Context(), "photos", client.BucketSettings{Quota: &client.Quota{Objects: 100}}); err != nil {
		t.Fatal(err)
	}
}
