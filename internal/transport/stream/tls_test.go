package stream

import (
	"crypto/tls"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/conntest"
)

// TestCloseOverTLS checks that Close does not wait to send the TLS close alert to a peer that reads
// nothing, whether the channel's writer is idle or blocked.
func TestCloseOverTLS(t *testing.T) {
	for _, queued := range []int{0, 1 << 20} {
		bubble.Test(t, func(t *testing.T) {
			keys := conntest.TLS(t)
			near, far := net.Pipe()
			defer far.Close()
			client, server := tls.Client(near, keys), tls.Server(far, keys)
			accepted := make(chan error, 1)
			go func() { accepted <- server.Handshake() }()
			if err := errors.Join(client.Handshake(), <-accepted); err != nil {
				t.Fatal(err)
			}
			ch := serve(t, config(t), client)
			ch.mu.Lock()
			ch.out = make([]byte, queued)
			ch.wakeWriter()
			ch.mu.Unlock()
			synctest.Wait()
			began := time.Now()
			ch.Close(errShutdown)
			if took := time.Since(began); took != 0 {
				t.Errorf("with %d bytes queued, Close waited for %v", queued, took)
			}
		})
	}
}
