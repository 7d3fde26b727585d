package lab

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// forwarderFaults are the ways in which TestForwarderFails breaks a forwarder. Each function returns
// a function that removes the fault.
var forwarderFaults = map[string]func(k *twoNetworks, forwarder *Host) (heal func()){
	"killed": func(k *twoNetworks, forwarder *Host) func() {
		k.nodes[forwarder].Kill()
		return func() { k.Restart(forwarder) }
	},
	"stopped": func(k *twoNetworks, forwarder *Host) func() {
		k.nodes[forwarder].Freeze()
		return k.nodes[forwarder].Thaw
	},
	"cut from the client": func(k *twoNetworks, forwarder *Host) func() {
		return k.lab.Cut(forwarder, k.client).Heal
	},
	"cut from the replicas": func(k *twoNetworks, forwarder *Host) func() {
		rules := map[*Host][]string{}
		for _, h := range k.hosts {
			if h != forwarder {
				rules[h] = from(forwarder, "drop")
				rules[forwarder] = append(rules[forwarder], from(h, "drop")...)
			}
		}
		return k.lab.addFault(rules).Heal
	},
}

// TestForwarderFails breaks a node while the node is forwarding a chunk. The put must succeed while the
// fault lasts. After the fault, every node must have each record exactly once.
func TestForwarderFails(t *testing.T) {
	t.Parallel()
	for name, inject := range forwarderFaults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const chunks = 3
			l := New(t)
			k := l.twoNetworks(3)
			content := randomBytes(chunks * foci.MaxPayload)
			put := k.clientCommand("put", "films/one", k.client.File("film", string(content)))
			var output strings.Builder
			put.Stdout, put.Stderr = &output, &output

			// At this rate a chunk takes at least 8 s, which leaves time to find a forwarder.
			uplink := k.client.Link(k.external)
			uplink.Limit(4)
			if err := put.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = put.Process.Kill() })
			forwarder := k.awaitForwarder()
			heal := inject(k, forwarder)
			in, out := forwarder.Link(k.external).Bytes().Received, forwarder.Link(k.internal).Bytes().Sent
			t.Logf("%s was %s after it had received %d KiB and passed on %d KiB", forwarder.name, name, in>>10, out>>10)
			if in >= foci.MaxPayload {
				t.Fatal("the fault came too late: the forwarder may have received a complete chunk")
			}
			uplink.Unlimit()
			if err := put.Wait(); err != nil {
				t.Fatalf("put: %v\n%s", err, &output)
			}
			t.Logf("the client sent %.2f bytes per byte", float64(uplink.Bytes().Sent)/float64(len(content)))

			heal()
			k.AwaitFullyConnected(waitTimeout)
			k.checkStoredOnce(chunks+2, int64(len(content))) // One record lists the chunks, and one names the new bucket's publishers.
			if err := same(t, k.Dial().Session(client.SessionOptions{}), foci.Name{Bucket: "films", Key: "one"}, content); err != nil {
				t.Error(err)
			}
		})
	}
}

// awaitForwarder waits until a node is passing the client's bytes on to the other nodes, and returns
// that node. The cluster must be new, because the counters must not include earlier puts.
func (k *twoNetworks) awaitForwarder() (forwarder *Host) {
	k.lab.t.Helper()
	const evidence = 256 << 10 // far more than the handshakes and heartbeats of a minute
	k.lab.Eventually(waitTimeout, "a node forwards the payload", func() error {
		for _, h := range k.hosts {
			if h.Link(k.external).Bytes().Received > evidence && h.Link(k.internal).Bytes().Sent > 2*evidence {
				forwarder = h
				return nil
			}
		}
		return errors.New("no node both receives on the external network and sends on the internal network")
	})
	return forwarder
}

// checkStoredOnce repairs the replicas that missed a write, and then checks that every node has the
// given number of records and one copy of the payload in its log.
func (k *twoNetworks) checkStoredOnce(records, payload int64) {
	t := k.lab.t
	t.Helper()
	var all []Metrics
	k.lab.Eventually(waitTimeout, "every node has all records", func() error {
		if _, err := k.CLI(k.hosts[0], "repair", "run", "--wait"); err != nil {
			return err
		}
		all = nil
		for _, h := range k.hosts {
			m, err := h.Metrics()
			if err != nil {
				return err
			}
			if n := m.sum("foci_backend_records"); n < records {
				return fmt.Errorf("%s has %d of %d records", h.name, n, records)
			}
			all = append(all, m)
		}
		return nil
	})
	for i, m := range all {
		n, log := m.sum("foci_backend_records"), m.sum("foci_backend_log_bytes")
		if n != records || log < payload || log >= payload+foci.MaxPayload/2 {
			t.Errorf("%s has %d records in a log of %d bytes, want %d records with %d bytes of payload", k.hosts[i].name, n, log, records, payload)
		}
	}
}
