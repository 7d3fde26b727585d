package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/otlp"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/console/portal"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/migrate/filesystems"
	"github.com/foci-store/foci/internal/migrate/versions"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/node/metrics"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/sealing"
	"github.com/foci-store/foci/internal/s3"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/traffic"
	"github.com/foci-store/foci/internal/server/container"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/server/s3ca"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/network"
)

// listeners holds a node's endpoints outside the mesh: metrics, the S3 gateway, the console and trace export.
type listeners struct {
	host      hostenv.Host
	inherited *inherited
	isPod     bool
	exact     *exactNetwork // exact is nil if a wildcard stands for all addresses of both families.

	metrics *metrics.Server // nil if metrics are not served
	s3      *s3.Server      // nil if S3 is not served
	console *portal.Server  // nil if the console is not served

	traces *otlp.Exporter // nil if traces are not exported

	stopTasks func() // stopTasks ends the tasks of startTasks, and waits for them.

	tls     *gatewayTLS
	stopTLS func() // stopTLS is nil until tls has started.

	certificate        *atomic.Pointer[tls.Certificate] // certificate is nil unless the gateway has a certificate file.
	consoleCertificate *consoleCertificate              // consoleCertificate is nil without HTTPS.
}

// reload rereads the TLS certificates of the S3 gateway and the console.
func (f *listeners) reload(c *settings.Node) error {
	if f.consoleCertificate != nil && c.Console.Cert != "" {
		if err := f.consoleCertificate.use(c.Console.Cert, c.Console.Key); err != nil {
			return err
		}
	}
	if f.certificate == nil || c.S3.Cert == "" {
		return nil
	}
	pair, err := LoadKeyPair(c.S3.Cert, c.S3.Key)
	if err != nil {
		return foci.Errorf(foci.Invalid, "s3: %w", err)
	}
	f.certificate.Store(&pair)
	return nil
}

// maxPEMFile bounds the certificate chain and the private key of the S3 gateway, in bytes.
const maxPEMFile = 4 << 20

// LoadKeyPair is like [tls.LoadX509KeyPair], but also accepts byte order marks and UTF-16.
func LoadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	var pem [2][]byte
	for i, path := range []string{certFile, keyFile} {
		var err error
		if pem[i], err = files.ReadTextFile(files.OS(), path, maxPEMFile); err != nil {
			return tls.Certificate{}, &foci.Error{Kind: foci.Invalid, Where: path, Msg: "cannot be read", Err: vfs.Cause(err)}
		}
	}
	return tls.X509KeyPair(pem[0], pem[1])
}

// open starts the listeners that c configures. If c has no S3 address, it tries to serve S3 at
// fallbackS3Addr, and continues without S3 if that address is in use.
//
// If the prepare function is not nil, it runs before the S3 gateway opens. That function may wait for a quorum, so the
// metrics, the probes and the console open first. The console waits if it cannot know the gateway's port in advance.
func (f *listeners) open(c *settings.Node, fallbackS3Addr string, served *node.Node, creds *auth.Credentials,
	token *metrics.Token, log *slog.Logger, prepare func() error,
) (err error) {
	if f.tls, err = f.newGatewayTLS(c, gatewaySettings(c, fallbackS3Addr), served, event.Of(log, event.Certificate)); err != nil {
		return err
	}
	n := &instrumentedNode{Node: served, reportsAllBuckets: c.TrafficMetrics}
	n.rates = limit.NewRates(time.Now, n.throttled.add)
	n.traffic = new(traffic.Counters)
	if c.TrafficMetrics {
		n.traffic = traffic.New()
	}
	n.DescribeListenersWith(func(r *report.NodeReport) {
		r.Traffic = n.trafficTotals()
		r.HidingProxies = append(n.s3Proxy.describe("s3"), n.consoleProxy.describe("console")...)
	})
	if c.Metrics != "" {
		var also []func(*http.ServeMux, *metrics.Token)
		if c.Profiles {
			also = append(also, metrics.Profiles)
		}
		if f.metrics, err = metrics.Serve(f.network(n), c.Metrics, token, n, log, also...); err != nil {
			return err
		}
	}
	if prepare != nil {
		if s3Addr, known := plannedS3Addr(cmp.Or(c.S3.Listen, fallbackS3Addr)); known {
			if err := f.serveConsole(c, s3Addr, n, creds, log); err != nil {
				return errors.Join(err, f.Close())
			}
		}
		if err := prepare(); err != nil {
			return errors.Join(err, f.Close())
		}
	}
	if f.stopTasks, err = startTasks(c, f.host.Files(), served, log); err != nil {
		return errors.Join(err, f.Close())
	}
	if prepare != nil { // Wait longer: the keepers have just responded, and the start prints the file that clients must trust.
		f.stopTLS = f.tls.start(10 * gatewayWait)
	} else {
		f.stopTLS = f.tls.start(gatewayWait)
	}
	if err = f.openS3(c, fallbackS3Addr, n, log); err == nil && f.console == nil {
		err = f.serveConsole(c, f.s3Addr(), n, creds, log)
	}
	if err != nil {
		return errors.Join(err, f.Close())
	}
	n.listening.Store(true)
	return nil
}

// network returns the network on which the listeners open.
func (f *listeners) network(n *instrumentedNode) network.Network {
	if f.exact == nil {
		return n.Peer().Network()
	}
	return f.exact
}

func (f *listeners) newGatewayTLS(c *settings.Node, s *settings.S3, n *node.Node, log *slog.Logger) (*gatewayTLS, error) {
	keys, err := c.Keys(nil) // The node logs the errors of this file.
	if err != nil {
		return nil, err
	}
	g := &gatewayTLS{
		node: n, keys: keys, log: log, inherited: f.inherited, issuer: &issuer{host: f.host, keys: keys},
		isAutomatic: isAutomatic(s, keys != nil), isPlain: f.inherited.isPlain(s), caFile: caFileOf(c.Dir),
		isPod: f.isPod, hasOwnChoice: s.PlainHTTP != nil || s.Cert != "", restoredFile: s3ca.RestoredFile(c.Key),
	}
	if g.isAutomatic {
		host, _, _ := net.SplitHostPort(s.Listen) // The gateway reports an invalid address.
		g.issuer.bound = []string{host}
		if f.exact != nil {
			g.issuer.bound = f.exact.hostsFor(host)
		}
		g.issuer.addNames(c, s, log)
	}
	return g, nil
}

// localWebsiteDomain is the domain of the websites of foci up. Browsers resolve all names below localhost themselves.
const localWebsiteDomain = "sites.localhost"

// gatewaySettings returns the settings of the S3 gateway, which listens at fallbackAddr unless c has an address.
func gatewaySettings(c *settings.Node, fallbackAddr string) *settings.S3 {
	s := c.S3
	if s.Listen == "" {
		s.Listen, s.WebsiteDomain = fallbackAddr, cmp.Or(s.WebsiteDomain, localWebsiteDomain)
	}
	return &s
}

// openS3 starts the S3 gateway at the configured address, or else at fallbackAddr if that address is free.
func (f *listeners) openS3(c *settings.Node, fallbackAddr string, n *instrumentedNode, log *slog.Logger) (err error) {
	at := *c
	at.S3 = *gatewaySettings(c, fallbackAddr)
	if at.S3.Listen == "" {
		return nil
	}
	f.s3, err = f.serveS3(&at, n, log)
	switch {
	case err == nil:
		n.SignLinksWith(f.s3)
		n.ShowRequestsOf(f.s3.Watchers())
	case c.S3.Listen == "" && foci.KindOf(err) == foci.Busy:
		log.Info("S3 is not served", "err", err)
		return nil
	}
	return err
}

// startTasks migrates the S3 versions and the file systems of earlier releases, reseals secrets, and runs the snapshot
// schedules and the jobs, in the background. Every node runs these tasks, because they are needed even if no node serves S3.
func startTasks(c *settings.Node, fsys vfs.FS, n *node.Node, log *slog.Logger) (stop func(), err error) {
	keys, err := c.Keys(nil) // The node logs the errors of this file.
	if err != nil {
		return nil, err
	}
	own := client.Hosted(n.Peer())
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		versions.Migrator{Session: own.Session(client.SessionOptions{})}.Run(ctx, n.ID(), event.Of(log, event.S3))
	})
	running.Go(func() {
		(&sealing.Resealer{Keys: keys, Session: own.Session(client.SessionOptions{})}).Run(ctx, event.Of(log, event.S3))
	})
	running.Go(func() { destination.OnNode(own.Session(client.SessionOptions{}), keys).Migrate(ctx, log) })
	n.CountPartsWith(upload.Store{Session: own.Session(client.SessionOptions{})}.PartBytes)
	running.Go(func() { fsadmin.Scheduler{Client: own, Log: log}.Run(ctx, n.Layout) })
	running.Go(func() { filesystems.NewMigrator(own, log).Run(ctx, n.ID()) })
	running.Go(func() { runJobs(ctx, n, fsys, c.Dir, own, keys, log) })
	return func() {
		cancel()
		running.Wait()
		_ = own.Close() // leaves the node's peer open, and cannot fail
	}, nil
}

// serveS3 starts the S3 gateway. The gateway sends its requests through the node's own peer.
func (f *listeners) serveS3(c *settings.Node, n *instrumentedNode, log *slog.Logger) (*s3.Server, error) {
	keys, err := c.Keys(log)
	if err != nil {
		return nil, err
	}
	proxies, err := c.S3.Proxies()
	if err != nil {
		return nil, err
	}
	own := client.HostedWith(n.Peer(), client.SessionOptions{FailFast: true})
	if c.Traces != "" {
		f.traces = otlp.New(c.Traces, own.Trace, log)
		n.traces = f.traces
	}
	session := own.Session(client.SessionOptions{})
	cfg := s3.Config{
		TrustedProxies: proxies, DisableSignatureV2: c.S3.DisableSignatureV2, PublicURL: c.S3.PublicURL, Revoked: n.Revoked,
		KeepWarm: time.Duration(c.S3.KeepWarm), WebsiteHosts: c.S3.WebsiteHosts,
		Network: f.network(n), Listen: c.S3.Listen, Domain: c.S3.Domain, WebsiteDomain: c.S3.WebsiteDomain, Log: event.Of(log, event.S3), Audit: n.Audit(),
		Session: session, Ready: func() bool { return n.Peer().Layout() != nil }, AccessLogs: &n.accessLogs,
		Clients: account.NewDirectory(keys, account.Users{Session: session}), Denied: n.Denied, Begin: n.begin, Answered: n.answered,
	}
	cfg.Clients.Log, cfg.Unready, cfg.NoteHidingProxy = cfg.Log, n.Unready, n.s3Proxy.note
	cfg.Rates, cfg.Traffic, cfg.Console = n.rates, n.traffic, consoleFinder(&c.Console)
	cfg.Names = append([]string{f.host.Hostname()}, c.S3.Names...) // The gateway ignores an empty name.
	for _, a := range c.Addresses {
		cfg.Names = append(cfg.Names, a.Addr)
	}
	if c.FollowsAddresses && isWildcard(c.S3.Listen) {
		cfg.Host = func() string { return container.Host(f.host, c) }
	}
	var current func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	switch g := f.tls; {
	case c.S3.Cert != "":
		f.certificate = new(atomic.Pointer[tls.Certificate])
		if err := f.reload(c); err != nil {
			return nil, err
		}
		current = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return f.certificate.Load(), nil }
	case g.isAutomatic: // Offer HTTPS even if plain HTTP was chosen, so that existing HTTPS clients keep working.
		current = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			return g.issuer.certificate(g.stored().Authority, hello)
		}
		cfg.AllowsPlain = func() bool { return !g.requiresHTTPS() }
	}
	if current != nil {
		cfg.TLS = &tls.Config{GetCertificate: current, MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"}}
	}
	return s3.Serve(cfg)
}

// s3Addr returns the gateway's address, or "" if S3 is not served.
func (f *listeners) s3Addr() string {
	if f.s3 == nil {
		return ""
	}
	return f.s3.Addr().String()
}

// Close closes the listeners.
func (f *listeners) Close() error {
	var errs []error
	if f.console != nil {
		f.console.Close()
	}
	if f.stopTasks != nil {
		f.stopTasks()
	}
	if f.stopTLS != nil {
		f.stopTLS()
	}
	if f.s3 != nil {
		errs = append(errs, f.s3.Close())
	}
	if f.traces != nil {
		f.traces.Close()
	}
	if f.metrics != nil {
		errs = append(errs, f.metrics.Close())
	}
	return errors.Join(errs...)
}
