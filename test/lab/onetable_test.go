package lab

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cli/bench"
)

// TestClientOfOneTable cuts the only table that a client uses, under load. Operations whose
// time is long enough wait, and go on when the table is back; others fail at their deadline
// and say why.
func TestClientOfOneTable(t *testing.T) {
	t.Parallel()
	l := New(t)
	k := l.ClusterOf(l.Recipe("Three servers", 1)[0], "", nil)
	k.Start()
	k.AwaitFullyConnected(10 * time.Second)
	for _, c := range []struct {
		name, timeout string
		fails         bool
	}{{"patient", "30s", false}, {"hasty", "2s", true}} {
		guest := l.Host(c.name, k.Net(0), k.Net(2))
		began := k.Traffic(guest)
		done := make(chan error, 1)
		var r bench.Report
		go func() {
			out, err := k.command(guest, "bench", "put", "--json", "--limit-time", "0s", "--tables", "2", "--remote", k.At(k.Host("srv1"), 2),
				"--size", "4KiB", "--count", "2000", "--concurrency", "4", "--timeout", c.timeout).Output()
			done <- errors.Join(json.Unmarshal(out, &r), failed(err, c.fails))
		}()
		l.Eventually(10*time.Second, "puts", func() error {
			if n := k.Traffic(guest).Since(began)[2]; n < 1<<20 {
				return fmt.Errorf("%d bytes have passed", n)
			}
			return nil
		})
		cut := l.CutOn(guest, guest.networkIndex(k.Net(2)))
		l.Pass(4 * time.Second)
		cut.Heal()
		if err := <-done; err != nil {
			t.Fatal(c.name, err)
		}
		why := r.Results[0].FirstErr
		t.Logf("%s: %d of %d failed: %s; the slowest took %.1f s", c.name, r.Failed(), r.Count, why, r.Results[0].Max/1e6)
		if c.fails != (r.Failed() > 0) || c.fails && !strings.Contains(why, "answer") && !strings.Contains(why, "no response") {
			t.Errorf("%s: %d puts failed: %q", c.name, r.Failed(), why)
		}
		l.checkTrafficUses(c.name, 2, k.Traffic(guest).Since(began))
	}
}

// failed is the error of a command whose failure was expected or not.
func failed(err error, expected bool) error {
	if (err != nil) == expected {
		return nil
	}
	return fmt.Errorf("the command ended with %w", err)
}
