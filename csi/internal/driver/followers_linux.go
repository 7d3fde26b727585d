package driver

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/csi/internal/mounter"
)

// checkFollowers fails if a writable mount on top of the pod's mounts would propagate to a read-only mount. That happens
// in a container whose volumeMounts entry has both readOnly and mountPropagation. Linux does not make a propagated mount
// read-only, so the container could write to the volume. The check needs the PID namespace of the Kubernetes node.
func (p *publication) checkFollowers(table mounter.Table) error {
	if p.readOnly {
		return nil
	}
	tags := followerTags(table, append(subPathMounts(table, p.target), table.At(p.target)))
	processes, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		return err
	}
	seen := map[string]bool{}
	for _, process := range processes {
		namespace, err := os.Readlink(process + "/ns/mnt")
		if err != nil || seen[namespace] { // The process may have exited.
			continue
		}
		mounts, err := volumeMountsOf(process)
		seen[namespace] = err == nil
		if i := slices.IndexFunc(mounts, func(m *mountinfo.Info) bool { return isReadOnlyFollower(m, tags) }); i >= 0 {
			return &foci.Error{
				Kind: foci.PreconditionFailed, Where: p.target,
				Msg: fmt.Sprintf("a new mount would be writable at the read-only path %q of process %s", mounts[i].Mountpoint, filepath.Base(process)),
				Fix: "stop the container that has both readOnly and mountPropagation, or delete the pod",
			}
		}
	}
	return nil
}

// followerTags returns the tags that the mount table shows for the mounts that receive propagation from the given mount points.
func followerTags(table mounter.Table, points []*mountinfo.Info) (tags []string) {
	for _, m := range table {
		if !slices.ContainsFunc(points, func(point *mountinfo.Info) bool { return point.Mountpoint == m.Mountpoint }) {
			continue
		}
		for tag := range strings.FieldsSeq(m.Optional) {
			if group, ok := strings.CutPrefix(tag, "shared:"); ok {
				tags = append(tags, tag, "master:"+group)
			}
		}
	}
	return tags
}

func isReadOnlyFollower(m *mountinfo.Info, tags []string) bool {
	follows := slices.ContainsFunc(strings.Fields(m.Optional), func(tag string) bool { return slices.Contains(tags, tag) })
	return follows && hasOption(m.Options, "ro")
}

// volumeMountsOf returns the mounts of volumes that a process sees. The argument is the process's directory in /proc.
func volumeMountsOf(process string) ([]*mountinfo.Info, error) {
	f, err := os.Open(process + "/mountinfo")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return mountinfo.GetMountsFromReader(f, mountinfo.FSTypeFilter(mounter.FSType))
}
