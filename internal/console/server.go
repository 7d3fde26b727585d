package console

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/transport/network"
)

// Limits on connections.
const (
	maxHeaderBytes = 64 << 10
	headerTimeout  = 10 * time.Second
	idleTimeout    = 2 * time.Minute
	writeTimeout   = 30 * time.Second // writeTimeout limits the sending of a page or an event.
	closeGrace     = time.Second      // closeGrace is how long Close waits for requests to finish.
)

// Config configures a console.
type Config struct {
	// Client is the connection to the cluster. The caller closes it after closing the console.
	Client *client.Client
	// Context is the name of the selected context, for display. It may be empty.
	Context string
	// Principal is the name in the client's credential, for display. It may be empty.
	Principal string
	// Rights are the rights of the client's credential. The console uses them only to hide controls
	// that would fail; the nodes enforce them.
	Rights rights.Rights
	// S3 is the URL of an S3 gateway, which the console shows beside a new key. It may be empty.
	S3 string
	// Listen is the host:port to listen at. Port 0 selects a free port.
	Listen string
	// Certificate enables TLS. It is required unless Listen is a loopback address.
	Certificate *tls.Certificate
}

// Server is a running console.
type Server struct {
	site    *site
	address string // address is the host:port that the configuration asked for.

	listener net.Listener
	http     *http.Server
	done     chan struct{} // done is closed when the HTTP server has stopped.
	err      error         // err is the reason for the stop. It is set before done is closed.
}

// Start listens at cfg.Listen and serves the console until Close is called.
func Start(cfg Config) (*Server, error) {
	if err := CheckListen(cfg.Listen, cfg.Certificate != nil); err != nil {
		return nil, err
	}
	l, err := listen(peer.Of(cfg.Client).Network(), cfg.Listen, cfg.Certificate)
	if err != nil {
		return nil, err
	}
	v := &viewer{context: cfg.Context, principal: cfg.Principal, rights: cfg.Rights, s3: cfg.S3}
	site, err := newSite(cfg.Client, v, newGuard(cfg.Certificate))
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	guarded := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { site.guard.serve(w, r, site.router.mux) })
	s := &Server{site: site, address: cfg.Listen, listener: l, http: NewHTTPServer(guarded, slog.Default()), done: make(chan struct{})}
	go func() {
		defer close(s.done)
		s.err = s.http.Serve(l)
	}()
	return s, nil
}

// NewHTTPServer returns an HTTP server that has the console's limits on headers and idle connections.
func NewHTTPServer(h http.Handler, log *slog.Logger) *http.Server {
	return &http.Server{
		Handler: h, MaxHeaderBytes: maxHeaderBytes, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
}

// CheckListen reports whether the console may listen at addr, with or without TLS.
func CheckListen(addr string, withTLS bool) error {
	host, port, err := net.SplitHostPort(addr)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return invalidf("listen address %.80q: want host:port, such as 127.0.0.1:9001", addr)
	}
	if !withTLS && !IsLoopback(host) {
		return &foci.Error{
			Kind: foci.Invalid, Msg: "the console needs TLS to listen at " + addr + ", which is not a loopback address",
			Fix: "add --tls-cert and --tls-key, or listen at 127.0.0.1 and forward the port with ssh -L",
		}
	}
	return nil
}

func listen(n network.Network, addr string, cert *tls.Certificate) (net.Listener, error) {
	if port, ok := strings.CutPrefix(strings.ToLower(addr), "localhost:"); ok {
		addr = "127.0.0.1:" + port // The resolver could map the name to another address.
	}
	l, err := network.Listen(n, addr)
	if err != nil || cert == nil {
		return l, err
	}
	return tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{*cert}, MinVersion: tls.VersionTLS12}), nil
}

// URL returns the link that opens the console. Anyone who has the link has the rights of the
// console's credential.
func (s *Server) URL() string {
	g := s.site.guard
	host, port, _ := net.SplitHostPort(s.listener.Addr().String())
	if g.certificate != nil {
		given, _, _ := net.SplitHostPort(s.address)
		host = certifiedHost(g.certificate, given, host)
	}
	return g.scheme() + "://" + net.JoinHostPort(host, port) + "/?token=" + g.token
}

// Done returns a channel that is closed when the console stops serving.
func (s *Server) Done() <-chan struct{} { return s.done }

// Close stops the console. Live updates end at once, and other requests get a short time to finish.
// Close returns the error that stopped the console earlier, if there was one.
func (s *Server) Close() error {
	s.site.close()
	ctx, cancel := context.WithTimeout(context.Background(), closeGrace)
	defer cancel()
	if s.http.Shutdown(ctx) != nil {
		_ = s.http.Close() // Closing the connections cancels the remaining requests.
	}
	if s.site.meter != nil {
		s.site.meter.Close()
	}
	if <-s.done; errors.Is(s.err, http.ErrServerClosed) {
		return nil
	}
	return s.err
}
