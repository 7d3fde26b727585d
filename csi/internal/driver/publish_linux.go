package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/csi/internal/mounter"
)

// NodePublishVolume gives a pod a bind mount of the staged volume. It first restarts a dead mount, because the kubelet does not
// stage a volume again while other pods have it.
func (n *Node) NodePublishVolume(ctx context.Context, q *csi.NodePublishVolumeRequest) (*csi.NodePublishVolumeResponse, error) {
	target, err := n.resolve("target path", q.TargetPath)
	if err != nil {
		return nil, err
	}
	s, err := n.parseStaging(q)
	if err != nil {
		return nil, err
	}
	readOnly := q.Readonly || s.options.readOnly
	return &csi.NodePublishVolumeResponse{}, n.runner.Do(ctx, "volume "+q.VolumeId, func(ctx context.Context) error {
		published, _, err := mountAt(q.VolumeId, target)
		switch {
		case err != nil:
			return err
		case published == nil:
		case mounter.IsDead(mounter.Probe(target)):
			err = detachDead(target)
		case hasOption(published.Options, "ro") != readOnly || hasOption(published.Options, "noexec") != s.options.noExec:
			return status.Errorf(codes.AlreadyExists, "the volume is already published at %s with the options %s", target, published.Options)
		default:
			return nil
		}
		if err = cmp.Or(err, n.stage(ctx, &s)); err != nil {
			return err
		}
		return bind(s.dir, target, readOnly, s.options.noExec)
	})
}

func hasOption(list, option string) bool { return slices.Contains(strings.Split(list, ","), option) }

// bind creates the directory target, and mounts the staged volume there. The mount has its attributes before it is
// attached. Changing them afterwards would leave a writable mount after a crash, and would not propagate to the kubelet.
func bind(staged, target string, readOnly, noExec bool) error {
	if err := os.Mkdir(target, 0o750); err != nil && !errors.Is(err, fs.ErrExist) {
		return invalid("cannot create the target path: %v", err)
	}
	if info, err := os.Lstat(target); err != nil || !info.IsDir() {
		return invalid("the target path %s is not a directory", target)
	}
	tree, err := unix.OpenTree(unix.AT_FDCWD, staged, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_SYMLINK_NOFOLLOW)
	if err != nil {
		return bindError(target, err)
	}
	defer unix.Close(tree)
	// If the mount has just ended, the staging path is a directory on the node's own disk.
	var st unix.Statfs_t
	if err := unix.Fstatfs(tree, &st); err != nil || st.Type != unix.FUSE_SUPER_MAGIC {
		return &foci.Error{Kind: foci.Unreachable, Where: staged, Msg: "the staged volume is not usable", Err: err, Fix: "see the log of the mounter pod, and check that the kubelet's directory is a shared mount"}
	}
	attributes := unix.MountAttr{Attr_set: unix.MOUNT_ATTR_NOSUID | unix.MOUNT_ATTR_NODEV}
	if readOnly {
		attributes.Attr_set |= unix.MOUNT_ATTR_RDONLY
	}
	if noExec {
		attributes.Attr_set |= unix.MOUNT_ATTR_NOEXEC
	}
	if err = unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH, &attributes); err == nil {
		err = unix.MoveMount(tree, "", unix.AT_FDCWD, target, unix.MOVE_MOUNT_F_EMPTY_PATH)
	}
	if err != nil {
		return bindError(target, err)
	}
	return nil
}

func bindError(target string, err error) error {
	return status.Errorf(codes.Internal, "cannot mount the volume at %s: %v (the driver needs Linux 5.12 or later, and a privileged container)", target, err)
}

// NodeUnpublishVolume waits until the pod's changes are durable, and then removes its bind mount.
func (n *Node) NodeUnpublishVolume(ctx context.Context, q *csi.NodeUnpublishVolumeRequest) (*csi.NodeUnpublishVolumeResponse, error) {
	target, err := n.resolve("target path", q.TargetPath)
	if err = cmp.Or(required("volume ID", q.VolumeId), err); err != nil {
		return nil, err
	}
	return &csi.NodeUnpublishVolumeResponse{}, n.runner.Do(ctx, "volume "+q.VolumeId, func(context.Context) error {
		published, _, err := mountAt(q.VolumeId, target)
		if status.Code(err) == codes.AlreadyExists { // The volume is not published here, and the other mount stays.
			return nil
		}
		if err == nil && published != nil {
			err = flushAndDetach(target, hasOption(published.Options, "ro"))
		}
		if err != nil {
			return err
		}
		if err := unix.Rmdir(target); err != nil && err != unix.ENOENT { // Rmdir never deletes a file.
			return fmt.Errorf("cannot remove the target path %s: %w", target, err)
		}
		return nil
	})
}

func flushAndDetach(target string, readOnly bool) error {
	if readOnly {
		return mounter.Detach(target)
	}
	switch err := flush(target); {
	case mounter.IsDead(err):
		return detachDead(target)
	case errors.Is(err, unix.ESTALE):
		slog.Warn("removing the mount of a file system or a directory that was deleted", "dir", target)
	case err != nil:
		return &foci.Error{
			Kind: foci.OutcomeUnknown, Where: target, Msg: "stays mounted, because some changes were not stored", Err: err,
			Fix: "see the log of the mounter pod; if the cluster's disks are full, free some space",
		}
	}
	return mounter.Detach(target)
}

// flush waits until all changes of a mount are durable. The pod's programs have exited, so the kernel has passed on
// their mapped pages. An fsync covers all earlier operations of the mount process.
func flush(dir string) error {
	root, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return root.Sync()
}

func detachDead(dir string) error {
	slog.Warn("removing a mount whose process has died; changes after the last fsync may be lost", "dir", dir)
	return mounter.Detach(dir)
}
