package httpconns

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

// backlog is a listener for in-memory connections.
type backlog chan net.Conn

func (b backlog) Accept() (net.Conn, error) {
	if conn, ok := <-b; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}
func (b backlog) Close() error { close(b); return nil }
func (backlog) Addr() net.Addr { return &net.TCPAddr{} }

// start runs a server for two connections, and returns a function that connects to it. The TLS configuration may be nil.
func start(t *testing.T, secure *tls.Config) (dial func() net.Conn) {
	pending := make(backlog, 10)
	s := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) })}
	go func() { _ = Serve(s, pending, 2) }()
	t.Cleanup(func() { _ = s.Close() })
	return func() net.Conn {
		defer synctest.Wait()
		client, server := net.Pipe()
		t.Cleanup(func() { _ = client.Close() })
		_ = client.SetDeadline(time.Now().Add(time.Hour))
		if secure == nil {
			pending <- server
			return client
		}
		pending <- tls.Server(server, secure)
		return tls.Client(client, &tls.Config{InsecureSkipVerify: true})
	}
}

const get = "GET / HTTP/1.1\r\nHost: a\r\n\r\n"

func send(t *testing.T, c net.Conn, text string) {
	t.Helper()
	if _, err := io.WriteString(c, text); err != nil {
		t.Fatal(err)
	}
}

// exchange sends text, reads a response, and reports whether the response ends the connection.
func exchange(t *testing.T, c net.Conn, text string) bool {
	t.Helper()
	send(t, c, text)
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return res.Close
}

func TestOldestIdleConnectionMakesRoom(t *testing.T) {
	certified := httptest.NewTLSServer(nil)
	certified.Close()
	for protocol, secure := range map[string]*tls.Config{"plain": nil, "TLS": certified.TLS} {
		for name, use := range map[string]func(*testing.T, net.Conn){
			"silent":             func(*testing.T, net.Conn) {},
			"incomplete headers": func(t *testing.T, c net.Conn) { send(t, c, get[:20]) },
			"pooled":             func(t *testing.T, c net.Conn) { exchange(t, c, get) },
		} {
			t.Run(protocol+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					dial, began := start(t, secure), time.Now()
					recent, oldest := dial(), dial()
					use(t, oldest)
					exchange(t, recent, get)
					exchange(t, dial(), get)
					exchange(t, recent, get)
					if _, err := oldest.Read(make([]byte, 1)); err == nil || time.Since(began) != minIdle {
						t.Errorf("the oldest connection ended with %v after %v", err, time.Since(began))
					}
				})
			})
		}
	}
}

func TestRunningRequestsKeepTheirConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dial := start(t, nil)
		running := []net.Conn{dial(), dial()}
		for _, c := range running {
			send(t, c, "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\n")
		}
		third := dial()
		if _, err := io.WriteString(third, get); err == nil {
			t.Error("the server has read from a connection above its limit")
		}
		for _, c := range running {
			_ = c.SetDeadline(time.Time{})
			exchange(t, c, "x")
		}
	})
}

func TestBusyConnectionsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dial := start(t, nil)
		first, second, third := dial(), dial(), dial()
		if !exchange(t, first, get) {
			t.Error("a connection was kept while another connection waited")
		}
		if exchange(t, third, get) || exchange(t, second, get) {
			t.Error("a connection was closed although no other connection waited")
		}
	})
}
