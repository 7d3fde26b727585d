package invite

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/auth"
)

var (
	clusterKey, formerKey = auth.Key{1}, auth.Key{2}
	issuer                = Issuer{foci.NodeID{7}, 1000}
	noon                  = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
)

func newHost() *Host {
	return &Host{Issuer: issuer, Cluster: "home", Keys: auth.FixedKeys(clusterKey), Now: func() time.Time { return noon }}
}

// connect runs serve on one end of a loopback connection, and returns the other end.
func connect(t *testing.T, serve func(net.Conn)) net.Conn {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	own, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	other, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		defer other.Close()
		serve(other)
	})
	t.Cleanup(func() {
		own.Close()
		serving.Wait()
	})
	return own
}

func (h *Host) dial(t *testing.T) net.Conn {
	return connect(t, func(c net.Conn) { _, _ = h.Serve(c) })
}

func TestSecretWorksOnce(t *testing.T) {
	h, s := newHost(), New(clusterKey, issuer, noon.Add(time.Hour))
	var admitted atomic.Int32
	var guests sync.WaitGroup
	for range 8 {
		conn := h.dial(t)
		guests.Go(func() {
			switch got, err := s.Redeem(t.Context(), conn); {
			case err == nil && got.Cluster == "home" && slices.Equal(got.Keys, []auth.Key{clusterKey}):
				admitted.Add(1)
			case foci.KindOf(err) != foci.Denied || !strings.Contains(err.Error(), "already been used"):
				t.Errorf("got %v and the error %v", got, err)
			}
		})
	}
	guests.Wait()
	if admitted.Load() != 1 {
		t.Errorf("the secret has worked %d times", admitted.Load())
	}
}

func TestRefusedSecrets(t *testing.T) {
	later := noon.Add(time.Hour)
	extended := New(clusterKey, issuer, noon)
	extended.id = New(clusterKey, issuer, later).id
	for name, test := range map[string]struct {
		secret Secret
		want   string
	}{
		"expired":        {New(clusterKey, issuer, noon), "has expired"},
		"extended":       {extended, "another node"},
		"other cluster":  {New(auth.Key{3}, issuer, later), "another node"},
		"other node":     {New(clusterKey, Issuer{foci.NodeID{8}, issuer.Incarnation}, later), "another node"},
		"before restart": {New(clusterKey, Issuer{issuer.Node, issuer.Incarnation - 1}, later), "has restarted"},
	} {
		got, err := test.secret.Redeem(t.Context(), newHost().dial(t))
		if got != nil || foci.KindOf(err) != foci.Denied || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v and the error %v, want %q", name, got, err, test.want)
		}
	}
}

// The holder of a leaked key must not learn its successor, whichever of the two keys is in use.
func TestNoSecretWorksDuringARotation(t *testing.T) {
	for _, keys := range [][]auth.Key{{formerKey, clusterKey}, {clusterKey, formerKey}} {
		h := newHost()
		h.Keys = auth.FixedKeys(keys...)
		if got, err := New(formerKey, issuer, noon.Add(time.Hour)).Redeem(t.Context(), h.dial(t)); got != nil || !strings.Contains(err.Error(), "rotated") {
			t.Errorf("got %v and the error %v", got, err)
		}
	}
}

// The first message is not encrypted. A peer that repeats it must get no keys, and must not use the secret up.
func TestPublicPartGrantsNothing(t *testing.T) {
	h, s := newHost(), New(clusterKey, issuer, noon.Add(time.Hour))
	conn := h.dial(t)
	_, _ = conn.Write(slices.Concat([]byte(greeting), s.id[:], s.tag()))
	_, _ = io.ReadFull(conn, make([]byte, 1))
	cfg, err := Secret{}.tlsConfig(guestRole, hostRole)
	if err != nil {
		t.Fatal(err)
	}
	cfg.VerifyConnection = nil
	if got, err := readAdmission(tls.Client(conn, cfg)); err == nil {
		t.Errorf("a peer without the secret got %v", got)
	}
	if _, err := s.Redeem(t.Context(), h.dial(t)); err != nil {
		t.Error(err)
	}
}

func TestGuestVerifiesTheCluster(t *testing.T) {
	impostor := connect(t, func(conn net.Conn) {
		_, _ = io.ReadFull(conn, make([]byte, len(greeting)+idSize+tagSize))
		_, _ = conn.Write([]byte{tagValid})
		cfg, _ := Secret{}.tlsConfig(hostRole, guestRole)
		cfg.VerifyConnection = nil
		_, _ = io.WriteString(tls.Server(conn, cfg), `{"cluster":"other","keys":"`+strings.ReplaceAll(string(formerKey.Text()), "\n", `\n`)+`"}`)
	})
	if got, err := New(clusterKey, issuer, noon).Redeem(t.Context(), impostor); err == nil || !strings.Contains(err.Error(), "has not proved") {
		t.Errorf("got %v and the error %v", got, err)
	}
}

func TestSecretAsPeopleCopyIt(t *testing.T) {
	s := New(clusterKey, issuer, noon)
	text := s.Text()
	for _, copied := range []string{text, strings.ToUpper(text), " " + text[:30] + "\r\n" + text[30:] + "\n"} {
		if got, err := Parse(copied); got != s || !got.Expires().Equal(noon) {
			t.Errorf("%q: got another secret, or the error %v", copied, err)
		}
	}
	for _, damaged := range []string{"", text[1:], text[:len(text)-1], text + "a", Secret{}.Text()[:20] + "b" + Secret{}.Text()[21:]} {
		if _, err := Parse(damaged); err == nil || strings.Contains(err.Error(), text[12:24]) {
			t.Errorf("%q: the error is %v", damaged, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(Secret{}.Text())
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := Parse(text); err == nil {
			if again, err := Parse(s.Text()); again != s {
				t.Errorf("the secret changes in a round trip: %v", err)
			}
		}
	})
}

// scriptedConn reads a fixed input, and discards its output.
type scriptedConn struct {
	net.Conn
	input io.Reader
}

func (c scriptedConn) Read(p []byte) (int, error)  { return c.input.Read(p) }
func (c scriptedConn) Write(p []byte) (int, error) { return len(p), nil }

func FuzzMessages(f *testing.F) {
	s := New(clusterKey, issuer, noon.Add(time.Hour))
	f.Add(slices.Concat([]byte(greeting), s.id[:], s.tag(), []byte{0x16, 3, 1, 0, 0}))
	f.Add([]byte(`{"refusal":"no"}`))
	f.Fuzz(func(t *testing.T, input []byte) {
		if _, err := newHost().Serve(scriptedConn{input: bytes.NewReader(input)}); err == nil {
			t.Error("a peer that sends fixed bytes was admitted")
		}
		if got, err := readAdmission(bytes.NewReader(input)); err == nil && len(got.Keys) == 0 {
			t.Error("an admission has no key")
		}
	})
}
