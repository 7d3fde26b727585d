package hostile

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/test/process"
)

func TestMain(m *testing.M) {
	if text := os.Getenv(ordersEnv); text != "" {
		os.Exit(obey(text))
	}
	os.Exit(m.Run())
}

// lengthEnv says which of the tests run: ci, or full for all of them. They take
// both processors, so that they would disturb others.
const lengthEnv = "FOCI_HOSTILE"

// build makes foci.
func build(t *testing.T) (binary string) {
	t.Helper()
	binary, err := process.Build(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return binary
}

const attackFor = 12 * time.Second

// The node's limits allow the attackers to hold this much memory. The attackers come closer to these amounts
// on a faster machine. TestIdleMemory and TestUnauthenticatedMemory check the cost of one connection.
const (
	channelMemory   = keptChannels * 40 << 10
	handshakeMemory = 256*45<<10 + 768*9<<10 // Of 1,024 unauthenticated connections, 256 may be in a TLS handshake.
	replyMemory     = 256 << 20 / 8          // One principal may use an eighth of the budget for replies.
	otherMemory     = 8 << 20                // This amount covers watches, hints and the honest client.

	// mayGrow is twice the sum, because Go lets the heap double between two collections.
	mayGrow = 2 * (channelMemory + handshakeMemory + replyMemory + otherMemory)
)

// A node that buffered even a third of the announced bodies or of the unread replies would fail TestHostile.
func TestAttacksDemandFarMoreThanTheBound(t *testing.T) {
	for name, payloads := range map[string]int64{"announce bodies": conns * headers, "hoard replies": conns * fetches} {
		if demand := payloads * foci.MaxPayload; demand < 3*mayGrow {
			t.Errorf("%s demands only %d MiB, and a node may grow by %d MiB", name, demand>>20, mayGrow>>20)
		}
	}
}

// TestHostile: while a client and strangers attack, no operation of another
// client fails and no node grows by more than mayGrow; afterwards everything
// works without a restart.
func TestHostile(t *testing.T) {
	if os.Getenv(lengthEnv) == "" {
		t.Skip("set " + lengthEnv + "=ci: it attacks a cluster of its own with all that the machine has")
	}
	c := start(t, build(t))
	victim := dialVictim(t, c)
	warmUp(t, victim, 2*time.Second)
	idle, err := c.sizes()
	if err != nil {
		t.Fatal(err)
	}

	most := c.watch()
	l := &load{session: victim.Session(client.SessionOptions{})}
	ctx, cancel := context.WithTimeout(t.Context(), attackFor)
	defer cancel()
	client, strangers := attackers(t, c)
	l.run(ctx)
	endAttack(t, client)
	endAttack(t, strangers)

	largest, err := most()
	if err != nil {
		t.Fatal(err)
	}
	for i := range largest {
		t.Logf("node %d: %d MiB idle, at most %d MiB under attack", i+1, idle[i]>>20, largest[i]>>20)
		if grown := largest[i] - idle[i]; grown > mayGrow {
			t.Errorf("node %d grew by %d MiB, at most %d are allowed", i+1, grown>>20, mayGrow>>20)
		}
	}
	t.Logf("%d operations of others, %d failed, p99 %v", len(l.took), l.failed, l.p99())
	if l.failed > 0 || len(l.took) == 0 {
		t.Errorf("%d operations of others failed, %d did not; the first: %v", l.failed, len(l.took), l.first)
	}
	afterwards(t, c, l)
}

// dialVictim is an honest client of the cluster.
func dialVictim(t *testing.T, c *target) *client.Client {
	t.Helper()
	return dialAs(t, c, c.credential(t, "victim"))
}

func dialAs(t *testing.T, c *target, credential string) *client.Client {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cl, err := client.Dial(ctx, client.Config{Remotes: c.remotes, Credential: credential})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cl.Close() })
	return cl
}

// warmUp works for a while, so that what nodes need for work is not taken for
// growth.
func warmUp(t *testing.T, cl *client.Client, d time.Duration) {
	t.Helper()
	l := &load{session: cl.Session(client.SessionOptions{})}
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	if l.run(ctx); l.failed > 0 {
		t.Fatalf("%d operations failed before the attack: %v", l.failed, l.first)
	}
}

// attackers starts two processes: a client that has turned hostile, and one
// without a credential.
func attackers(t *testing.T, c *target) (client, strangers *exec.Cmd) {
	t.Helper()
	o := orders{Remotes: c.remotes, For: attackFor}
	strangers = startAttack(t, c, o)
	o.Credential = c.credential(t, "mallory")
	return startAttack(t, c, o), strangers
}

func startAttack(t *testing.T, c *target, o orders) *exec.Cmd {
	t.Helper()
	text, err := json.Marshal(o)
	if err != nil {
		t.Fatal(err)
	}
	cmd := c.command(os.Args[0])
	cmd.Env = append(cmd.Env, ordersEnv+"="+string(text))
	cmd.Stderr = new(bytes.Buffer)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill() })
	return cmd
}

// endAttack waits for a hostile process. It fails when an attack did harm.
func endAttack(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	err := cmd.Wait()
	var exit *exec.ExitError
	if said := cmd.Stderr.(*bytes.Buffer); errors.As(err, &exit) || said.Len() > 0 {
		t.Errorf("attackers: %v\n%s", err, said)
	}
}

// afterwards wants everything to work, for those who were here and for new ones.
func afterwards(t *testing.T, c *target, l *load) {
	t.Helper()
	if err := l.check(); err != nil {
		t.Errorf("after the attack: %v", err)
	}
	fresh := dialAs(t, c, c.credential(t, "newcomer"))
	nodes, err := peer.Nodes(t.Context(), fresh)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		if !n.Up {
			t.Errorf("node %s does not answer: %s", n.Name, n.Error)
		}
	}
	warmUp(t, fresh, time.Second)
	mesh, err := peer.Mesh(t.Context(), fresh)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range mesh {
		if p.Self || p.Is == nil {
			continue
		}
		up := 0
		for _, k := range p.Is.Links {
			if k.Up {
				up++
			}
		}
		if up < len(nodes)-1 {
			t.Errorf("node %s has %d links up, want %d", p.Name, up, len(nodes)-1)
		}
	}
}

// The limits of TestHostileSpeed. A sound build gives other clients 0.8 to 0.9 of their rate, and up to twice their p99.
// Without a budget for each principal, the figures are about 0.46 and 4.6. The limits lie between, so that noise does not decide.
const minRate, maxTail = 0.65, 3.0

// TestHostileSpeed compares an attacker that has a tenth of a CPU with a process that only uses as much CPU time.
// The two processes take turns for five rounds.
func TestHostileSpeed(t *testing.T) {
	if os.Getenv(lengthEnv) != "full" {
		t.Skip("set " + lengthEnv + "=full: it takes two minutes and wants a quiet machine")
	}
	q, err := newQuota()
	if err != nil {
		t.Skipf("it needs root and cgroups with the cpu controller: %v", err)
	}
	t.Cleanup(func() { _ = q.remove() })
	c := start(t, build(t))
	victim := dialVictim(t, c)
	mallory := c.credential(t, "mallory")
	warmUp(t, victim, 5*time.Second)
	const each = 10 * time.Second
	var rates, tails [2][]float64
	for range 5 {
		for i, o := range []orders{{Spin: true}, {Credential: mallory}} {
			o.Remotes, o.For = c.remotes, each
			cmd := startAttack(t, c, o)
			if err := q.add(cmd.Process.Pid); err != nil {
				t.Fatal(err)
			}
			l := &load{session: victim.Session(client.SessionOptions{})}
			ctx, cancel := context.WithTimeout(t.Context(), each)
			l.run(ctx)
			cancel()
			endAttack(t, cmd)
			if l.failed > 0 {
				t.Errorf("%d operations failed: %v", l.failed, l.first)
			}
			rates[i] = append(rates[i], float64(len(l.took))/each.Seconds())
			tails[i] = append(tails[i], l.p99().Seconds())
		}
	}
	rate, tail := medianRatio(rates[1], rates[0]), medianRatio(tails[1], tails[0])
	t.Logf("rates: %.0f under attack, %.0f beside a spinner: %.2f x; p99 %.2f x", rates[1], rates[0], rate, tail)
	if rate < minRate || tail > maxTail {
		t.Errorf("others work at %.2f x (at least %v), their p99 is %.2f x (at most %v)", rate, minRate, tail, maxTail)
	}
}

// medianRatio compares the two measurements of each round, because a shared machine changes its speed between rounds.
func medianRatio(attacked, base []float64) float64 {
	ratios := make([]float64, len(base))
	for i := range base {
		ratios[i] = attacked[i] / base[i]
	}
	slices.Sort(ratios)
	return ratios[len(ratios)/2]
}

// The rates are those of five rounds of a sound build, whose ratios range from 0.78 to 0.99.
func TestRateLimitIsOutsideTheNoise(t *testing.T) {
	attacked, base := []float64{2403, 2837, 3083, 2560, 2518}, []float64{3015, 2870, 3320, 3289, 3158}
	if rate := medianRatio(attacked, base); rate < minRate {
		t.Errorf("a sound build fails with %.2f", rate)
	}
	for i := range attacked {
		attacked[i] *= 0.75
	}
	if rate := medianRatio(attacked, base); rate >= minRate {
		t.Errorf("a build that loses another quarter passes with %.2f", rate)
	}
}

func TestMedianRatioIgnoresAChangeOfSpeed(t *testing.T) {
	base := []float64{100, 100, 100, 50, 50} // The machine slows down between the two measurements of the third round.
	if got := medianRatio([]float64{100, 100, 50, 50, 50}, base); got != 1 {
		t.Errorf("a harmless attack has the ratio %v", got)
	}
	if got := medianRatio([]float64{75, 75, 37.5, 37.5, 37.5}, base); got != 0.75 {
		t.Errorf("an attack that costs a quarter has the ratio %v", got)
	}
}
