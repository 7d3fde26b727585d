package stream

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/testing/conntest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/frame"
)

// TestCreditComesBack sends long messages both ways, of which many are given up half way. When
// all is quiet each side has granted as much as at the beginning, and what it has granted ahead
// for bytes that never came.
func TestCreditComesBack(t *testing.T) {
	testmain.Slow(t)
	cfg := config(t)
	a, b := conntest.Pair(t)
	c, s := dial(t, cfg, a), serve(t, cfg, b)
	to, body := sender(c), make([]byte, 2<<20)
	var callers sync.WaitGroup
	for i := range 16 {
		callers.Go(func() {
			for n := range 12 {
				ctx, cancel := context.WithCancel(t.Context())
				if (i+n)%3 == 0 {
					time.AfterFunc(time.Duration(n)*time.Millisecond, cancel)
				}
				_, err := Call(ctx, to, foci.Bulk, methodEcho, nil, body)
				cancel()
				if err != nil && foci.KindOf(err) != foci.Canceled {
					t.Error(err)
				}
			}
		})
	}
	callers.Wait()
	for name, side := range map[string]*conn{"dialling": &c.conn, "listening": &s.conn} {
		testwait.Until(t, time.Minute, "the credit of the "+name+" side", func() error {
			side.mu.Lock()
			defer side.mu.Unlock()
			if side.advanceCredit < 0 || side.advanceCredit > maxAdvanceCredit {
				return fmt.Errorf("%d bytes were granted ahead", side.advanceCredit)
			}
			if got, want := side.credit+side.pendingCredit-side.advanceCredit, int64(frame.WindowsPer*frame.DefWindow); got != want {
				return fmt.Errorf("%d bytes, want %d", got, want)
			}
			return nil
		})
	}
}
