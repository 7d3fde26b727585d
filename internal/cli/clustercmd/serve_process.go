package clustercmd

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/memory"
	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/server"
)

// serverProcess connects a server to its process: the standard streams, the signals, the memory limit and systemd.
type serverProcess struct {
	app        *command.App
	stopsAtEOF bool // stopsAtEOF stops the server when standard input is closed.
	drains     bool // drains reports that the server may keep serving for a long time after a signal.

	hangups chan os.Signal // hangups is nil until the node starts.
}

// config returns the parts of a server's configuration that come from the process.
func (p *serverProcess) config() server.Config {
	return server.Config{
		Host: p.app.Host(), Log: p.app.Stderr, BeforeNode: p.adopt,
		BeforeDrainable: func() { p.app.SetGrace(math.MaxInt64) }, // The kubelet limits the time for draining.
	}
}

// adopt prepares the process to run a node.
func (p *serverProcess) adopt(ctx context.Context, log *slog.Logger) error {
	p.app.SetGrace(command.ServeGrace)
	if !p.app.OwnsProcess {
		p.hangups = p.app.Hangups
		return nil
	}
	p.hangups = make(chan os.Signal, 1)
	signal.Notify(p.hangups, syscall.SIGHUP) // The signal would otherwise terminate the process.
	if err := adoptMemoryLimit(log); err != nil {
		return err
	}
	memory.Manage(ctx, log)
	return nil
}

// run starts a server, announces it, and closes it when it must stop.
func (p *serverProcess) run(ctx context.Context, start func(context.Context, server.Config) (*server.Server, error)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, err := start(ctx, p.config())
	if errors.Is(err, server.ErrNotServed) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := announce(ctx, p.app, s); err != nil {
		return errors.Join(err, s.Close())
	}
	if p.stopsAtEOF {
		go func() {
			_, _ = io.Copy(io.Discard, p.app.Stdin)
			cancel()
		}()
	}
	p.serve(s)
	if !p.drains {
		return s.Close()
	}
	closed := make(chan error, 1)
	go func() { closed <- s.Close() }()
	select {
	case err := <-closed:
		return err
	case <-time.After(command.ServeGrace):
		return foci.Errorf(foci.Canceled, "the node did not stop within %v", command.ServeGrace)
	}
}

// serve passes SIGHUP on to the server, and reports to systemd, until the server must stop.
func (p *serverProcess) serve(s *server.Server) {
	serving, stop := context.WithCancel(context.Background())
	defer stop()
	if p.app.OwnsProcess {
		// The liveness check calls into the mesh, so a deadlock there trips systemd's watchdog. The
		// check leaves out the disks, because a node with one hung disk still serves from the others.
		go reportToSystemd(serving, func() { s.Node().Mesh() }, s.Log())
	}
	log := event.Of(s.Log(), event.Role)
	log.Info("started", "version", release.Version)
	for {
		select {
		case <-p.hangups:
			s.Reload()
		case <-s.Done():
			log.Info("stopping")
			return
		}
	}
}
