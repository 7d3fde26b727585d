package portal

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/base/memory"
	"github.com/foci-store/foci/internal/base/sitehost"
	"github.com/foci-store/foci/internal/base/ttlcache"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/console"
	"github.com/foci-store/foci/internal/filesys/fsexport"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/apitoken"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/traffic"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/httpconns"
	"github.com/foci-store/foci/internal/transport/network"
)

const (
	// requestTimeout limits each request to the cluster that the portal sends itself.
	requestTimeout = 20 * time.Second
	closeGrace     = time.Second // closeGrace is how long running requests get when the portal or their view closes.
)

// Config configures a portal.
type Config struct {
	// Listen is the IP:port to listen at. Port 0 selects a free port.
	Listen string
	// Network opens the listener. The default is the network of Peer.
	Network network.Network
	// Certificate returns the current certificate for HTTPS. If it is nil, the portal speaks only plain HTTP.
	Certificate func() *tls.Certificate
	// PublicURL is the origin that people open. If it is nil, every host name is accepted over HTTPS.
	PublicURL *url.URL
	// Sites holds the host names of static websites, which the portal refuses.
	Sites sitehost.Sites
	// TrustedProxies lists the peers whose X-Forwarded-For and X-Forwarded-Proto headers are trusted.
	TrustedProxies []netip.Prefix
	// NoteHidingProxy, unless it is nil, is called for each request whose client's address a proxy hides.
	NoteHidingProxy func(proxy netip.Addr)
	// Lifetime is the time from a login to the end of its session.
	Lifetime time.Duration
	// S3 returns the default address for share links. It may be nil. A wildcard host stands for the host that the
	// browser uses.
	S3 func() *url.URL

	// Peer is the node's own peer, which has all rights.
	Peer *peer.Peer
	// Auth holds the cluster keys and the issuing key of the node.
	Auth *auth.Credentials
	// Denied fails for a principal in the node's deny list.
	Denied func(rights.Principal) error

	// Rates holds the rate limiters, which the portal shares with the node's S3 gateway. If Rates is nil, the portal
	// has its own limiters.
	Rates *limit.Rates
	// AccessLogs counts the lines of the buckets' access logs. It may be nil.
	AccessLogs *accesslog.Counters
	// Traffic counts the transfers of each user and bucket. It may be nil.
	Traffic *traffic.Counters

	Audit *audit.Log   // Audit may be nil.
	Log   *slog.Logger // Log may be nil.
}

// Server is a running portal.
type Server struct {
	cfg       Config
	issuer    *auth.Certificates
	cookies   cookies
	users     account.Users
	directory *account.Directory
	catalog   *catalog.Catalog
	files     *fsexport.Pool // files is shared by all views, so its memory does not grow with the number of users.
	meter     *console.Meter
	logouts   *logouts
	views     views
	failures  *limiter // failures limits the failed logins and the wrong tokens of a source.
	logins    *limiter // logins limits the sessions that a person starts.
	newKeys   *limiter // newKeys limits the keys that a person creates, disables or enables.

	tokens     *ttlcache.Map[*apitoken.Set] // tokens has one entry, which is nil while the API is off.
	tokenConns tokenConns

	running context.Context // running ends when the portal closes.
	stop    context.CancelFunc
	tasks   sync.WaitGroup
	addr    net.Addr
	http    *http.Server
}

// Start listens at cfg.Listen and serves the portal until Close is called.
func Start(cfg Config) (*Server, error) {
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	own, err := cfg.Auth.For("", foci.NodeID{}, foci.RoleTransport)
	if err != nil {
		return nil, err
	}
	if own.Keys() == nil || !own.Certificates().Issues() {
		return nil, foci.Errorf(foci.Invalid, "the console cannot authenticate people: it needs the cluster key, and with [tls] also the issuing key")
	}
	if cfg.Network == nil {
		cfg.Network = cfg.Peer.Network()
	}
	l, err := network.Listen(cfg.Network, cfg.Listen)
	if err != nil {
		return nil, &foci.Error{Kind: foci.Busy, Op: "console", Where: cfg.Listen, Msg: "cannot listen on this address", Err: err, Fix: "choose a free address on this machine"}
	}
	session := client.Hosted(cfg.Peer).Session(client.SessionOptions{Timeout: requestTimeout})
	s := &Server{
		cfg: cfg, issuer: own.Certificates(), cookies: cookies{own.Keys()}, addr: l.Addr(),
		users: account.Users{Session: session}, catalog: catalog.New(session, time.Now), logouts: newLogouts(cfg.Peer, session),
		failures: newLimiter(failureBurst, failureInterval), logins: newLimiter(loginBurst, loginInterval), newKeys: newLimiter(keyBurst, keyInterval),
	}
	s.tokens = ttlcache.New[*apitoken.Set](1, reserved.CacheTime)
	s.tokenConns.connect = func(ctx context.Context, name string) (*peer.Peer, error) { return s.connect(ctx, name, rights.Full()) }
	s.files = fsexport.NewPool(session.Client(), cfg.Log)
	s.catalog.ReadExportsWith(s.files)
	logs := accesslog.Config{Session: session, Denied: cfg.Denied, Log: cfg.Log, Counters: cfg.AccessLogs}
	s.meter = console.NewMeter(s.catalog, cmp.Or(cfg.Rates, limit.NewRates(time.Now, nil)), logs, cfg.Traffic)
	s.directory = account.NewDirectory(own.Keys(), s.users)
	s.directory.Log = cfg.Log
	s.running, s.stop = context.WithCancel(context.Background())
	s.http = console.NewHTTPServer(http.HandlerFunc(s.serve), cfg.Log)
	if cfg.Certificate != nil { // A browser at the end of a tunnel can still use plain HTTP.
		current := func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return cfg.Certificate(), nil }
		l = httpconns.AcceptTLS(s.http, l, &tls.Config{GetCertificate: current, MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"}})
	}
	s.tasks.Go(func() { s.logouts.run(s.running, cfg.Log) })
	s.tasks.Go(func() {
		maxConns := int(memory.Size(512, 2048))
		if err := httpconns.Serve(s.http, l, maxConns); !errors.Is(err, http.ErrServerClosed) {
			cfg.Log.Error("the console has stopped", "addr", cfg.Listen, "err", err)
		}
	})
	return s, nil
}

// Addr returns the address that the portal listens on.
func (s *Server) Addr() net.Addr { return s.addr }

// Close stops the portal. Live updates end at once, and other requests get a short time to finish.
func (s *Server) Close() {
	s.stop()
	ctx, cancel := context.WithTimeout(context.Background(), closeGrace)
	defer cancel()
	if s.http.Shutdown(ctx) != nil {
		_ = s.http.Close() // Closing the connections cancels the remaining requests.
	}
	s.tokenConns.close()
	s.views.wait()
	s.meter.Close()
	s.files.Close()
	s.tasks.Wait()
	s.logouts.close(s.cfg.Log)
}

// serve checks every request before a handler sees it.
func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	if !console.Secure(w) {
		return
	}
	if r.URL.Path == "/healthz" && console.IsSafe(r) {
		_, _ = io.WriteString(w, "ok\n") // A write fails only if the client has disconnected.
		return
	}
	if isAPI(r.URL.Path) {
		s.serveAPI(w, r)
		return
	}
	v := s.admit(w, r)
	if v == nil {
		return
	}
	switch route := v.r.Method + " " + v.r.URL.Path; {
	case console.IsAsset(v.r):
		console.ServeAsset(w, v.r)
	case route == "GET /login", route == "HEAD /login":
		v.showLogin(w)
	case route == "POST /login":
		v.logInWithKey(w)
	case route == "GET /login/start":
		v.beginLogin(w)
	case route == "GET "+callbackPath:
		v.finishLogin(w)
	case route == "POST /logout":
		v.logOut(w)
	default:
		v.serveView(w)
	}
}
