package node_test

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// audited gives a node an audit log. The returned function closes the log and returns its denials.
func audited(t *testing.T, cfg *node.Config) func() []audit.Entry {
	dir := t.TempDir()
	if err := audit.Check(dir); err != nil {
		t.Fatal(err)
	}
	log := audit.New(audit.Config{Dir: dir})
	closeLog := sync.OnceFunc(log.Close)
	t.Cleanup(closeLog)
	cfg.Audit = log
	return func() (all []audit.Entry) {
		closeLog()
		text, err := os.ReadFile(filepath.Join(dir, "denied.log"))
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			var e audit.Entry
			if err := json.Unmarshal([]byte(line), &e); err != nil {
				t.Fatalf("%q: %v", line, err)
			}
			all = append(all, e)
		}
		return all
	}
}

// The target of a relayed request logs the client's name with the relay's address. The relay logs the
// client's own address.
func TestAuditOfRelayedDenial(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cfg := config(t)
		sealed(&cfg)
		atTarget := audited(t, &cfg)
		g := &guarded{layout: cfg.Layout, node: start(t, cfg)}
		var atRelay func() []audit.Entry
		relay := member(t, func(c *node.Config) { sealed(c); atRelay = audited(t, c) }, at(g.node))
		whole(t, relay, g.node)
		g.become(t, "photos=r")
		by := g.dial(t, relay)
		if _, err := g.relayed(t, by, g.query("photos", "allowed")); err != nil {
			t.Fatal(err)
		}
		if _, err := g.relayed(t, by, g.query("music", "song")); !errors.Is(err, foci.Denied) {
			t.Fatalf("%v, want %v", err, foci.Denied)
		}
		if err := errors.Join(relay.Close(), g.node.Close()); err != nil {
			t.Fatal(err)
		}
		targetLines, relayLines := atTarget(), atRelay()
		if len(targetLines) != 1 || len(relayLines) != 1 {
			t.Fatalf("the target has logged %+v, and the relay %+v; want one line each", targetLines, relayLines)
		}
		target, forward := targetLines[0], relayLines[0]
		if target.Action != "query" || target.Principal != "client/web" || target.Bucket != "music" || target.Key != "song" || !target.Relayed {
			t.Errorf("the target has logged %+v", target)
		}
		if forward.Action != "forward" || forward.Principal != "client/web" || forward.Relayed || !strings.HasPrefix(forward.Address, "127.") || forward.Address == target.Address {
			t.Errorf("the relay has logged %+v, and the target the address %s", forward, target.Address)
		}
	})
}
