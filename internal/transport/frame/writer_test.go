package frame

import (
	"bytes"
	"crypto/tls"
	"io"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci/internal/testing/conntest"
)

// cut returns n random bytes, and the same in slices of 0 bytes to several records.
func cut(n int) (all []byte, slices net.Buffers) {
	all = make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(all)
	rng := rand.New(rand.NewPCG(1, uint64(n)))
	for rest := all; len(rest) > 0; {
		k := min(len(rest), rng.IntN(1<<rng.IntN(18)))
		slices, rest = append(slices, rest[:k]), rest[k:]
	}
	return all, slices
}

// recordedConn keeps what is written to it, and counts the writes that end within a record.
type recordedConn struct {
	net.Conn
	got   []byte
	short int
}

func (c *recordedConn) Write(p []byte) (int, error) {
	c.got = append(c.got, p...)
	if len(p)%maxRecord != 0 {
		c.short++
	}
	return len(p), nil
}

// TestRecordsAreFull: however the slices are cut, only the last record is short.
func TestRecordsAreFull(t *testing.T) {
	for _, n := range []int{0, 1, maxRecord - 1, maxRecord, maxRecord + 1, 1 << 20, 1<<20 + 1} {
		var (
			conn    recordedConn
			w       Writer
			written atomic.Int64
		)
		all, slices := cut(n)
		w.Init(&conn, &written)
		err := w.WriteAll(slices)
		if err != nil || !bytes.Equal(conn.got, all) || written.Load() != int64(n) || conn.short != min(n%maxRecord, 1) {
			t.Errorf("%d bytes: %d written, %d counted, %d short records: %v", n, len(conn.got), written.Load(), conn.short, err)
		}
		w.ReleaseBuffer()
	}
}

// TestWriteBeyondTheCork writes more at once over TLS than one system call takes.
func TestWriteBeyondTheCork(t *testing.T) {
	config := conntest.TLS(t)
	near, far := conntest.Pair(t)
	client, server := tls.Client(UnderTLS(near), config), tls.Server(UnderTLS(far), config)
	all, slices := cut(4 * maxCorked)
	failed := make(chan error, 1)
	go func() {
		defer client.Close()
		var w Writer
		w.Init(client, new(atomic.Int64))
		err := client.Handshake() // which is answered, so it must not be corked
		if err == nil {
			err = w.WriteAll(slices)
		}
		failed <- err
	}()
	got, err := io.ReadAll(server)
	if err != nil || !bytes.Equal(got, all) {
		t.Errorf("%d bytes of %d came, or others: %v", len(got), len(all), err)
	}
	if err := <-failed; err != nil {
		t.Error(err)
	}
}
