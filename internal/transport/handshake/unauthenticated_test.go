package handshake

import (
	"bytes"
	"crypto/tls"
	"io/fs"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/testing/conntest"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/frame"
)

func endpointWith(t *testing.T, creds *auth.Credentials) *Endpoint {
	t.Helper()
	creds, err := creds.For("test", foci.NodeID{1}, foci.RoleData)
	if err != nil {
		t.Fatal(err)
	}
	return New(Config{Auth: creds, Unauthenticated: 1024})
}

// acceptPipe makes e accept a connection. It returns the peer's end and a channel for the result of Accept.
func acceptPipe(t *testing.T, e *Endpoint) (net.Conn, <-chan error) {
	ours, theirs := net.Pipe()
	t.Cleanup(func() { _ = theirs.Close() })
	result := make(chan error, 1)
	go func() {
		defer ours.Close()
		_, err := e.Accept(ours, 1)
		result <- err
	}()
	return theirs, result
}

func TestTLS12IsRefused(t *testing.T) {
	conn, _ := acceptPipe(t, endpointWith(t, auth.WithKey(auth.Key{1})))
	cfg := conntest.TLS(t)
	cfg.MinVersion, cfg.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	if err := tls.Client(conn, cfg).Handshake(); err == nil || !strings.Contains(err.Error(), "protocol version") {
		t.Errorf("got %v, want a refusal of the protocol version", err)
	}
}

func TestOnlyHandshakeFramesAreRead(t *testing.T) {
	const size = 32 << 10
	src := bytes.NewReader(frame.Append(nil, &frame.Header{Type: frame.Data, Stream: 1}, make([]byte, size), nil))
	if _, _, err := ReadFrame(src); foci.KindOf(err) != foci.Protocol || src.Len() != size {
		t.Errorf("got %v after %d bytes of content, want a protocol error before the content", err, size-src.Len())
	}
}

func TestUnauthenticatedBytesAreLimited(t *testing.T) {
	conn, result := acceptPipe(t, endpointWith(t, auth.WithKey(auth.Key{1})))
	record := append([]byte{recordHandshake, 3, 1, 0x20, 0}, make([]byte, 0x2000)...)
	copy(record[5:], []byte{1, 0, 0xff, 0}) // This header announces a ClientHello of almost 64 KiB.
	n, _ := conn.Write(bytes.Repeat(record, 4))
	_ = conn.Close()
	if err := <-result; n > maxUnauthenticated+1 || foci.KindOf(err) != foci.Denied { // The first byte is read separately.
		t.Errorf("got %v after %d bytes, want a denial after %d", err, n, maxUnauthenticated)
	}
}

func TestHandshakeWaitsForACPU(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := endpointWith(t, auth.WithKey(auth.Key{1}))
		takeAllSlots(t, e)
		conn, _ := acceptPipe(t, e)
		_ = conn.SetDeadline(time.Now().Add(time.Second))
		if n, _ := conn.Write([]byte{recordHandshake, 3, 1}); n != 1 {
			t.Errorf("%d bytes were read while all CPUs were busy, want only the first", n)
		}
	})
}

// observedFS calls onStat before each Stat.
type observedFS struct {
	files.FS
	onStat func()
}

func (o *observedFS) Stat(path string) (fs.FileInfo, error) {
	o.onStat()
	return o.FS.Stat(path)
}

// TestVerificationHoldsACPU needs to observe when the peer's certificates are verified. Verification begins
// by reloading the deny list, so the test observes that reload.
func TestVerificationHoldsACPU(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		creds, fsys := auth.WithKey(auth.Key{1}), &observedFS{files.OS(), func() {}}
		if err := creds.Deny(fsys, filepath.Join(t.TempDir(), "deny")); err != nil {
			t.Fatal(err)
		}
		e, held := endpointWith(t, creds), 0
		fsys.onStat = func() { held = len(e.cpuSlots) }
		conn, result := acceptPipe(t, e)
		cfg := conntest.TLS(t)
		cfg.VerifyConnection = func(tls.ConnectionState) error {
			<-time.After(time.Minute) // The deny list becomes due for a reload during the handshake.
			return nil
		}
		if err := tls.Client(conn, cfg).Handshake(); err != nil {
			t.Fatal(err)
		}
		_ = conn.Close()
		if err := <-result; foci.KindOf(err) != foci.Denied || held != 1 {
			t.Errorf("got %v with %d CPU slots taken, want a denial with one slot", err, held)
		}
	})
}
