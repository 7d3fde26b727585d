package clustercmd

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/cli/settings"
	"github.com/foci-store/foci/internal/node"
)

// notifySIGHUP subscribes to SIGHUP, which would otherwise terminate the process.
func notifySIGHUP() (_ <-chan os.Signal, stop func()) {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGHUP)
	return c, func() { signal.Stop(c) }
}

// reload rereads the configuration on each SIGHUP. It applies the settings that can change at run
// time, and logs the changed settings that need a restart. It also starts [serveFlags.watchRestart].
func (s *serveFlags) reload(ctx context.Context, signals <-chan os.Signal, current settings.Node, n *node.Node, f *listeners, log *slog.Logger, levels *event.Filter) {
	go s.watchRestart(ctx, current, n, log)
	log = event.Of(log, event.Role)
	for {
		select {
		case <-ctx.Done():
			return
		case <-signals:
		}
		next, err := s.settings()
		if err == nil {
			err = f.reload(&next)
		}
		if err != nil {
			// The error could quote a line of the file.
			n.Audit().Change(audit.Entry{Interface: audit.Process, Action: "node.reload", Reason: "the settings are invalid"}, err)
			log.Error("reloading the settings failed; the node keeps its current settings", "err", err)
			continue
		}
		taken, restart := current.ApplyReloadable(&next)
		n.Audit().Change(audit.Entry{Interface: audit.Process, Action: "node.reload", Detail: map[string][]string{"applied": taken, "need_restart": restart}}, nil)
		n.UseMasterKeyFile(current.Encryption.MasterKeyFile)
		levels.Set(current.Log)
		n.SetRates(int64(current.Scrub.Rate), int64(current.Repair.Rate), int64(current.Compaction.Rate))
		// Keys, certificates and the deny list need no SIGHUP: they are reloaded whenever their
		// files change.
		log := log.With("in_effect", strings.Join(taken, ", "))
		if len(restart) > 0 {
			log.Warn("settings reloaded, but some changes need a restart", "restart_for", strings.Join(restart, ", "))
			continue
		}
		log.Info("settings reloaded")
	}
}
