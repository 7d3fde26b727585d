package interfaces

import (
	"context"
	"net/netip"
	"testing"
	"time"
)

// TestWatch calls changed at once, again after a call that was not successful, and ends.
func TestWatch(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	calls := 0
	err := Watch(ctx, func() bool {
		if calls++; calls == 2 {
			cancel()
		}
		return false
	})
	if err != nil || calls != 2 {
		t.Errorf("%d calls, %v", calls, err)
	}
}

func TestHas(t *testing.T) {
	if !Has(netip.MustParseAddr("127.0.0.1")) {
		t.Error("this host has no loopback address")
	}
}
