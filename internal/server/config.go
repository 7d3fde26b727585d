package server

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/server/container"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/server/settings"
)

// Config describes the start of a server.
type Config struct {
	// Host supplies the network, the files, the clock and the environment. The zero value selects the process's own.
	Host hostenv.Host

	// File is the path of the configuration file. The default is foci.toml, if that file exists.
	File string
	// Override, unless it is nil, changes the settings each time that they are read from File.
	Override func(*settings.Node) error
	// Disks holds the list of disks, if there is one, and the options for the first start.
	Disks container.Flags
	// FallbackS3 is the address of the S3 gateway if the settings have none. The server starts without S3 if
	// that address is in use.
	FallbackS3 string

	// Log receives the server's log.
	Log io.Writer
	// IsQuiet discards the node's part of the log.
	IsQuiet bool

	// ChangeNode, unless it is nil, adjusts the configuration of the node. Tests use it for values that have no setting.
	ChangeNode func(*node.Config)
	// BeforeNode, unless it is nil, runs when the settings are complete, and before the node opens its disks. Its context
	// ends when the server stops. An error ends the start.
	BeforeNode func(context.Context, *slog.Logger) error
	// BeforeDrainable, unless it is nil, runs when the node of [StartPod] has opened its disks. From then on, a stop may
	// have to wait for the pod to drain.
	BeforeDrainable func()
}

// given returns the settings that the operator has chosen.
func (cfg *Config) given() (settings.Node, error) {
	c, err := settings.Read(cmp.Or(cfg.File, settings.File))
	if cfg.File == "" && errors.Is(err, fs.ErrNotExist) {
		c, err = settings.Node{}, nil
	}
	if err == nil && cfg.Override != nil {
		err = cfg.Override(&c)
	}
	if err != nil {
		return c, err
	}
	return c, cfg.checkDisks(&c)
}

// hasDisks reports whether the command line or the settings have a list of disks.
func (cfg *Config) hasDisks(c *settings.Node) bool { return len(cfg.Disks.Disks)+len(c.Disks) > 0 }

// checkDisks refuses the operator's settings that need a list of disks, or that conflict with such a list. It must run
// before the start adds its own backends to the settings.
func (cfg *Config) checkDisks(c *settings.Node) error {
	if !cfg.hasDisks(c) {
		if c.AllowSystemDisk {
			return foci.Errorf(foci.Invalid, "allow_system_disk needs a list of disks: set disks, or remove the setting")
		}
		return nil
	}
	switch {
	case len(c.Backends) > 0:
		return foci.Errorf(foci.Invalid, "a list of disks cannot be combined with --group or [[backend]]")
	case c.Role != "" && c.Role != foci.RoleData.String(), c.Insecure:
		return foci.Errorf(foci.Invalid, "a list of disks cannot be combined with --role or --insecure")
	}
	return nil
}

// readSettings returns the complete and validated settings.
func (s *Server) readSettings() (settings.Node, error) {
	c, err := s.cfg.given()
	if err != nil {
		return c, err
	}
	return s.complete(c)
}

// complete adds the values that the start has determined to the operator's settings, and validates the result.
func (s *Server) complete(c settings.Node) (settings.Node, error) {
	c.Machine, c.Zone = cmp.Or(s.placing.Machine, c.Machine), cmp.Or(s.placing.Zone, c.Zone)
	if s.prepared != nil {
		s.prepared.Complete(&c)
	}
	if c.Dir == "" {
		return c, foci.Errorf(foci.Invalid, "no directory: give --dir, or --config with a configuration file in the node's directory")
	}
	return c, c.Complete()
}
