package lab

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
)

// twoNetworks is a cluster whose nodes are on an internal network (route table 0) and an external
// network (route table 1). Its client is only on the external network. All settings have their defaults.
type twoNetworks struct {
	*Cluster
	internal, external *Network
	client             *Host
}

// twoNetworks starts a cluster with one node in each group.
func (l *Lab) twoNetworks(groups int) *twoNetworks {
	l.t.Helper()
	k := &twoNetworks{internal: l.lan, external: l.Network()}
	var hosts []*Host
	for i := range groups {
		hosts = append(hosts, l.Host(fmt.Sprintf("n%d", i+1), k.internal, k.external))
	}
	k.Cluster = l.ClusterIn([]int{0, 1}, "", hosts...)
	k.client = l.Host("client", k.external)
	k.Start()
	k.awaitReady(0)
	return k
}

// awaitReady waits until the nodes reach each other through a route table, and every node takes part in
// quorums. Before that, a copy may use another table, or be refused and fall back.
func (c *Cluster) awaitReady(table foci.Table) {
	c.lab.t.Helper()
	c.lab.Eventually(waitTimeout, "the paths between the nodes are healthy", func() error {
		for _, from := range c.hosts {
			m, err := from.Metrics()
			if err != nil {
				return err
			}
			for _, to := range c.hosts {
				if from != to && m[fmt.Sprintf(`foci_mesh_path_healthy{peer=%q,table="%d"}`, to.name, table)] != 1 {
					return fmt.Errorf("the path from %s to %s in table %d is not healthy", from.name, to.name, table)
				}
			}
		}
		return nil
	})
	// The read needs a response from every group, and stores nothing.
	out, err := c.CLI(c.hosts[0], "stat", "none/such", "--read", "all", "--timeout", waitTimeout.String())
	if err == nil || !strings.Contains(err.Error(), "no such object") {
		c.lab.t.Fatalf("reading a missing object from all groups: %v\n%s", err, out)
	}
}

// externalRemote returns the address of a node on the external network.
func (k *twoNetworks) externalRemote(h *Host) string {
	return fmt.Sprintf("%v:%d:2", h.addrIn(k.external), nodePort)
}

// clientCommand returns a foci command that runs on the client's host.
func (k *twoNetworks) clientCommand(args ...string) *exec.Cmd {
	for _, h := range k.hosts {
		args = append(args, "--remote", k.externalRemote(h))
	}
	return k.command(k.client, args...)
}

// dialWith connects a client in the test process. It adds only the cluster's name and a credential to cfg.
func (c *Cluster) dialWith(cfg client.Config) *client.Client {
	t := c.lab.t
	t.Helper()
	cfg.Cluster, cfg.Credential = c.name(), c.credential()
	cl, err := client.Dial(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cl.Close() })
	return cl
}

// run runs a command, and fails the test if the command fails.
func (l *Lab) run(cmd *exec.Cmd) {
	l.t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		l.t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
}

func randomBytes(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.Read(b) // never fails
	return b
}

// holds returns an error unless every node has exactly this many bytes of chunks.
func (c *Cluster) holds(chunkBytes int64) error {
	for _, h := range c.hosts {
		m, err := h.Metrics()
		if err != nil {
			return err
		}
		if n := m.sum("foci_backend_chunk_bytes"); n != chunkBytes {
			return fmt.Errorf("%s has %d bytes of chunks, want %d", h.name, n, chunkBytes)
		}
	}
	return nil
}

// TestPayloadCrossesOnce checks with the interface counters that the payload of a large put crosses
// the external network once, and that the other two copies cross only the internal network.
func TestPayloadCrossesOnce(t *testing.T) {
	t.Parallel()
	const (
		size = 4 * foci.MaxPayload
		// On an overloaded machine, a slow fsync would count as a stall and cause a second upload.
		stall = "20s"
	)
	l := New(t)
	k := l.twoNetworks(3)
	content, reader := randomBytes(size), k.Dial().Session(client.SessionOptions{})
	stored := int64(0)
	check := func(sender *Host, name foci.Name, put func()) {
		uplink := sender.Link(k.external)
		sent, external, internal := uplink.Bytes(), k.BytesOn(k.external), k.BytesOn(k.internal)
		put()
		stored += size
		l.Eventually(waitTimeout, "every node has the chunks", func() error { return k.holds(stored) })
		for _, c := range []struct {
			what     string
			bytes    int64
			min, max float64
		}{
			{"sent on the external network", uplink.Bytes().Since(sent).Sent, 1, 1.1},
			{"the nodes sent on the external network", k.BytesOn(k.external).Since(external).Sent, 0, 0.1},
			{"the nodes sent on the internal network", k.BytesOn(k.internal).Since(internal).Sent, 2, 2.5},
		} {
			ratio := float64(c.bytes) / size
			t.Logf("put by the %s: %s: %.3f bytes per byte", sender.name, c.what, ratio)
			if ratio < c.min || ratio > c.max {
				t.Errorf("put by the %s: %s: want %v to %v bytes per byte", sender.name, c.what, c.min, c.max)
			}
		}
		if err := same(t, reader, name, content); err != nil {
			t.Errorf("%v: %v", name, err)
		}
	}

	file := k.client.File("film", string(content))
	check(k.client, foci.Name{Bucket: "films", Key: "cli"}, func() {
		l.run(k.clientCommand("put", "films/cli", file, "--stall", stall))
	})
	gateway := k.startGateway(fmt.Sprintf("[txn]\nstall = %q\n", stall))
	check(gateway, foci.Name{Bucket: "films", Key: "s3"}, func() { k.putS3(gateway, "films/s3", content) })
}

// startGateway starts an S3 gateway that stores nothing and is only on the external network. It waits
// until the gateway has a link to every node.
func (k *twoNetworks) startGateway(settings string) *Host {
	l := k.lab
	l.t.Helper()
	h := l.Host("gateway", k.external)
	h.File("node/cluster.key", string(k.key.Text()))
	h.File("node/metrics.token", metricsToken)
	h.File("node/foci.toml", fmt.Sprintf(`cluster = %q
role = "client"
key = "cluster.key"
metrics = "%[2]v:%[3]d"
metrics_token = "metrics.token"
seeds = [%[5]q]
%[6]s
[s3]
listen = "127.0.0.1:9000"
[[address]]
addr = "%[2]v:%[4]d:2-1"
`, k.name(), h.Addr(), metricsPort, nodePort, k.externalRemote(k.hosts[0]), settings))
	h.Start("serve", "--json", "--config", "node/foci.toml").AwaitReady()
	l.Eventually(waitTimeout, "the gateway has a link to every node", func() error {
		m, err := h.Metrics()
		for _, n := range k.hosts {
			if err == nil && !m.Linked(n.name) {
				err = fmt.Errorf("no link to %s", n.name)
			}
		}
		return err
	})
	return h
}

// putS3 puts an object through a gateway. The request uses the gateway's loopback interface, so the
// counters of its link show only the traffic with the nodes.
func (k *twoNetworks) putS3(gateway *Host, key string, content []byte) {
	t := k.lab.t
	t.Helper()
	q, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://127.0.0.1:9000/"+key, bytes.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	access, secret := k.s3Keys(gateway)
	sigv4.Sign(q, access, secret, "", time.Now())
	r, err := (&http.Transport{DialContext: gateway.Dial, DisableKeepAlives: true}).RoundTrip(q)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	if body, _ := io.ReadAll(r.Body); r.StatusCode != http.StatusOK {
		t.Fatalf("PUT %s: %s\n%s", key, r.Status, body)
	}
}
