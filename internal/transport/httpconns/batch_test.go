package httpconns

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"io"
	"net"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// countingConn counts the calls of Write.
type countingConn struct {
	net.Conn
	writes atomic.Int64
}

func (c *countingConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

// withSecurePair runs a test with both ends of a TLS connection, and with the connection below the server's end.
func withSecurePair(t *testing.T, test func(t *testing.T, client, server net.Conn, below *countingConn)) {
	certified := httptest.NewTLSServer(nil)
	certified.Close()
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer near.Close()
		below := &countingConn{Conn: far}
		client, server := tls.Client(near, &tls.Config{InsecureSkipVerify: true}), &eitherConn{Conn: below, config: certified.TLS}
		go func() { _, _ = client.Write([]byte{0}) }()
		if _, err := server.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		test(t, client, server, below)
	})
}

func TestLongWriteArrivesWholeInFewCalls(t *testing.T) {
	withSecurePair(t, func(t *testing.T, client, server net.Conn, below *countingConn) {
		for _, size := range []int{minBatched, minBatched + 1, 3*minBatched - 1, 10} {
			sent, got := make([]byte, size), make([]byte, size)
			_, _ = rand.Read(sent)
			below.writes.Store(0)
			go func() {
				if n, err := server.Write(sent); n != size || err != nil {
					t.Errorf("wrote %d of %d bytes: %v", n, size, err)
				}
			}()
			if _, err := io.ReadFull(client, got); err != nil || !bytes.Equal(got, sent) {
				t.Fatalf("a write of %d bytes did not arrive intact: %v", size, err)
			}
			synctest.Wait()
			if calls := int(below.writes.Load()); calls > 1+2*size/batchSize {
				t.Errorf("a write of %d bytes took %d calls", size, calls)
			}
		}
	})
}

func TestCloseInterruptsLongWrite(t *testing.T) {
	withSecurePair(t, func(t *testing.T, _, server net.Conn, _ *countingConn) {
		failure := make(chan error, 1)
		go func() {
			_, err := server.Write(make([]byte, minBatched))
			failure <- err
		}()
		synctest.Wait()
		_ = server.Close()
		if <-failure == nil {
			t.Error("a write succeeded although the client read nothing")
		}
	})
}
