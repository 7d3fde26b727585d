package upgrade

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// unfinalized is part of every error about a feature that needs a higher level.
const unfinalized = "foci upgrade finalize"

// rollsBackAndFinalizes upgrades a cluster under load, downgrades it, upgrades it again and finalizes the
// upgrade. A gateway, a mount and commands of the old release keep working throughout. If the release has
// the newest level, finalizing changes nothing, and the release's nodes can still start afterwards.
func rollsBackAndFinalizes(t *testing.T, old release, current string) {
	c := startRelease(t, old)
	d := store(c, old)
	level := c.upgradeStatus(current).Current
	pending := level.Level < int(feature.Newest)
	w := startTraffic(c, d.gateway.alice, old, current)
	upgrade := func() {
		w.roll(current, func() {
			if pending {
				c.refuses(current, "run an older release", "upgrade", "finalize")
			}
		})
	}

	upgrade()
	c.refusesLaterFeatures(old, current, d.gateway.alice)
	w.roll(old.binary, func() {})
	w.paused(func() { d.compareBySession(c, old.binary) })
	upgrade()
	if s := c.upgradeStatus(current); s.Current != level || s.Ready != pending {
		t.Fatalf("before finalizing: %+v, want level %d, and ready only if level %d is higher", s, level.Level, feature.Newest)
	}
	c.run(current, nil, "upgrade", "finalize")
	if s := c.upgradeStatus(current); s.Current.Level != int(feature.Newest) {
		t.Fatalf("after finalizing: %+v", s)
	}
	if r := c.putWithClass(d.gateway.alice); r.status != http.StatusOK {
		t.Errorf("a new feature after finalizing: %d %s", r.status, r.body)
	}
	// The old release rejects this layout field, so its processes work only if the nodes hide the field.
	c.run(current, nil, acceptLowRedundancy...)
	w.progress()
	c.followsWrites(current, old.binary)
	// Object lock makes older layouts stale, so the old release's running processes must adopt a finalized layout.
	c.run(old.binary, nil, "bucket", "create", "late", "--object-lock")
	w.progress()
	w.stop()

	w.compareObjects(c)
	w.compareFiles(c.mount(old.binary, trafficFiles))
	d.compareBySession(c, current)
	d.compare(c, old.binary)
	c.run(old.binary, nil, "layout", "show")
	backup := filepath.Join(t.TempDir(), "backup")
	c.run(old.binary, nil, "backup", backup)
	restored := c.startRestored(release{has: old.has, binary: current})
	restored.run(current, nil, "restore", backup)
	w.compareObjects(restored)
	w.compareFiles(restored.mount(old.binary, trafficFiles))

	c.usesAutonomy(old, current, d.gateway.alice)
	c.returnsAfterFinalizing(old, pending)
}

// refusesLaterFeatures checks that an unfinalized cluster refuses the features that the old release lacks.
func (c *cluster) refusesLaterFeatures(old release, current string, u user) {
	if old.has < recovery {
		c.refusesRecovery(current, u)
	}
	if old.has <= recovery {
		c.refusesAutonomy(current, u)
	}
	if old.has < placement {
		c.refusesCompression(current)
	}
}

// refusesCompression checks that a cluster below level 5 cannot turn compression on.
func (c *cluster) refusesCompression(current string) {
	c.refuses(current, unfinalized, "bucket", "set", "sealed", "--compress")
	c.refuses(current, unfinalized, "bucket", "create", "packed", "--compress")
}

// returnsAfterFinalizing starts a node of the old release, which must refuse the layout if finalizing has raised the level.
func (c *cluster) returnsAfterFinalizing(old release, raised bool) {
	must(c.t, c.Nodes[2].Stop(patience))
	err := c.Nodes[2].Start(old.binary, patience)
	if !raised {
		must(c.t, err)
		return
	}
	refusal := fmt.Sprintf("the cluster has feature level %d, and this release supports", feature.Newest)
	if old.has < recovery { // The release cannot read the level, and reports the first new field of the layout.
		refusal = `unknown field \"low_redundancy_accepted\"`
	}
	if err == nil || !strings.Contains(c.Said(), refusal) {
		c.t.Errorf("a node of the release must refuse the finalized layout with %q, and its start returned %v", refusal, err)
	}
}

func (c *cluster) putWithClass(u user) response {
	return c.send(u, "PUT", "/sealed/cold", nil, "X-Amz-Storage-Class", "STANDARD_IA")
}

// refusesRecovery checks that the features of level 3 fail in a cluster with a lower level.
func (c *cluster) refusesRecovery(current string, u user) {
	if r := c.putWithClass(u); r.status != http.StatusNotImplemented || !bytes.Contains(r.body, []byte(unfinalized)) {
		c.t.Errorf("a new feature before finalizing: %d %s", r.status, r.body)
	}
	c.refuses(current, unfinalized, "bucket", "create", "coded", "--erasure", "2+1", "--yes")
	c.refuses(current, unfinalized, "fs", "create", "coded", "--erasure", "2+1", "--yes")
	c.refuses(current, unfinalized, "bucket", "set", "sealed", "--erasure", "2+1", "--yes")
	c.refuses(current, unfinalized, "layout", "erasure", "2+1", "--yes")
	c.refuses(current, unfinalized, "watch", "-r", "sealed", "--changes", "1")
	c.refuses(current, unfinalized, "destination", "add", "bus", "nats", "nats://"+testports.Addr(c.t), "--subject", "events", "--no-secret")
}

// followsWrites checks that the change feed reports the writes of an old release's command.
func (c *cluster) followsWrites(current, old string) {
	var out bytes.Buffer
	watch := c.command(current, "watch", "-r", "other/followed/", "--changes", "1", "--json")
	watch.Stdout, watch.Stderr = &out, c.t.Output()
	must(c.t, watch.Start())
	ended := make(chan error, 1)
	go func() { ended <- watch.Wait() }()
	testwait.Until(c.t, patience, "the feed reports a put", func() error {
		if len(ended) > 0 {
			return nil
		}
		c.run(old, []byte("new"), "put", "other/followed/key") // The feed misses the puts before its start.
		return errors.New("the command is still waiting")
	})
	must(c.t, <-ended)
	if got := lines[struct{ Key, Change string }](c.t, out.Bytes()); len(got) != 1 || got[0].Key != "other/followed/key" || got[0].Change != "put" {
		c.t.Errorf("foci watch -r printed %+v, want one put", got)
	}
}

// staysReversible checks that large objects do not prevent a downgrade to a release without shared copies.
func staysReversible(t *testing.T, old release, current string) {
	c := startRelease(t, old)
	c.stop()
	c.start(current)
	c.run(current, random(large), "put", "videos/a")
	c.run(current, nil, "mv", "videos/a", "videos/b")
	c.run(old.binary, nil, "backup", filepath.Join(t.TempDir(), "backup"))
	c.stop()
	c.start(old.binary)
	if got := c.run(old.binary, nil, "get", "videos/b"); !bytes.Equal(got, random(large)) {
		t.Errorf("the release reads %s, want %s", digest(got), digest(random(large)))
	}
	c.stop()
	c.start(current)
	c.run(current, nil, "upgrade", "finalize")
	c.run(old.binary, random(large), "put", "videos/c")
}

func (c *cluster) upgradeStatus(binary string) client.UpgradeStatus {
	return lines[client.UpgradeStatus](c.t, c.run(binary, nil, "upgrade", "status", "--json"))[0]
}

// startGateway starts an S3 gateway that stores nothing, and returns its address.
func (c *cluster) startGateway(binary string) string {
	port, config := testports.Reserve(c.t, 2), filepath.Join(c.t.TempDir(), "foci.toml")
	addr := fmt.Sprintf("127.0.0.1:%d", port)
	const settings = "cluster = \"test\"\nrole = \"client\"\nkey = %q\nseeds = [%q]\n[s3]\nlisten = %q\n[[address]]\naddr = \"127.0.0.1:%d:2-0\"\n"
	must(c.t, os.WriteFile(config, fmt.Appendf(nil, settings, filepath.Join(c.keys, "cluster.key"), c.Remotes()[0], addr, port+1), 0o600))
	gateway, err := process.Serve(binary, config, c.t.Output(), patience)
	must(c.t, err)
	c.t.Cleanup(gateway.Kill)
	return addr
}
