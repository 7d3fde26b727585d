package server

import (
	"context"
	"errors"
	"log/slog"
	"net"

	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/node/metrics"
	"github.com/foci-store/foci/internal/server/container"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/network"
)

// Server is a running node with its gateway, console, jobs and metrics. No field changes after the start.
type Server struct {
	cfg      Config
	prepared *container.Node   // prepared is nil unless the server has a list of disks or is a container.
	placing  container.Placing // placing holds the settings that a container's generated file omits.
	isPod    bool              // isPod reports that the Helm chart has chosen the listen addresses.
	// firstRead, unless it is nil, holds the settings that [Start] has read. The file may be a pipe, which can be read only once.
	firstRead *settings.Node

	ctx     context.Context // ctx ends when the server must stop.
	stop    context.CancelFunc
	reloads chan struct{} // reloads holds a request of [Server.Reload] that has not been served.

	settings  settings.Node // settings holds the settings at the start. A reload does not change them.
	log       *slog.Logger
	levels    *event.Filter
	audit     *audit.Log
	creds     *auth.Credentials
	token     *metrics.Token // token is nil unless the metrics need a token.
	expiring  *expiries
	inherited inherited

	node      *node.Node
	listeners listeners
}

// startedFunc runs when the node has started, and before the S3 gateway opens.
type startedFunc func(context.Context, *node.Node, *slog.Logger) error

// serve starts the node and its listeners, and returns s. The started callback may be nil.
func (s *Server) serve(ctx context.Context, started startedFunc) (*Server, error) {
	if err := s.startNode(ctx); err != nil {
		return nil, s.closeAfter(err)
	}
	_ = s.inherited.save() // A node must start on a full disk. [gatewayTLS.run] tries again.
	var prepare func() error
	if started != nil {
		prepare = func() error { return started(s.ctx, s.node, s.log) }
	}
	f := &listeners{host: s.cfg.Host, inherited: &s.inherited, isPod: s.isPod}
	if !s.inherited.AllInterfaces && !s.isPod { // A kubelet may probe a pod over either family.
		f.exact = &exactNetwork{network.OrOS(s.cfg.Host.Network), hostsOf(&s.settings)}
	}
	if err := f.open(&s.settings, s.cfg.FallbackS3, s.node, s.creds, s.token, s.log, prepare); err != nil {
		return nil, s.closeAfter(err)
	}
	s.listeners = *f
	s.expiring.follow(&s.listeners)
	go s.serveReloads()
	go s.watchRestart()
	return s, nil
}

// startNode reads the settings, and starts the node. The caller must call [Server.closeAfter], also after an error.
func (s *Server) startNode(ctx context.Context) (err error) {
	if s.prepared != nil {
		ctx = s.prepared.Begin(ctx)
	}
	s.ctx, s.stop = context.WithCancel(ctx)
	s.reloads = make(chan struct{}, 1)
	if s.firstRead != nil {
		s.settings, err = s.complete(*s.firstRead)
	} else {
		s.settings, err = s.readSettings()
	}
	if err != nil {
		return err
	}
	if err := s.inherit(); err != nil {
		return err
	}
	var events *event.Ring
	s.log, events, s.levels = s.settings.Logger(s.cfg.Log)
	if s.cfg.BeforeNode != nil {
		if err := s.cfg.BeforeNode(s.ctx, s.log); err != nil {
			return err
		}
	}
	cfg, err := s.settings.Config(s.cfg.Host, s.log)
	if err != nil {
		return err
	}
	if s.audit, err = s.settings.OpenAudit(event.Of(s.log, event.Disk)); err != nil {
		return err
	}
	if path := s.settings.MetricsToken; path != "" {
		if s.token, err = metrics.LoadToken(files.OS(), path); err != nil {
			return err
		}
		s.token.AuditTo(s.audit)
	}
	s.creds, s.expiring = cfg.Auth, &expiries{keys: cfg.Auth.Keys()}
	cfg.Events, cfg.Audit, cfg.Expiries = events, s.audit, s.expiring
	cfg.GroupFixedBy = s.placing.GroupFixedBy
	if s.cfg.IsQuiet {
		cfg.Logger = nil
	}
	if s.node, err = s.newNode(cfg); err != nil {
		return err
	}
	detail := map[string]any{"node": s.node.ID(), "version": release.Version}
	s.audit.Change(audit.Entry{Interface: audit.Process, Action: "node.start", Detail: detail}, nil)
	return nil
}

func (s *Server) newNode(cfg node.Config) (*node.Node, error) {
	if s.prepared != nil {
		s.prepared.Apply(&cfg)
	}
	if s.cfg.ChangeNode != nil {
		s.cfg.ChangeNode(&cfg)
	}
	if cfg.Place.Machine == settings.HiddenMachine {
		cfg.Logger.Info("the node cannot identify the host of its container, so all such nodes count as one machine; if they run on several hosts, set machine in foci.toml")
	}
	n, err := node.New(cfg)
	if err != nil || s.prepared == nil {
		return n, err
	}
	if err := s.prepared.Check(n); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// Done returns a channel that is closed when the server must stop. That happens when the context of the start ends, or
// when the server has created a cluster at the address of another cluster's member. The server keeps serving until
// [Server.Close] is called.
func (s *Server) Done() <-chan struct{} { return s.ctx.Done() }

// Close stops the server. If the server has closed [Server.Done] by itself, Close returns the reason. Call Close only once.
func (s *Server) Close() error { return s.closeAfter(nil) }

// closeAfter closes the parts that have started, and adds their errors to err.
func (s *Server) closeAfter(err error) error {
	s.stop()
	if s.node != nil {
		err = errors.Join(err, s.listeners.Close(), s.node.Close())
		s.audit.Change(audit.Entry{Interface: audit.Process, Action: "node.stop"}, nil)
	}
	s.audit.Close()
	if s.prepared != nil {
		return s.prepared.End(err)
	}
	return err
}

// Node returns the server's node.
func (s *Server) Node() *node.Node { return s.node }

// Log returns the server's logger.
func (s *Server) Log() *slog.Logger { return s.log }

// Settings returns the settings with which the server has started. The caller must not change them.
func (s *Server) Settings() *settings.Node { return &s.settings }

// DiskStart returns what a start with a list of disks has found and done. It returns nil for other starts.
func (s *Server) DiskStart() *container.Start {
	if s.prepared == nil {
		return nil
	}
	return s.prepared.Start()
}

// Addr returns the host and port at which commands and other machines reach the node. It returns "" if the node takes
// its addresses from the layout.
func (s *Server) Addr() string {
	if len(s.settings.Addresses) == 0 {
		return ""
	}
	own, _ := route.ParseAddress(s.settings.Addresses[0].Addr) // The settings have been validated.
	own.Host = container.Host(s.cfg.Host, &s.settings)
	return own.HostPort()
}

// S3Addr returns the address at which the S3 gateway listens, or "" if S3 is not served.
func (s *Server) S3Addr() string { return s.listeners.s3Addr() }

// ConsoleAddr returns the address at which the console listens, or "" if the console is not served.
func (s *Server) ConsoleAddr() string { return s.listeners.consoleAddr() }

// S3URL returns the URL at which users reach the S3 gateway, or "" if S3 is not served.
func (s *Server) S3URL() string {
	return s.urlOf(s.settings.S3.Listen, s.S3Addr(), s.listeners.s3 != nil && s.listeners.s3.RequiresHTTPS())
}

// S3CA returns the path of the file that S3 clients must trust, or "" unless S3 requires HTTPS with the cluster's authority.
// The error says why the gateway cannot issue a certificate yet.
func (s *Server) S3CA() (path string, err error) {
	g := s.listeners.tls
	if s.listeners.s3 == nil || !g.requiresHTTPS() {
		return "", nil
	}
	stored := g.stored().Authority
	if stored == nil {
		return g.caFile, errNoAuthority
	}
	_, err = g.issuer.open(stored)
	return g.caFile, err
}

// ConsoleURL returns the URL at which users reach the console, or "" if the console is not served.
func (s *Server) ConsoleURL() string {
	return s.urlOf(s.settings.Console.Listen, s.ConsoleAddr(), s.settings.Console.Cert != "" || s.settings.Console.SelfSigned)
}

// urlOf returns the URL of a listener. It uses the node's own host unless the configured address names a host.
func (s *Server) urlOf(configured, listening string, hasTLS bool) string {
	host, port, err := net.SplitHostPort(listening)
	if err != nil {
		return ""
	}
	if isWildcard(configured) && len(s.settings.Addresses) > 0 {
		host = container.Host(s.cfg.Host, &s.settings)
	}
	if hasTLS {
		return "https://" + net.JoinHostPort(host, port)
	}
	return "http://" + net.JoinHostPort(host, port)
}
