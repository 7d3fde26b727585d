//go:build !race && !invariants

package client_test

import (
	"bytes"
	"fmt"
	"io"
	"runtime"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestAllocations holds small operations to the allocations that they take in a client.
// The nodes are another process. The race detector and checks of invariants allocate too.
func TestAllocations(t *testing.T) {
	s := newApart(t).dial()
	content, from := random(1024, 1), new(bytes.Reader)
	put := func() {
		from.Reset(content)
		if _, err := s.Put(t.Context(), name("k"), from, 1024, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	get := func() {
		r, err := s.Get(t.Context(), name("k"), client.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(io.Discard, r); err != nil {
			t.Fatal(err)
		}
		_ = r.Close() // never fails
	}
	for _, c := range []struct {
		what string
		run  func()
		most uint64
	}{{"put", put, 10}, {"get", get, 8}} {
		// Pings and hedged requests allocate too, and a slow machine has more of them for each operation.
		testwait.Until(t, patience, "a "+c.what+" of 1 KiB allocates little", func() error {
			if n := allocations(25, c.run); n > c.most {
				return fmt.Errorf("it takes %d allocations, want at most %d", n, c.most)
			}
			return nil
		})
	}
}

// allocations is how many one run takes, all goroutines included.
func allocations(runs uint64, run func()) uint64 {
	run()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range runs {
		run()
	}
	runtime.ReadMemStats(&after)
	return (after.Mallocs - before.Mallocs) / runs
}
