package node

import (
	"cmp"
	"path/filepath"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/storage/store"
)

// measureDirs serves wire.AskMeasure. It needs no layout, and writes nothing.
func (bs *backendSet) measureDirs(dir string) *status.Measurement {
	m := &status.Measurement{Place: bs.cfg.Place}
	if bs.cfg.Role != foci.RoleData {
		return m
	}
	taken := map[string]bool{}
	for _, b := range bs.list() {
		taken[filepath.Clean(b.dir)] = true
	}
	l := bs.layout.Load()
	for id, r := range bs.refusals() {
		if dir == "" || l == nil || l.Backend(id) != nil { // An operator may name the directory of a vacant backend for its successor.
			taken[filepath.Clean(r.dir)] = true
		}
	}
	measure := func(name, path string) {
		d := status.DirSpace{Dir: name}
		if taken[filepath.Clean(path)] || store.Exists(bs.cfg.FS, path) {
			d.Error = "the directory holds another backend"
		} else {
			space := store.SpaceAt(bs.cfg.FS, existingParent(bs.cfg.FS, path))
			d.Total, d.Free, d.Device = int64(space.Total), int64(space.Free), space.ID
			if err := bs.checkNewDisk(path); err != nil {
				d.Refusal = err.Error()
			}
		}
		m.Dirs = append(m.Dirs, d)
	}
	switch {
	case slices.ContainsFunc(bs.cfg.Backends, func(b Backend) bool { return b.Dir == dir }):
		measure(dir, dir)
	case dir != "" || len(bs.cfg.Backends) == 0:
		measure(dir, bs.cfg.resolve(cmp.Or(dir, "backend-new")))
	default:
		for _, b := range bs.cfg.Backends {
			if !taken[filepath.Clean(b.Dir)] {
				measure(b.Dir, b.Dir)
			}
		}
	}
	return m
}
