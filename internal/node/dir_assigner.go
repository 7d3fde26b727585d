package node

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/store"
)

// dirAssigner chooses the directories of a node's backends. It changes nothing.
type dirAssigner struct {
	*env
	recorded map[string]foci.BackendID // recorded lists the directories of the identity file.
	served   map[foci.BackendID]string // served lists the directories that are served or being opened.
	// addsOwnDisks reports that the node is going to add its unused directories to the layout.
	addsOwnDisks bool
}

// assignDirs returns a directory for each of the given backends, which belong to this node. The first choice is the
// directory that already holds the backend. The second is a free configured directory of the backend's group. If no
// directories are configured, the backend gets a subdirectory of the node's directory. A backend without a directory is
// an error in the first layout. In later layouts such a backend gets the directory "" and is added to the unserved map.
func (a dirAssigner) assignDirs(s *layout.Snapshot, local []*layout.Backend, unserved map[foci.BackendID]refusedBackend) ([]string, error) {
	taken := map[string]bool{}
	dirs := make([]string, len(local))
	for stored, id := range a.recorded {
		for i, lb := range local {
			if lb.ID == id && a.cfg.Disks[lb.DiskID()].Withheld == nil {
				dirs[i] = a.cfg.resolveStoredPath(stored)
				taken[dirs[i]] = true
			}
		}
	}
	isPending := a.followStart(local, dirs, unserved)
	for i, lb := range local { // the identity file may be lost while the disks survive
		if !isPending(i) {
			continue
		}
		if dir := unserved[lb.ID].dir; dir != "" { // the identity file lists a backend only after it has joined
			dirs[i], taken[dir] = dir, true
		} else if dir := a.existingDir(lb); dir != "" {
			dirs[i], taken[dir] = dir, true
		}
	}
	for i, lb := range local {
		if !isPending(i) {
			continue
		}
		if a.addsOwnDisks && lb.Size != 0 { // The disk exists elsewhere, and the layout that was used at startup did not list it.
			unserved[lb.ID] = refusedBackend{why: startup.ErrMissing}
			continue
		}
		if dirs[i] = a.cfg.freeDir(s.Layout, lb, taken); dirs[i] == "" {
			err := &foci.Error{
				Kind: foci.Invalid, Where: "backend " + lb.ID.Short() + " of group " + groupText(lb.Group),
				Msg: "no directory is configured for this backend", Fix: "add a [[backend]] section with the backend's group to foci.toml and restart the node",
			}
			if lb.IsMain() {
				err.Where, err.Fix = "disk "+lb.ID.Short(), "add a [[backend]] section to foci.toml and restart the node"
			}
			if s.Epoch == 1 {
				return nil, err
			}
			unserved[lb.ID] = refusedBackend{why: err}
			continue
		}
		taken[dirs[i]] = true
	}
	assignExtraDirs(local, dirs, unserved)
	return dirs, nil
}

// followStart applies [Config.Disks]. isPending(i) reports whether local[i] still needs a directory.
func (a dirAssigner) followStart(local []*layout.Backend, dirs []string, unserved map[foci.BackendID]refusedBackend) (isPending func(int) bool) {
	for i, lb := range local {
		switch use := a.cfg.Disks[lb.ID]; {
		case use.Withheld != nil:
			unserved[lb.ID] = refusedBackend{why: use.Withheld}
		case use.Creates:
			dirs[i] = use.Path
		}
	}
	return func(i int) bool {
		return dirs[i] == "" && !local[i].IsExtra() && a.cfg.Disks[local[i].ID].Withheld == nil
	}
}

// assignExtraDirs puts the extra backends into the directories of their main backends.
func assignExtraDirs(local []*layout.Backend, dirs []string, unserved map[foci.BackendID]refusedBackend) {
	for i, lb := range local {
		if !lb.IsExtra() {
			continue
		}
		main := slices.IndexFunc(local, func(b *layout.Backend) bool { return b.ID == lb.Disk })
		if dirs[main] == "" {
			dirs[i], unserved[lb.ID] = "", unserved[lb.Disk]
		} else {
			dirs[i] = datadir.ExtraDir(dirs[main], lb.ID)
		}
	}
}

// suits reports whether a configured directory may hold a backend. The configured group does not apply to a disk whose
// groups were chosen by automatic placement.
func (b *Backend) suits(lb *layout.Backend) bool {
	return b.Group == 0 || b.Group == lb.Group || lb.IsMain()
}

// checkGroups returns an error if a directory's configured group differs from its backend's group
// in the layout. An unused configured directory is only logged, because it may be meant for a later
// layout.
func (a dirAssigner) checkGroups(local []*layout.Backend, dirs []string) error {
	for _, b := range a.cfg.Backends {
		i := slices.IndexFunc(dirs, func(d string) bool { return filepath.Clean(d) == filepath.Clean(b.Dir) })
		switch {
		case i < 0 && a.addsOwnDisks:
		case i < 0:
			a.log.Warn("no backend of the layout uses this configured directory", "dir", b.Dir, "group", b.Group, "epoch", a.layout.Epoch())
		case !b.suits(local[i]):
			return &foci.Error{
				Kind: foci.Invalid, Where: b.Dir,
				Msg: fmt.Sprintf("the directory is configured for group %d, but is backend %s of group %d in the layout of epoch %d", b.Group, local[i].ID.Short(), local[i].Group, a.layout.Epoch()),
				Fix: fmt.Sprintf("write group = %d in the directory's [[backend]] section, or omit the group setting", local[i].Group),
			}
		}
	}
	return nil
}

// existingDir returns the directory, from the configuration or the layout, that already holds backend
// lb, or "". It does not read the configured directories of served backends, whose disks may be
// hung.
func (a dirAssigner) existingDir(lb *layout.Backend) string {
	served := slices.Collect(maps.Values(a.served))
	for _, b := range a.cfg.Backends {
		if !slices.Contains(served, b.Dir) && store.Held(a.cfg.FS, b.Dir) == lb.ID {
			return b.Dir
		}
	}
	if lb.Dir != "" && store.Held(a.cfg.FS, a.cfg.resolve(lb.Dir)) == lb.ID {
		return a.cfg.resolve(lb.Dir)
	}
	return ""
}

// freeDir picks the directory for a backend's first start, or returns "". For a backend added after
// the first layout, the administrator may have named a directory that is not in the configuration.
func (c *Config) freeDir(l *layout.Layout, lb *layout.Backend, taken map[string]bool) string {
	for _, b := range c.Backends {
		if !taken[b.Dir] && b.suits(lb) && (lb.Dir == "" || lb.Dir == b.Dir) {
			return b.Dir
		}
	}
	dir, added := lb.Dir, lb.Dir != "" && l.Epoch > 1
	switch {
	case len(c.Backends) > 0 && !added:
		return ""
	case dir == "":
		dir = "backend-" + lb.ID.Short()
	}
	return c.resolve(dir)
}

// resolve resolves a relative path against the node's directory.
func (c *Config) resolve(dir string) string {
	if filepath.IsAbs(dir) {
		return dir
	}
	return filepath.Join(c.Dir, dir)
}

func (c *Config) storedPath(dir string) string { return identity.StoredPath(c.Dir, dir) }

func (c *Config) resolveStoredPath(stored string) string { return identity.ResolvePath(c.Dir, stored) }
