package hardware

import (
	"cmp"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// maxStack limits how many block devices may lie on top of each other.
const maxStack = 16

// zvol matches a block device in a ZFS pool, which /sys does not name.
var zvol = regexp.MustCompile(`^zd\d+$`)

// anonymousVolume matches the directory of a volume that Docker, Podman or containerd has created without being asked.
var anonymousVolume = regexp.MustCompile(`/volumes/[0-9a-f]{64}(/_data)?$`)

// describe sets the fields that follow from the mount. The argument sys is the content of /sys.
func (v *Volume) describe(sys fs.FS) {
	var names []string
	v.Space = v.FileSystem
	v.IsOverlay = v.Mount.Type == "overlay" || v.Mount.Type == "fuse.fuse-overlayfs"
	v.IsAnonymous = anonymousVolume.MatchString(v.Mount.Root)
	switch m := &v.Mount; m.Type {
	case "tmpfs", "ramfs", "devtmpfs", "rootfs":
		names, v.IsInMemory = []string{m.Type + " " + m.Device}, true
	case "zfs":
		pool, _, _ := strings.Cut(m.Source, "/")
		names, v.IsPool = []string{"ZFS pool " + pool}, true
		v.Space = vfs.HardwareID(names[0])
	case "btrfs": // Unlike stat, the mount table reports the same device number for all subvolumes.
		for _, member := range btrfsMembers(sys, path.Base(m.Source)) {
			names = append(names, disksBelow(sys, member, maxStack)...)
		}
		v.Space = vfs.HardwareID("Btrfs " + m.Device)
	default:
		if link, err := fs.ReadLink(sys, "dev/block/"+m.Device); err == nil {
			names = disksBelow(sys, path.Base(link), maxStack)
		}
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		v.Devices = append(v.Devices, report.Device{ID: vfs.HardwareID(name), Name: name})
	}
	v.IsPool = v.IsPool || len(v.Devices) > 1
	v.IsUnchecked = len(names) == 0 || slices.ContainsFunc(names, zvol.MatchString)
	if len(names) == 0 {
		v.Devices = []report.Device{{ID: v.Space, Name: cmp.Or(v.Mount.Source, "unknown")}}
	}
}

// btrfsMembers returns the block devices of the Btrfs file system that has the given member, or nil.
func btrfsMembers(sys fs.FS, source string) []string {
	isSource := func(name string) bool {
		mapped, _ := fs.ReadFile(sys, "class/block/"+name+"/dm/name") // A container has no links in /dev/mapper.
		return name == source || strings.TrimSpace(string(mapped)) == source
	}
	for _, id := range namesIn(sys, "fs/btrfs") {
		if members := namesIn(sys, "fs/btrfs/"+id+"/devices"); slices.ContainsFunc(members, isSource) {
			return members
		}
	}
	return nil
}

// disksBelow returns the whole disks that hold a block device. A loop device counts as a whole disk. So does an NVMe
// namespace, because clouds attach independent disks as the namespaces of one controller.
func disksBelow(sys fs.FS, name string, depth int) (disks []string) {
	dir := "class/block/" + name
	below := namesIn(sys, dir+"/slaves")
	if _, err := fs.Stat(sys, dir+"/partition"); err == nil {
		if link, err := fs.ReadLink(sys, dir); err == nil {
			below = []string{path.Base(path.Dir(link))}
		}
	}
	if len(below) == 0 || depth == 0 {
		return []string{name}
	}
	for _, lower := range below {
		disks = append(disks, disksBelow(sys, lower, depth-1)...)
	}
	return disks
}

// namesIn lists a directory. An unreadable directory counts as empty.
func namesIn(sys fs.FS, dir string) (names []string) {
	entries, _ := fs.ReadDir(sys, dir)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}
