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

// publication is a validated request to publish a volume.
type publication struct {
	staging
	request  *csi.NodePublishVolumeRequest
	target   string
	readOnly bool
}

func (n *Node) parsePublication(q *csi.NodePublishVolumeRequest) (*publication, error) {
	target, err := n.resolve("target path", q.TargetPath)
	if err != nil {
		return nil, err
	}
	s, err := n.parseStaging(q)
	return &publication{staging: s, request: q, target: target, readOnly: q.Readonly || s.options.readOnly}, err
}

// NodePublishVolume gives a pod a bind mount of the staged volume. It first restarts a dead mount, because the kubelet does not
// stage a volume again while other pods have it.
func (n *Node) NodePublishVolume(ctx context.Context, q *csi.NodePublishVolumeRequest) (*csi.NodePublishVolumeResponse, error) {
	p, err := n.parsePublication(q)
	if err != nil {
		return nil, err
	}
	return &csi.NodePublishVolumeResponse{}, n.exclusively(ctx, q.VolumeId, func(ctx context.Context) error { return n.publish(ctx, p) })
}

func (n *Node) publish(ctx context.Context, p *publication) error {
	published, table, err := mountAt(p.request.VolumeId, p.target)
	switch {
	case err != nil:
		return err
	case published == nil:
	case mounter.IsDead(mounter.Probe(p.target)):
	case hasOption(published.Options, "ro") != p.readOnly || hasOption(published.Options, "noexec") != p.options.noExec:
		return status.Errorf(codes.AlreadyExists, "the volume is already published at %s with the options %s", p.target, published.Options)
	default:
		return nil
	}
	if err := n.stage(ctx, &p.staging); err != nil {
		return err
	}
	if err := n.Publications.save(p.target, p.request); err != nil {
		return err
	}
	if published != nil {
		return p.cover(table)
	}
	if err := os.Mkdir(p.target, 0o750); err != nil && !errors.Is(err, fs.ErrExist) {
		return invalid("cannot create the target path: %v", err)
	}
	if info, err := os.Lstat(p.target); err != nil || !info.IsDir() {
		return invalid("the target path %s is not a directory", p.target)
	}
	return p.bind(".", p.target)
}

func hasOption(list, option string) bool { return slices.Contains(strings.Split(list, ","), option) }

// NodeUnpublishVolume waits until the pod's changes are durable, and then removes its bind mount.
func (n *Node) NodeUnpublishVolume(ctx context.Context, q *csi.NodeUnpublishVolumeRequest) (*csi.NodeUnpublishVolumeResponse, error) {
	target, err := n.resolve("target path", q.TargetPath)
	if err = cmp.Or(required("volume ID", q.VolumeId), err); err != nil {
		return nil, err
	}
	return &csi.NodeUnpublishVolumeResponse{}, n.exclusively(ctx, q.VolumeId, func(context.Context) error {
		for { // A repaired mount covers its dead predecessor.
			published, _, err := mountAt(q.VolumeId, target)
			if status.Code(err) == codes.AlreadyExists { // The volume is not published here, and the other mount stays.
				return nil
			}
			if err != nil {
				return err
			}
			if published == nil {
				break
			}
			if err := flushAndDetach(target, hasOption(published.Options, "ro")); err != nil {
				return err
			}
		}
		if err := unix.Rmdir(target); err != nil && err != unix.ENOENT { // Rmdir never deletes a file.
			return fmt.Errorf("cannot remove the target path %s: %w", target, err)
		}
		return n.Publications.remove(target)
	})
}

func flushAndDetach(target string, readOnly bool) error {
	if readOnly {
		return mounter.Detach(target)
	}
	switch err := flush(target); {
	case mounter.IsDead(err):
		slog.Warn("removing a mount whose process has died; changes after the last fsync may be lost", "dir", target)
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

// flush waits until all changes of a mount are durable. The pod's programs have exited, so the kernel has already
// written their memory-mapped pages to the mount process. An fsync covers all earlier operations of the mount process.
func flush(dir string) error {
	root, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return root.Sync()
}
