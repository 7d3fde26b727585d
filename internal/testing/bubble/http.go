package bubble

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/foci-store/foci/internal/transport/network"
)

// Transport returns a new HTTP transport on [Net].
func Transport(t testing.TB) *http.Transport {
	tr := &http.Transport{DialContext: Net(t).Dial}
	t.Cleanup(tr.CloseIdleConnections)
	return tr
}

// Client returns a new HTTP client on [Net].
func Client(t testing.TB) *http.Client { return &http.Client{Transport: Transport(t)} }

// Listen opens a listener on a free loopback port of [Net], until the test ends.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := network.Listen(Net(t), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() }) // The test may have closed the listener.
	return l
}

// Server is like [httptest.NewServer] on [Net]. The server stops when the test ends.
func Server(t testing.TB, h http.Handler) *httptest.Server {
	t.Helper()
	return serve(t, h, (*httptest.Server).Start)
}

// TLSServer is like [httptest.NewTLSServer] on [Net]. The server stops when the test ends.
func TLSServer(t testing.TB, h http.Handler) *httptest.Server {
	t.Helper()
	return serve(t, h, (*httptest.Server).StartTLS)
}

func serve(t testing.TB, h http.Handler, start func(*httptest.Server)) *httptest.Server {
	t.Helper()
	s := &httptest.Server{Listener: Listen(t), Config: &http.Server{Handler: h}}
	start(s)
	s.Client().Transport.(*http.Transport).DialContext = Net(t).Dial
	t.Cleanup(s.Close)
	return s
}
