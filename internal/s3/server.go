package s3

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"golang.org/x/net/netutil"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/s3/lifecycle"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/ttlcache"
	"github.com/foci-store/foci/internal/transport/nowait"
)

// Limits of the listener.
const (
	maxConns      = 4096     // at a time; others wait to be accepted
	maxHeader     = 64 << 10 // bytes of a request's line and headers
	headerTimeout = 10 * time.Second
	idleTimeout   = 2 * time.Minute
	closeTimeout  = 3 * time.Second // for requests under way when the server is closed
	maxSettings   = 20_000          // of buckets that are remembered for a second
	maxForgetting = 4               // uploads whose records are removed at a time
)

// Config says where a server listens, and for which cluster.
type Config struct {
	Listen string // IP:port, or :port for all addresses
	Domain string // the host BUCKET.Domain names a bucket, besides the path; empty: the path alone does
	TLS    *tls.Config

	Session *client.Session
	Ready   func() bool // whether the session's client has a layout
	Clients *account.Book
	Denied  func(rights.Principal) error // fails for clients that are denied
	Log     *slog.Logger
	Now     func() time.Time // nil: the system's clock

	// Begin, unless nil, returns the request with a context for the call.
	Begin func(*http.Request) *http.Request
	// Answered, unless nil, is told each call: its context, the operation or "unknown", the status,
	// and when it began.
	Answered func(ctx context.Context, operation string, status int, began time.Time)

	headerTimeout time.Duration // 0: headerTimeout
	stallTimeout  time.Duration // stallTimeout replaces limit.StallTimeout unless it is 0.
	budget        *limit.Budget // budget replaces the default budget unless it is nil.
}

// Server answers S3 clients.
type Server struct {
	cfg      Config
	s        *client.Session
	budget   *limit.Budget
	buckets  *ttlcache.Map[struct{}] // that exist
	seen     *ttlcache.Map[string]   // an object of each bucket, that was there
	settings *ttlcache.Map[any]      // of buckets, as documents read them

	running    context.Context // ends with Close
	stop       context.CancelFunc
	tasks      sync.WaitGroup
	forgetting chan struct{} // a token for each upload whose records are being removed

	http  *http.Server
	addr  net.Addr
	ended chan struct{}
}

// New returns a server that does not listen: a handler.
func New(cfg Config) *Server {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	s := &Server{cfg: cfg, s: cfg.Session, budget: cmp.Or(cfg.budget, limit.NewBudget()), buckets: ttlcache.New[struct{}](maxBuckets, bucketFor), seen: ttlcache.New[string](maxBuckets, seenFor), settings: ttlcache.New[any](maxSettings, bucketFor), forgetting: make(chan struct{}, maxForgetting)}
	s.running, s.stop = context.WithCancel(context.Background())
	return s
}

// Serve listens and answers until Close. It fails with Busy when another process listens
// there.
func Serve(cfg Config) (*Server, error) {
	s := New(cfg)
	l, err := net.Listen("tcp", cfg.Listen)
	if err != nil {
		return nil, &foci.Error{Kind: foci.Busy, Op: "s3", Where: cfg.Listen, Msg: "cannot be listened on", Err: err, Fix: "name a free address of this machine"}
	}
	s.addr, s.ended = l.Addr(), make(chan struct{})
	l = netutil.LimitListener(nowait.Listener{Listener: l}, maxConns)
	l = limit.Listener{Listener: l, Stall: cmp.Or(cfg.stallTimeout, limit.StallTimeout)}
	if cfg.TLS != nil {
		l = tls.NewListener(l, cfg.TLS)
	}
	s.http = &http.Server{
		Handler: s, ReadHeaderTimeout: cmp.Or(cfg.headerTimeout, headerTimeout), IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeader,
		ErrorLog: slog.NewLogLogger(s.cfg.Log.Handler(), slog.LevelDebug),
		// Package http does not cancel a request whose body is unread when its connection closes.
		BaseContext: func(net.Listener) context.Context { return s.running },
	}
	s.tasks.Go(func() {
		s.every(expireEvery, "S3 lifecycle rules, or records of abandoned uploads, are left for later", s.expire)
	})
	s.tasks.Go(func() { s.every(keepKeyEvery, "the key of S3 users cannot be looked after", s.keepKey) })
	go func() {
		defer close(s.ended)
		if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			s.cfg.Log.Error("S3 is no longer served", "addr", cfg.Listen, "err", err)
		}
	}()
	return s, nil
}

// Addr is where it listens.
func (s *Server) Addr() net.Addr { return s.addr }

// Close stops the server, and gives requests under way a few seconds.
func (s *Server) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	err := s.http.Shutdown(ctx)
	if err != nil {
		err = s.http.Close()
	}
	<-s.ended
	s.stop()
	s.tasks.Wait()
	return err
}

// every runs a task at intervals until Close, while the session's client has a layout. failed is what
// the log says of an error.
func (s *Server) every(interval time.Duration, failed string, task func() error) {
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
			s.cfg.Log.Warn(failed, "err", err)
		}
	}
}

// keepKeyEvery is how soon the key of users is sealed with a new cluster key.
const keepKeyEvery = time.Minute

// keepKey has the key that opens the secrets of users follow the cluster key.
func (s *Server) keepKey() error {
	_, err := s.cfg.Clients.Keep(s.running, s.cfg.Now())
	return err
}

// Records of uploads are removed when their parts have long been freed: 7 days after an
// upload began no object may name its parts for the first time.
const (
	expireEvery    = time.Hour
	expireAfter    = 8 * 24 * time.Hour
	lifecycleEvery = 23 * time.Hour // by one of all servers
)

// expire removes the records of abandoned uploads, and what the lifecycle rules of buckets say.
func (s *Server) expire() error {
	mine, err := lifecycle.Claim(s.running, s.s, s.cfg.Now(), lifecycleEvery)
	if mine {
		err = errors.Join(s.uploads().Expire(s.running, s.cfg.Now().Add(-expireAfter)), s.runRules(s.running, s.cfg.Now()))
	}
	return err
}
