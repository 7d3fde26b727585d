package server

import (
	"context"
	"errors"
	"log/slog"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/server/container"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/transport/interfaces"
)

// This file contains the functions that start a server. They differ in how they prepare the node's directory.

// ErrNotServed is returned if the context of a start ends while a new cluster is waiting to serve.
var ErrNotServed = container.ErrNotServed

// Start starts the server of foci serve, and returns once the server is serving. If ctx ends during the start, the start
// is canceled. If ctx ends later, [Server.Done] is closed. The caller must call [Server.Close].
func Start(ctx context.Context, cfg Config) (*Server, error) {
	s := &Server{cfg: cfg}
	given, err := cfg.given()
	if err != nil {
		return nil, err
	}
	if !cfg.hasDisks(&given) {
		s.firstRead = &given
		return s.serve(ctx, nil)
	}
	if err := s.prepareDisks(ctx, given); err != nil {
		return nil, err
	}
	if _, err := s.serve(ctx, s.prepared.Started); err != nil {
		return nil, s.abandonDisks(err)
	}
	return s, nil
}

// Survive removes the lost hardware from the cluster to which the disks in cfg belong, after cfg.Disks.Confirm has
// agreed. It runs the node without listeners, and stops the node before it returns. For each disk that the node does
// not use, Survive calls the "unused" callback with the reason.
func Survive(ctx context.Context, cfg Config, unused func(why error)) error {
	s := &Server{cfg: cfg}
	given, err := cfg.given()
	if err == nil {
		err = s.prepareDisks(ctx, given)
	}
	if err != nil {
		return err
	}
	err = s.startNode(ctx)
	if err == nil {
		for _, why := range s.prepared.Start().Unused {
			unused(why)
		}
		err = s.prepared.Survive(s.ctx, s.node, s.log)
	}
	if err = s.closeAfter(err); err != nil {
		return s.abandonDisks(err)
	}
	return nil
}

// prepareDisks prepares the node's directory for a list of disks.
func (s *Server) prepareDisks(ctx context.Context, given settings.Node) (err error) {
	if given.Dir == "" {
		given.Dir, err = container.DefaultDir(s.cfg.Host)
	}
	if err == nil && given.S3.Cert != "" { // Check early, so that a mistyped path fails before the start creates a cluster or uses up a secret.
		err = checkKeyPair(given.S3.Cert, given.S3.Key)
	}
	if err != nil {
		return err
	}
	s.log, _, _ = given.Logger(s.cfg.Log)
	s.prepared, err = container.PrepareDisks(ctx, s.cfg.Host, &s.cfg.Disks, given, s.log)
	return err
}

func checkKeyPair(cert, key string) error {
	if _, err := LoadKeyPair(cert, key); err != nil {
		return &foci.Error{
			Kind: foci.Invalid, Where: cert + " and " + key, Msg: "cannot be used for HTTPS", Err: err,
			Fix: "give a certificate and its private key in PEM format",
		}
	}
	return nil
}

// abandonDisks cleans up after a start with a list of disks has failed with err. It makes the node forget the addresses
// of that start, and returns the error to show to the user.
func (s *Server) abandonDisks(err error) error {
	if errors.Is(err, ErrNotServed) {
		return err
	}
	if e, ok := errors.AsType[*foci.Error](err); ok && interfaces.Lacks(err) && e.Op == "listen" {
		err = &foci.Error{
			Kind: e.Kind, Where: e.Where, Msg: "this machine does not have the node's address",
			Fix: "give the present address with --addr; on a single machine, --addr 0.0.0.0 listens on any address that DHCP assigns",
		}
	} else if ok && e.Kind == foci.Busy && (e.Op == "s3" || e.Op == "console") {
		e.Fix = "give a free address of this machine with --" + e.Op + " or under [" + e.Op + "]; the node remembers the last one"
	}
	if forgetErr := s.prepared.ForgetAddresses(); forgetErr != nil {
		s.log.Warn("the next start needs --addr, because the saved address could not be removed", "err", forgetErr)
	}
	return err
}

// StartContainer is like [Start] for foci container, whose settings come from environment variables. The argument dir is
// the node's directory. It replaces cfg.File.
func StartContainer(ctx context.Context, cfg Config, dir string) (_ *Server, err error) {
	s := &Server{cfg: cfg}
	if s.cfg.File, err = container.OwnConfig(dir, cfg.Host.Getenv); err != nil {
		return nil, err
	}
	if s.cfg.File != "" {
		return Start(ctx, s.cfg)
	}
	log, _, _ := new(settings.Node).Logger(cfg.Log)
	if s.prepared, err = container.PrepareSingle(ctx, cfg.Host, dir, log); err != nil {
		return nil, err
	}
	s.cfg.File, s.placing = s.prepared.ConfigFile, s.prepared.Placing
	return s.serve(ctx, s.prepared.Started)
}

// StartPod is like [StartContainer] for a pod of the Helm chart. When ctx ends, the pod first drains, and only then
// closes [Server.Done].
func StartPod(ctx context.Context, cfg Config, dir string) (*Server, error) {
	log, _, _ := (&settings.Node{LogFormat: "json"}).Logger(cfg.Log)
	p, err := container.PreparePod(ctx, cfg.Host, dir, log)
	if err != nil {
		return nil, err
	}
	s := &Server{cfg: cfg, placing: p.Placing, isPod: true}
	s.cfg.File, p.Reload = p.ConfigFile, s.Reload
	return s.serve(context.WithoutCancel(ctx), func(running context.Context, n *node.Node, log *slog.Logger) error {
		if cfg.BeforeDrainable != nil {
			cfg.BeforeDrainable()
		}
		if err := p.Started(ctx, n, log); err != nil {
			return err
		}
		context.AfterFunc(ctx, func() {
			p.Drain(running)
			s.stop()
		})
		return nil
	})
}
