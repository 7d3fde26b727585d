package s3

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/base/sitehost"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/fsexport"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/livetrace"
	"github.com/foci-store/foci/internal/s3/throttle"
	"github.com/foci-store/foci/internal/s3/traffic"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/httpconns"
	"github.com/foci-store/foci/internal/transport/network"
	"github.com/foci-store/foci/internal/transport/nowait"
)

// Limits of the listener.
const (
	maxHeader     = 64 << 10 // bytes of a request's line and headers
	headerTimeout = 10 * time.Second
	idleTimeout   = 2 * time.Minute
	closeTimeout  = 3 * time.Second // grace period for running requests in Close
)

// Config sets the address on which a Server listens and the cluster that it serves.
type Config struct {
	Listen string // IP:port, or :port for all addresses
	Domain string // Domain, if set, enables virtual-hosted addressing as BUCKET.Domain.
	// TLS, unless it is nil, makes the server accept HTTPS. The server then refuses plain requests, except while AllowsPlain
	// is set and returns true.
	TLS         *tls.Config
	AllowsPlain func() bool
	// Network opens the listener. Nil means the operating system's network.
	Network network.Network

	// Names lists the machine's host names. The server refuses requests for subdomains of these names, unless the
	// subdomain is under Domain; see [call.checkHost].
	Names []string

	// WebsiteDomain, if set, enables websites at BUCKET.WebsiteDomain. It must not overlap Domain.
	WebsiteDomain string
	// WebsiteHosts maps further host names, in lower case, to the buckets whose websites they show.
	WebsiteHosts map[string]string

	// PublicURL is the address in share links. If it is empty, links use the listen address.
	PublicURL string
	// Host, unless it is nil, returns the host for links, in place of the host of the listen address.
	Host func() string
	// Console, unless it is nil, returns the console's URL for the sender of a request, or "" if that URL is unknown.
	Console func(*http.Request) string
	// Revoked returns an error if the owner of a share link has lost access. If it is nil, all links are refused.
	Revoked func(auth.Reference) error

	// TrustedProxies lists the peers whose X-Forwarded-For and X-Forwarded-Proto headers count.
	TrustedProxies []netip.Prefix
	// NoteHidingProxy, unless it is nil, is called for each request whose client's address a proxy hides.
	NoteHidingProxy func(proxy netip.Addr)
	// DisableSignatureV2 makes the server refuse signature version 2.
	DisableSignatureV2 bool
	// KeepWarm is how long after a request the server keeps refreshing the cached records that the request needed.
	KeepWarm time.Duration

	Session *client.Session
	Ready   func() bool // Ready reports whether the session's client has a layout.
	// Unready, unless it is nil, returns why the node is not ready, or "". Only health checks use it.
	Unready func() string
	Clients *account.Directory
	Denied  func(rights.Principal) error // Denied returns an error for a client on the deny list.
	Log     *slog.Logger
	Audit   *audit.Log       // Audit records administrative changes and denied requests. It may be nil.
	Now     func() time.Time // nil: the system's clock

	// Rates holds the allowances, which the node's console shares. If Rates is nil, the server has its own allowances.
	Rates *limit.Rates
	// AccessLogs counts the lines of the buckets' access logs. It may be nil.
	AccessLogs *accesslog.Counters
	// Traffic counts the requests of each user and bucket. It may be nil.
	Traffic *traffic.Counters

	// Begin, if not nil, is called before each request is served. It returns the request with the
	// context to use.
	Begin func(*http.Request) *http.Request
	// Answered, unless nil, is called after each request with its context, its operation (or
	// "unknown"), the HTTP status and the start time.
	Answered func(ctx context.Context, operation string, status int, began time.Time)

	budget *limit.Budget // budget replaces the default budget unless it is nil.
}

func (c *Config) sites() sitehost.Sites {
	return sitehost.Sites{Domain: c.WebsiteDomain, Hosts: c.WebsiteHosts}
}

// Server handles S3 clients.
type Server struct {
	cfg     Config
	names   []string // names is the result of [Config.configuredNames].
	s       *client.Session
	budget  *limit.Budget
	catalog *catalog.Catalog
	exports *fsexport.Pool
	uploads upload.Store
	cleaner *upload.Cleaner

	visitors  visitors
	throttle  throttle.Throttle
	watchers  livetrace.Hub
	accessLog *accesslog.Logger // accessLog is nil unless the server listens.

	running context.Context // canceled by Close
	stop    context.CancelFunc
	tasks   sync.WaitGroup

	http  *http.Server
	addr  net.Addr
	ended chan struct{}
}

// New returns a server that does not listen, for use as an http.Handler.
func New(cfg Config) *Server {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	s := &Server{cfg: cfg, names: cfg.configuredNames(), s: cfg.Session, budget: cmp.Or(cfg.budget, limit.NewBudget())}
	if s.s != nil {
		s.s = peer.With(s.s, peer.Options{CustomerSealed: true, Ordinary: true}) // The gateway decrypts SSE-C content itself.
	}
	s.running, s.stop = context.WithCancel(context.Background())
	s.catalog, s.uploads = catalog.New(s.s, cfg.Now), upload.Store{Session: s.s}
	if s.s != nil {
		s.exports = fsexport.NewPool(s.s.Client(), cfg.Log)
		s.catalog.ReadExportsWith(s.exports)
	}
	s.throttle = throttle.Throttle{Catalog: s.catalog, Rates: cmp.Or(cfg.Rates, limit.NewRates(cfg.Now, nil))}
	s.cleaner = upload.NewCleaner(s.running, cfg.Log)
	return s
}

// Serve starts a server that listens on cfg.Listen until Close. It fails with Busy if it cannot
// listen on that address.
func Serve(cfg Config) (*Server, error) {
	s := New(cfg)
	l, err := network.Listen(cfg.Network, cfg.Listen)
	if err != nil {
		return nil, &foci.Error{Kind: foci.Busy, Op: "s3", Where: cfg.Listen, Msg: "cannot listen on this address", Err: err, Fix: "choose a free address on this machine"}
	}
	s.addr, s.ended = l.Addr(), make(chan struct{})
	l = limit.Listener{Listener: nowait.Listener{Listener: l}, Stall: limit.StallTimeout}
	s.http = &http.Server{
		Handler: s, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeader,
		ErrorLog: slog.NewLogLogger(s.cfg.Log.Handler(), slog.LevelDebug),
		// Package http does not cancel a request whose body is unread when its connection closes.
		BaseContext: func(net.Listener) context.Context { return s.running },
	}
	if cfg.TLS != nil {
		l = httpconns.AcceptTLS(s.http, l, cfg.TLS)
	}
	s.tasks.Go(func() {
		s.every(expireEvery, "cannot apply S3 lifecycle rules or clean up abandoned uploads; will retry", s.expire)
	})
	s.tasks.Go(s.tidySettingsOnce)
	if s.s != nil {
		s.tasks.Go(s.keepWitnesses)
	}
	if cfg.KeepWarm > 0 {
		s.tasks.Go(s.keepWarm)
	}
	s.accessLog = accesslog.New(accesslog.Config{Session: s.s, Denied: cfg.Denied, Log: s.cfg.Log, Counters: cfg.AccessLogs})
	go func() {
		defer close(s.ended)
		if err := httpconns.Serve(s.http, l, s.budget.Conns); !errors.Is(err, http.ErrServerClosed) {
			s.cfg.Log.Error("the S3 server has stopped", "addr", cfg.Listen, "err", err)
		}
	}()
	return s, nil
}

// RequiresHTTPS reports whether the server refuses plain requests.
func (s *Server) RequiresHTTPS() bool {
	return s.cfg.TLS != nil && (s.cfg.AllowsPlain == nil || !s.cfg.AllowsPlain())
}

// Addr returns the address that the server listens on.
func (s *Server) Addr() net.Addr { return s.addr }

// Close stops the server. It waits a few seconds for running requests to finish, and then delivers the access logs.
func (s *Server) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	err := s.http.Shutdown(ctx)
	if err != nil {
		err = s.http.Close()
	}
	<-s.ended
	s.stop()
	s.accessLog.Close()
	s.tasks.Wait()
	s.cleaner.Wait()
	if s.exports != nil {
		s.exports.Close()
	}
	return err
}

// every runs the task function at the given interval until Close, and skips runs while the client has no layout. It
// logs errors with the given message.
func (s *Server) every(interval time.Duration, errorMessage string, task func() error) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-s.running.Done():
			return
		case <-tick.C:
		}
		if !s.cfg.Ready() {
			continue
		}
		if err := task(); err != nil && s.running.Err() == nil {
			s.cfg.Log.Warn(errorMessage, "err", err)
		}
	}
}

// tidyInterval is the pause before each attempt of tidySettingsOnce.
const tidyInterval = 10 * time.Second

// tidySettingsOnce runs TidySettings and resumeLifecycle until both succeed, and returns when the server stops.
func (s *Server) tidySettingsOnce() {
	done := false
	s.every(tidyInterval, "cannot check for lifecycle rules, or for S3 settings that removed buckets left behind; will retry", func() (err error) {
		if !done {
			err = errors.Join(s.catalog.TidySettings(s.running), s.resumeLifecycle())
			done = err == nil
		}
		if errors.Is(err, foci.Busy) { // A restore can take hours, and needs no warning at each attempt.
			return nil
		}
		return err
	})
}
