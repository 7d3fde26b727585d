package driver

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/csi/internal/mounter"
)

// errUnbindable means that a path of the volume is missing, is a link, has another type than its mount point, or has a
// dead mount that this kernel cannot replace.
var errUnbindable = errors.New("the kubelet must mount the path again")

// moveMountBeneath is the flag MOVE_MOUNT_BENEATH of Linux 6.5.
const moveMountBeneath = 0x200

// bind mounts a path of the staged volume at mountPoint, on top of any mount that is there. bind sets the mount's
// attributes before it attaches the mount. Changing them afterwards would leave a writable mount after a crash, and
// would not propagate to the kubelet.
func (p *publication) bind(path, mountPoint string) error {
	source, err := p.openStaged(path)
	if err != nil {
		return err
	}
	defer unix.Close(source)
	tree, err := unix.OpenTree(source, "", unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_EMPTY_PATH)
	if err != nil {
		return bindError(mountPoint, err)
	}
	defer unix.Close(tree)
	attributes := unix.MountAttr{
		Attr_set:    unix.MOUNT_ATTR_NOSUID | unix.MOUNT_ATTR_NODEV | unix.MOUNT_ATTR_NODIRATIME,
		Propagation: unix.MS_PRIVATE, // In a shared peer group, a writable mount would propagate to the read-only pods.
	}
	if p.readOnly {
		attributes.Attr_set |= unix.MOUNT_ATTR_RDONLY
	}
	if p.options.noExec {
		attributes.Attr_set |= unix.MOUNT_ATTR_NOEXEC
	}
	if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH, &attributes); err != nil {
		return bindError(mountPoint, err)
	}
	switch err := unix.MoveMount(tree, "", unix.AT_FDCWD, mountPoint, unix.MOVE_MOUNT_F_EMPTY_PATH); {
	case path != "." && err == unix.ENOENT:
		return replaceFromBeneath(tree, mountPoint)
	case path != "." && (err == unix.EINVAL || err == unix.ENOTDIR):
		return fmt.Errorf("%w: %w", errUnbindable, err)
	case err != nil:
		return bindError(mountPoint, err)
	}
	return nil
}

// replaceFromBeneath attaches tree beneath the dead mount of a subPath, and then removes the dead mount. Linux refuses
// a mount on top of a path that it considers deleted, and a single failed lookup in the dead mount makes Linux consider
// the path deleted.
func replaceFromBeneath(tree int, mountPoint string) error {
	if err := unix.MoveMount(tree, "", unix.AT_FDCWD, mountPoint, unix.MOVE_MOUNT_F_EMPTY_PATH|moveMountBeneath); err != nil {
		return fmt.Errorf("%w: %w", errUnbindable, err)
	}
	return mounter.RemoveIfDead(mountPoint)
}

// openStaged opens a path of the staged volume. Pods control the volume's content, so openStaged follows no symbolic
// link.
func (p *publication) openStaged(path string) (int, error) {
	root, err := unix.Open(p.dir, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	var st unix.Statfs_t
	if err == nil {
		defer unix.Close(root)
		err = unix.Fstatfs(root, &st)
	}
	// If the mount has just ended, the staging path is a directory on the node's own disk.
	if err != nil || st.Type != unix.FUSE_SUPER_MAGIC {
		return -1, &foci.Error{
			Kind: foci.Unreachable, Where: p.dir, Msg: "the staged volume is not usable", Err: err,
			Fix: "see the log of the mounter pod, and check that the kubelet's directory is a shared mount",
		}
	}
	if path == "." { // A lookup would fail if the mounted subdirectory has been removed.
		return unix.FcntlInt(uintptr(root), unix.F_DUPFD_CLOEXEC, 0)
	}
	how := unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_NO_XDEV}
	fd, err := unix.Openat2(root, path, &how)
	if err == unix.ENOENT || err == unix.ENOTDIR || err == unix.ELOOP {
		err = fmt.Errorf("%w: %w", errUnbindable, err)
	}
	return fd, err
}

func bindError(target string, err error) error {
	return status.Errorf(codes.Internal, "cannot mount the volume at %s: %v (the driver needs Linux 5.12 or later, and a privileged container)", target, err)
}

// cover mounts the staged volume on top of a pod's dead mounts. Each path keeps at least one mount, so that the
// directory on the node's own disk is never visible to a starting container.
//
// The target path is covered last. After a crash, its mount is therefore still dead, and the next repair completes the
// work.
func (p *publication) cover(table mounter.Table) error {
	if err := p.checkFollowers(table); err != nil {
		return err
	}
	// Unmounting propagates to the subPath mounts, and must therefore precede their repair.
	if err := removeUpperDead(table, p.target); err != nil {
		return err
	}
	for _, m := range subPathMounts(table, p.target) {
		path := filepath.Join(".", strings.TrimSuffix(m.Root, "//deleted"))
		if err := p.coverAt(path, m.Mountpoint); errors.Is(err, errUnbindable) {
			slog.Warn("cannot replace the dead mount of a subPath", "dir", m.Mountpoint, "err", err.Error())
		} else if err != nil {
			return err
		}
	}
	return p.coverAt(".", p.target)
}

// coverAt mounts a path of the volume at mountPoint if the mount there is dead. The mounts of one pod propagate to each
// other, so an earlier call may have done the work. coverAt never covers a live mount, because the kubelet would write
// an empty file through the lower mount when it renews a subPath.
func (p *publication) coverAt(path, mountPoint string) error {
	mounted, table, err := mountAt(p.request.VolumeId, mountPoint)
	if err != nil || mounted == nil {
		return err
	}
	if err := removeUpperDead(table, mountPoint); err != nil {
		return err
	}
	if !mounter.IsDead(mounter.Probe(mountPoint)) {
		return nil
	}
	if err := p.bind(path, mountPoint); err != nil {
		return err
	}
	slog.Info("replaced a dead mount; containers get the new mount when they restart", "dir", mountPoint)
	return nil
}

// removeUpperDead removes a dead mount if it covers another mount, so that a path never has more than two mounts.
func removeUpperDead(table mounter.Table, mountPoint string) error {
	if !table.IsStacked(mountPoint) {
		return nil
	}
	return mounter.RemoveIfDead(mountPoint)
}

// subPathMounts returns the topmost mounts that the kubelet has made for the subPath fields of a published volume. For
// the target POD/volumes/PLUGIN/VOLUME/mount, they are at POD/volume-subpaths/VOLUME/CONTAINER/INDEX.
func subPathMounts(table mounter.Table, target string) (found []*mountinfo.Info) {
	volume := filepath.Dir(target)
	dir := filepath.Join(volume, "../../../volume-subpaths", filepath.Base(volume))
	for _, m := range table {
		if m.FSType == mounter.FSType && filepath.Dir(filepath.Dir(m.Mountpoint)) == dir && table.At(m.Mountpoint) == m {
			found = append(found, m)
		}
	}
	return found
}
