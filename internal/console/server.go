package console

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"html/template"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Limits on requests.
const (
	maxHeaderBytes = 64 << 10
	maxFormBytes   = 1 << 20
	headerTimeout  = 10 * time.Second
	idleTimeout    = 2 * time.Minute
	pageTimeout    = 20 * time.Second // pageTimeout limits the work for a page.
	actionTimeout  = 2 * time.Minute  // actionTimeout limits the work for a form.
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
	// Listen is the host:port to listen at. Port 0 selects a free port.
	Listen string
	// Certificate enables TLS. It is required unless Listen is a loopback address.
	Certificate *tls.Certificate
}

// Server is a running console.
type Server struct {
	cfg     Config
	client  *client.Client
	session *client.Session
	rights  rights.Rights
	monitor *monitor
	jobs    *source[[]*jobCard]
	// personal reports whether the console is the [View] of a person. Each of its requests then has a [Visit].
	personal bool

	guard     guard
	mux       *http.ServeMux
	templates *template.Template
	mounter   *strings.Replacer // mounter adds the path prefix to the links in rendered HTML.
	fragments map[string]fragmentFunc
	streams   atomic.Int32 // streams counts the open streams of live updates.
	notices   notices

	listener net.Listener
	http     *http.Server
	done     chan struct{} // done is closed when the HTTP server has stopped.
	err      error         // err is the reason for the stop. It is set before done is closed.
}

// Start listens at cfg.Listen and serves the console until Close is called.
func Start(cfg Config) (*Server, error) {
	l, err := listen(cfg.Listen, cfg.Certificate)
	if err != nil {
		return nil, err
	}
	s, err := newServer(cfg, guard{token: rand.Text(), session: rand.Text(), csrf: rand.Text(), prefix: "/" + strings.ToLower(rand.Text()[:16])}, false)
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	s.listener, s.done, s.http = l, make(chan struct{}), NewHTTPServer(http.HandlerFunc(s.serve), slog.Default())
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

// newServer returns a console that polls the cluster but does not listen.
func newServer(cfg Config, g guard, personal bool) (*Server, error) {
	s := &Server{
		cfg: cfg, client: cfg.Client, session: cfg.Client.Session(client.SessionOptions{}), rights: cfg.Rights, personal: personal,
		mux: http.NewServeMux(), fragments: map[string]fragmentFunc{}, guard: g, mounter: newMounter(g.prefix),
	}
	if err := s.parseTemplates(); err != nil {
		return nil, err
	}
	s.monitor = newMonitor(cfg.Client)
	s.route()
	return s, nil
}

func (s *Server) parseTemplates() (err error) {
	s.templates, err = template.New("").Funcs(s.funcs()).ParseFS(assets, "templates/*.html")
	return err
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

func listen(addr string, cert *tls.Certificate) (net.Listener, error) {
	if err := CheckListen(addr, cert != nil); err != nil {
		return nil, err
	}
	if port, ok := strings.CutPrefix(strings.ToLower(addr), "localhost:"); ok {
		addr = "127.0.0.1:" + port // The resolver could map the name to another address.
	}
	l, err := net.Listen("tcp", addr)
	if err != nil || cert == nil {
		return l, err
	}
	return tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{*cert}, MinVersion: tls.VersionTLS12}), nil
}

// URL returns the link that opens the console. Anyone who has the link has the rights of the
// console's credential.
func (s *Server) URL() string {
	host, port, _ := net.SplitHostPort(s.listener.Addr().String())
	if cert := s.cfg.Certificate; cert != nil {
		given, _, _ := net.SplitHostPort(s.cfg.Listen)
		host = certifiedHost(cert, given, host)
	}
	return s.scheme() + "://" + net.JoinHostPort(host, port) + "/?token=" + s.guard.token
}

func (s *Server) scheme() string {
	if s.cfg.Certificate != nil {
		return "https"
	}
	return "http"
}

// Done returns a channel that is closed when the console stops serving.
func (s *Server) Done() <-chan struct{} { return s.done }

// Close stops the console. Live updates end at once, and other requests get a short time to finish.
// Close returns the error that stopped the console earlier, if there was one.
func (s *Server) Close() error {
	s.monitor.close()
	ctx, cancel := context.WithTimeout(context.Background(), closeGrace)
	defer cancel()
	if s.http.Shutdown(ctx) != nil {
		_ = s.http.Close() // Closing the connections cancels the remaining requests.
	}
	if <-s.done; errors.Is(s.err, http.ErrServerClosed) {
		return nil
	}
	return s.err
}

func (s *Server) route() {
	if s.restricted() {
		s.routeRestricted()
	} else {
		s.routeOverview()
		s.routeMesh()
		s.routeTransactions()
		s.routeNodes()
		s.routeJobs()
		s.routeUsers()
	}
	if s.personal {
		s.routeKeys()
	}
	s.routeBuckets()
	s.routeBucketAdmin()
	s.routeFileSystems()
	s.routeLive()
	s.page("/", func(http.ResponseWriter, *http.Request) error {
		return foci.Errorf(foci.NotFound, "the console has no page at this address")
	})
}

// handler serves a request. If it returns an error, the server renders the error.
type handler func(http.ResponseWriter, *http.Request) error

// page registers a handler for GET requests. The handler must not change anything.
func (s *Server) page(path string, h handler) {
	s.mux.HandleFunc("GET "+path, s.limited(pageTimeout, func(w http.ResponseWriter, r *http.Request) error {
		r.Body = http.NoBody // Otherwise FormValue would store a multipart body of any size in temporary files.
		return h(w, r)
	}))
}

// action registers a handler for a form that is sent with POST. The handler runs only if the form
// has the CSRF token.
func (s *Server) action(path string, h handler) {
	s.mux.HandleFunc("POST "+path, s.limited(actionTimeout, func(w http.ResponseWriter, r *http.Request) error {
		r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)
		if err := r.ParseForm(); err != nil {
			if _, large := errors.AsType[*http.MaxBytesError](err); large {
				return foci.Errorf(foci.TooLarge, "the form is larger than %s", formatSize(maxFormBytes))
			}
			return invalidf("the form cannot be read: %v", err)
		}
		if !s.guard.hasCSRFToken(r, r.PostForm.Get(csrfField)) {
			return errCSRF
		}
		return h(w, r)
	}))
}

// limited limits the time of a handler, and renders its error as a page.
func (s *Server) limited(timeout time.Duration, h handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		r = r.WithContext(ctx)
		if err := h(w, r); err != nil {
			recordRefusal(r, err)
			s.renderError(w, r, err)
		}
	}
}

// stream registers a handler that transfers content of any size. The pattern includes the method.
// Methods other than GET and HEAD need the CSRF token in a header. An error is sent as plain text, or
// as a page if the browser is navigating. If the response has already begun, the connection is
// aborted, so that a partial download does not look complete.
func (s *Server) stream(pattern string, h handler) {
	s.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		sw := newStreamWriter(w)
		r.Body = &streamBody{ReadCloser: r.Body, control: sw.control}
		err := errCSRF
		if IsSafe(r) || s.guard.hasCSRFToken(r, "") {
			err = h(sw, r)
		}
		if err == nil {
			sw.extend() // The end of the response has not been sent yet.
			return
		}
		recordRefusal(r, err)
		if sw.begun {
			panic(http.ErrAbortHandler)
		}
		clear(w.Header()) // The handler may have described the content that it failed to send.
		setSecurityHeaders(w.Header())
		if r.Header.Get("Sec-Fetch-Mode") == "navigate" {
			s.renderError(sw, r, err)
			return
		}
		http.Error(sw, err.Error(), describe(err).Status)
	})
}

// invalidf returns an error for bad input.
func invalidf(format string, args ...any) error { return foci.Errorf(foci.Invalid, format, args...) }
