package settings

import (
	"errors"
	"log/slog"
	"path/filepath"
	"syscall"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/audit"
)

// Audit is the [audit] section of the configuration file.
type Audit struct {
	// Off disables the audit log.
	Off bool `toml:"off,omitempty"`

	// Dir is the directory of the audit log, relative to the configuration file. Each node needs
	// its own. The default is the directory audit in the node's directory.
	Dir string `toml:"dir,omitempty"`

	// MaxSize is the size at which a file is rotated. It ranges from 4MiB to 1TiB; the default is
	// 32MiB.
	MaxSize Size `toml:"max_size,omitempty"`

	// Keep is how many rotated files are kept. The log of changes and the log of denials each keep that many. It ranges
	// from 1 to 10000; the default is 4.
	Keep int `toml:"keep,omitempty"`
}

func (a *Audit) check() error {
	switch {
	case a.MaxSize != 0 && (a.MaxSize < 4<<20 || a.MaxSize > 1<<40):
		return foci.Errorf(foci.Invalid, "audit.max_size = %d bytes: want 4MiB to 1TiB, or omit it for the default of 32MiB", int64(a.MaxSize))
	case a.Keep < 0 || a.Keep > 10_000:
		return foci.Errorf(foci.Invalid, "audit.keep = %d: want 1 to 10000, or omit it for the default of 4", a.Keep)
	}
	return nil
}

// OpenAudit returns the node's audit log, or nil if it is off. It fails with Invalid if the configured
// directory cannot be used. A full disk is not an error, because it must not keep a node from starting.
func (c *Node) OpenAudit(log *slog.Logger) (*audit.Log, error) {
	a := &c.Audit
	if a.Off {
		return nil, nil
	}
	dir := a.Dir
	if dir == "" {
		dir = filepath.Join(c.Dir, "audit")
	} else if err := audit.Check(dir); err != nil && !errors.Is(err, syscall.ENOSPC) {
		return nil, &foci.Error{Kind: foci.Invalid, Op: "audit", Where: dir, Msg: "cannot write the audit log", Err: err, Fix: "set audit.dir to a directory that this user may write to"}
	}
	return audit.New(audit.Config{Dir: dir, MaxSize: int64(a.MaxSize), Keep: a.Keep, Logger: log}), nil
}
