package datadir

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

const setAsidePrefix = "damaged-"

// IsSetAside reports whether the named entry in a backend's directory was created by [SetAside].
func IsSetAside(name string) bool { return strings.HasPrefix(name, setAsidePrefix) }

// SetAside moves the content of a closed backend's directory into a new subdirectory, and returns the
// subdirectory's path. It deletes nothing, because a damaged log may hold the only copy of some records.
// Extra backends stay in place.
//
// The log moves first and the identity file last. After a crash in between, the backend therefore
// opens with a damaged log, and SetAside can be repeated.
func SetAside(fs vfs.FS, dir string, now time.Time) (string, error) {
	kept := fs.PathJoin(dir, setAsidePrefix+now.UTC().Format("20060102-150405.000"))
	if err := moveContent(fs, dir, kept); err != nil {
		return "", &foci.Error{
			Kind: foci.ReadOnly, Where: dir, Msg: "cannot set the damaged files aside", Err: err,
			Fix: "stop the node, mount an empty disk at this path, start the node and repeat the command",
		}
	}
	return kept, nil
}

func moveContent(fs vfs.FS, dir, to string) error {
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	if err := vfs.MkdirAll(fs, to); err != nil {
		return err
	}
	order := map[string]int{SegmentsDir: -1, IdentityFile: 1}
	slices.SortFunc(names, func(a, b string) int { return order[a] - order[b] })
	for _, name := range names {
		if name == "lost+found" || IsSetAside(name) || IsExtra(name) {
			continue
		}
		if err := fs.Rename(fs.PathJoin(dir, name), fs.PathJoin(to, name)); err != nil {
			return err
		}
		if err := errors.Join(vfs.SyncDir(fs, to), vfs.SyncDir(fs, dir)); err != nil {
			return err
		}
	}
	return nil
}
