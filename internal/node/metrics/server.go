package metrics

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/httpconns"
	"github.com/foci-store/foci/internal/transport/network"
)

// Limits of the listener. Scrapers are few, and their requests are short.
const (
	maxConns     = 128 // concurrent connections
	maxHeader    = 8 << 10
	readTimeout  = 5 * time.Second
	writeTimeout = 30 * time.Second
	idleTimeout  = 2 * time.Minute
	maxScrapes   = 2 // concurrent scrapes; further scrapes get 503
)

// Server serves the metrics of one node or one mount.
type Server struct {
	http  *http.Server
	addr  net.Addr
	ended chan struct{}
}

// CheckAddr validates a listen address. It fails with Invalid unless addr is IP:port, and with
// Denied if addr is not a loopback address and no token is required.
func CheckAddr(addr string, token bool) error {
	if _, err := netip.ParseAddrPort(addr); err != nil {
		return foci.Errorf(foci.Invalid, "metrics %.80q: want IP:port, like 127.0.0.1:9100", addr)
	}
	return checkExposure(addr, token)
}

// Loopback reports whether addr is a loopback IP:port.
func Loopback(addr string) bool {
	a, err := netip.ParseAddrPort(addr)
	return err == nil && a.Addr().Unmap().IsLoopback()
}

// Serve listens on addr and serves metrics to requests that carry the token. A nil token disables
// authentication. The optional functions in the last parameter register further handlers.
//
// Serve fails with the errors of [CheckAddr], and with Busy if it cannot listen on addr.
func Serve(n network.Network, addr string, token *Token, source Source, log *slog.Logger, also ...func(*http.ServeMux, *Token)) (*Server, error) {
	probes := func(mux *http.ServeMux, _ *Token) { answerProbes(mux, source) }
	return serve(n, addr, token, newCollector(source), log, append(also[:len(also):len(also)], probes)...)
}

// serve serves the metrics of c, of the Go runtime and of the process.
func serve(n network.Network, addr string, token *Token, c prometheus.Collector, log *slog.Logger, also ...func(*http.ServeMux, *Token)) (*Server, error) {
	if err := CheckAddr(addr, token != nil); err != nil {
		return nil, err
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(c, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	mux := http.NewServeMux()
	scrape := promhttp.HandlerFor(registry, promhttp.HandlerOpts{MaxRequestsInFlight: maxScrapes, Timeout: writeTimeout / 2})
	mux.Handle("GET /metrics", token.guard(scrape))
	for _, add := range also {
		add(mux, token)
	}
	l, err := network.Listen(n, addr)
	if err != nil {
		return nil, &foci.Error{Kind: foci.Busy, Op: "metrics", Where: addr, Msg: "cannot listen on this address", Err: err, Fix: "choose an unused address of this machine"}
	}
	s := &Server{
		addr: l.Addr(), ended: make(chan struct{}),
		http: &http.Server{
			Handler: mux, ReadHeaderTimeout: readTimeout, ReadTimeout: readTimeout, WriteTimeout: writeTimeout, IdleTimeout: idleTimeout,
			MaxHeaderBytes: maxHeader, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		},
	}
	go func() {
		defer close(s.ended)
		if err := httpconns.Serve(s.http, l, maxConns); !errors.Is(err, http.ErrServerClosed) {
			log.Error("the metrics server has stopped", "addr", addr, "err", err)
		}
	}()
	return s, nil
}

// Addr returns the address that the server listens on.
func (s *Server) Addr() net.Addr { return s.addr }

// Close stops the server. It waits up to one second for scrapes in progress.
func (s *Server) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	err := s.http.Shutdown(ctx)
	if err != nil {
		err = s.http.Close()
	}
	<-s.ended
	return err
}
