package server

import (
	"strings"

	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/wait"
)

// Reload makes the server read its settings again, in the background. The server applies the settings that can change at
// run time, and logs the changed settings that need a restart.
func (s *Server) Reload() {
	wait.Signal(s.reloads) // If a reload is already pending, it reads the same files.
}

func (s *Server) serveReloads() {
	current, n, log := s.settings, s.node, event.Of(s.log, event.Role)
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.reloads:
		}
		next, err := s.readSettings()
		if err == nil {
			err = s.listeners.reload(&next)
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
		s.levels.Set(current.Log)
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
