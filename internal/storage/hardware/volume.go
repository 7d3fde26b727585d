package hardware

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/base/mounts"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Volume describes the storage of a path. The zero value means that nothing is known.
type Volume struct {
	Path  string       // Path is absolute, and has no symbolic links.
	Mount mounts.Entry // Mount is zero if the mount table is unknown.
	Space uint64       // Space is equal for the paths that share their free space.
	report.HardwareReport

	holdsMountPoints bool
}

// Of describes a path, which need not exist. It returns the zero value for a simulated file system. Of may block on a hung disk.
func Of(fsys vfs.FS, path string) Volume {
	abs, err := filepath.Abs(path)
	if err != nil || fsys != vfs.OS() {
		return Volume{}
	}
	existing, real := Resolve(abs)
	v, pin := Volume{Path: real}, vfs.NewPin(fsys, existing, nil)
	defer pin.Release()
	if v.FileSystem, err = vfs.DiskID(fsys, existing); err != nil || pin.Attach() != nil {
		return v
	}
	table := vfs.Mounts()
	v.Mount = table.WithID(pin.MountID())
	v.holdsMountPoints = slices.Contains([]string{"/", "/mnt", "/media", "/run", "/srv"}, v.Mount.Point) ||
		slices.ContainsFunc(table, func(m mounts.Entry) bool { return filepath.Dir(m.Point) == v.Mount.Point })
	// The source of a Btrfs mount may be a link, such as /dev/disk/by-label/data.
	if source, err := filepath.EvalSymlinks(v.Mount.Source); err == nil && filepath.IsAbs(v.Mount.Source) {
		v.Mount.Source = source
	}
	v.describe(os.DirFS("/sys"))
	return v
}

// Resolve returns the nearest existing ancestor of an absolute path, which may be the path itself. It also returns the
// path without symbolic links.
func Resolve(path string) (existing, real string) {
	real, err := filepath.EvalSymlinks(path)
	if err == nil || path == filepath.Dir(path) {
		return real, real
	}
	existing, real = Resolve(filepath.Dir(path))
	return existing, filepath.Join(real, filepath.Base(path))
}

// DeviceIDs returns the IDs of the volume's devices.
func (v *Volume) DeviceIDs() (ids []uint64) {
	for _, d := range v.Devices {
		ids = append(ids, d.ID)
	}
	return ids
}

func (v *Volume) isOn(other *Volume) bool {
	return v.FileSystem != 0 && v.FileSystem == other.FileSystem
}

// Keys describes the storage of the root directory, and of a node's own directory and keys.
type Keys struct {
	Root Volume
	All  []Volume
}

// FindKeys describes the given paths, and skips those that are empty.
func FindKeys(of func(path string) Volume, paths ...string) Keys {
	k := Keys{Root: of("/")}
	for _, path := range paths {
		if path != "" {
			k.All = append(k.All, of(path))
		}
	}
	return k
}

// Place returns the facts that [diskhealth.Guard] needs about a volume.
func (k *Keys) Place(v *Volume) diskhealth.Place {
	p := diskhealth.Place{IsInMemory: v.IsInMemory, IsPartial: cmp.Or(v.Mount.Root, "/") != "/", IsOnRoot: v.isOn(&k.Root)}
	p.IsOverlay, p.IsAnonymous, p.HoldsMountPoints = v.IsOverlay, v.IsAnonymous, v.holdsMountPoints
	if rest, err := filepath.Rel(v.Mount.Point, v.Path); err == nil && rest != "." {
		p.Depth = 1 + strings.Count(rest, string(filepath.Separator))
	}
	for i := range k.All {
		key := &k.All[i]
		p.IsWithKeys = p.IsWithKeys || v.isOn(key)
		p.SharesKeyDevice = p.SharesKeyDevice || slices.ContainsFunc(v.Devices, func(d report.Device) bool { return slices.Contains(key.Devices, d) })
	}
	return p
}
