package server

import (
	"cmp"
	"log/slog"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/node/metrics"
	"github.com/foci-store/foci/internal/server/settings"
)

// restartCheckInterval is the time between two reads of the files that a start needs.
const restartCheckInterval = 5 * time.Second

// watchRestart periodically checks whether the node could start again, until the server stops. A bad edit of a
// configuration file usually reaches all nodes, and goes unnoticed until a power cut or an upgrade restarts them.
func (s *Server) watchRestart() {
	c, n := &s.settings, s.node
	if slices.ContainsFunc([]string{s.cfg.File, c.MetricsToken, c.S3.Cert, c.S3.Key, c.Console.Cert, c.Console.Key}, isStream) {
		return
	}
	for logged := ""; wait.For(s.ctx, restartCheckInterval); {
		what, err := s.rehearseStart()
		if err == nil {
			logged = ""
			n.SetRestartError("")
			continue
		}
		if err.Error() != logged {
			logged = err.Error()
			event.Of(s.log, event.Role).Error("the node will not start again", "err", err)
		}
		// The error could quote a line of a file, and findings are sent to webhooks.
		n.SetRestartError(what + " cannot be used")
	}
}

// isStream reports whether a path names a pipe or a device, whose content can be read only once.
func isStream(path string) bool {
	info, err := files.OS().Stat(path)
	return err == nil && !info.Mode().IsRegular()
}

// rehearseStart loads the files that [Start] loads, and changes nothing. After an error, the result "what" names the file.
func (s *Server) rehearseStart() (what string, err error) {
	running := &s.settings
	config := "the configuration file " + cmp.Or(s.cfg.File, settings.File)
	c, err := s.readSettings()
	if err != nil {
		return config, err
	}
	if c.Dir == running.Dir && c.Cluster != running.Cluster {
		return config, foci.Errorf(foci.Invalid, "the file names cluster %.80q, but the node belongs to %s", c.Cluster, running.Cluster)
	}
	// The node watches the key files that it uses, and those files have their own findings.
	if c.Key == running.Key && c.TLS == running.TLS && c.Auth == running.Auth {
		c.Key, c.TLS = "", settings.TLS{}
	}
	if _, err := c.Config(s.cfg.Host, slog.New(slog.DiscardHandler)); err != nil {
		return config, err
	}
	if path := c.Encryption.MasterKeyFile; path != "" && c.Encryption != running.Encryption {
		if _, err := node.ReadMasterKeys(path); err != nil {
			return "the master key file " + path, err
		}
	}
	if c.MetricsToken != "" {
		if _, err := metrics.LoadToken(files.OS(), c.MetricsToken); err != nil {
			return "the metrics token " + c.MetricsToken, err
		}
	}
	for _, l := range []struct{ listen, cert, key string }{{c.S3.Listen, c.S3.Cert, c.S3.Key}, {c.Console.Listen, c.Console.Cert, c.Console.Key}} {
		if l.listen == "" || l.cert == "" {
			continue
		}
		if _, err := LoadKeyPair(l.cert, l.key); err != nil {
			return "the certificate " + l.cert + " or its key", err
		}
	}
	return "", nil
}
