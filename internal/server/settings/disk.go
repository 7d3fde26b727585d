package settings

import (
	"path/filepath"
	"time"

	"github.com/foci-store/foci"
)

// Disk is the [disk] section of the configuration file.
type Disk struct {
	// HungAfter is how long an I/O call may wait on a disk that shows no progress, before the
	// disk is taken out of service. It ranges from 1s to 1h; the default is 10s.
	HungAfter Duration `toml:"hung_after,omitempty"`

	// IndexDir is a directory, usually on an SSD, for the indexes of all backends of the node. It is relative to the
	// configuration file. By default, each index is in its backend's directory.
	IndexDir string `toml:"index_dir,omitempty"`
}

func (d *Disk) check() error {
	if after := time.Duration(d.HungAfter); after != 0 && (after < time.Second || after > time.Hour) {
		return foci.Errorf(foci.Invalid, "disk.hung_after = %v: want 1s to 1h, or omit it for the default of 10s", after)
	}
	return nil
}

// checkIndexDirs refuses an index directory inside a backend's directory, which a refill may move aside. A backend may
// name its own directory, and then keeps its index there.
func (c *Node) checkIndexDirs() error {
	for i, user := range append([]Backend{{IndexDir: c.Disk.IndexDir}}, c.Backends...) {
		if user.IndexDir == "" || i > 0 && filepath.Clean(user.IndexDir) == filepath.Clean(user.Dir) {
			continue
		}
		if c.Role != foci.RoleData.String() {
			return foci.Errorf(foci.Invalid, "role %s stores nothing: remove index_dir, or set role to data", c.Role)
		}
		for _, b := range c.Backends {
			if rel, err := filepath.Rel(b.Dir, user.IndexDir); err == nil && filepath.IsLocal(rel) {
				return foci.Errorf(foci.Invalid, "index_dir %.200q is inside the backend directory %.200q: choose a directory on another device", user.IndexDir, b.Dir)
			}
		}
	}
	return nil
}
