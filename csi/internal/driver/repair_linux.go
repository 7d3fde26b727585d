package driver

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/foci-store/foci/csi/internal/mounter"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/backoff"
)

const (
	// checkInterval is the time between two checks for dead mounts.
	checkInterval = time.Second
	// containerStartLimit exceeds the time from the kubelet's preparation of a container's mounts to the container's start.
	// By default, the kubelet allows two minutes each to create and to start a container.
	containerStartLimit = 5 * time.Minute
)

// repairBackoff gives the pause after a failed repair. The volume's requests can run during the pause.
var repairBackoff = backoff.Policy{First: time.Second, Max: 30 * time.Second}

// KeepRepairing replaces dead mounts until ctx ends. The kubelet does not call the driver when it restarts a container,
// and gives the container whatever is at the pod's target path. A repair has these steps:
//
//  1. Remove the dead mount at the staging path. It would keep a restarted kubelet from staging the volume.
//  2. If a pod's mount is dead, ask the mount service for a new mount, with the pod's recorded request.
//  3. Mount the volume on top of the pod's dead mounts; see publication.cover.
//
// A repair maintains these invariants:
//
//  1. A path that the kubelet mounts into a container always has a mount of the volume, dead or alive. If a step fails,
//     the containers therefore get errors instead of writing to the node's own disk.
//  2. A repair mounts only where a dead mount is. After a reboot, only the kubelet decides which volumes the node uses.
//  3. A repair gives no container more access than the container had; see publication.checkFollowers.
func (n *Node) KeepRepairing(ctx context.Context) {
	repairs := map[string]*repair{}
	var reported string
	for {
		volumes, err := n.listVolumes()
		if err != nil && err.Error() != reported {
			reported = err.Error()
			slog.Warn("cannot check all mounts", "err", reported)
		}
		maps.DeleteFunc(repairs, func(source string, r *repair) bool { return volumes[source] == nil && !r.running.Load() })
		for source, v := range volumes {
			if repairs[source] == nil {
				repairs[source] = &repair{node: n, source: source}
			}
			if r := repairs[source]; r.running.CompareAndSwap(false, true) {
				go r.run(ctx, v)
			}
		}
		if !wait.For(ctx, checkInterval) {
			return
		}
	}
}

// volumeMounts lists the places where a volume may have a dead mount.
type volumeMounts struct {
	table     mounter.Table
	staged    []string
	published []*csi.NodePublishVolumeRequest
}

// listVolumes returns the node's volumes by source, without accessing a mount. It finds the staging paths in the mount
// table, because the volumes that release 0.5.0 has published have no recorded request.
func (n *Node) listVolumes() (map[string]*volumeMounts, error) {
	table, err := mounter.ReadTable()
	if err != nil {
		return nil, err
	}
	volumes := map[string]*volumeMounts{}
	volume := func(source string) *volumeMounts {
		if volumes[source] == nil {
			volumes[source] = &volumeMounts{table: table}
		}
		return volumes[source]
	}
	stagingRoot := filepath.Join(n.Root, "plugins/kubernetes.io/csi", n.Driver) + "/"
	for _, m := range table {
		if m.FSType == mounter.FSType && strings.HasPrefix(m.Mountpoint, stagingRoot) {
			v := volume(m.Source)
			v.staged = append(v.staged, m.Mountpoint)
		}
	}
	requests, err := n.Publications.load()
	for _, q := range requests {
		v := volume(sourceOf(q.VolumeId))
		v.published = append(v.published, q)
	}
	return volumes, err
}

// repair holds the state of one volume's checks. The fields after running belong to the goroutine that has set running.
type repair struct {
	node    *Node
	source  string
	running atomic.Bool

	pause     time.Duration
	leftovers leftovers
}

func (r *repair) run(ctx context.Context, v *volumeMounts) {
	defer r.running.Store(false)
	err := r.node.exclusively(ctx, r.source, func(ctx context.Context) error { return r.check(ctx, v) })
	if err == nil || ctx.Err() != nil {
		r.pause = 0
		return
	}
	r.pause = repairBackoff.Next(r.pause)
	slog.Warn("cannot replace a dead mount yet", "source", r.source, "err", err.Error(), "retry_in", r.pause.String())
	wait.For(ctx, r.pause)
}

func (r *repair) check(ctx context.Context, v *volumeMounts) error {
	var failure error
	for _, dir := range v.staged {
		failure = errors.Join(failure, mounter.RemoveIfDead(dir))
	}
	var deadSubPaths []string
	staged := map[string]error{} // An attempt can take minutes, so the pods of a volume share its result.
	for _, q := range v.published {
		switch {
		case v.table.At(q.TargetPath) == nil:
			failure = errors.Join(failure, r.forgetIfRemoved(q.TargetPath))
		case mounter.IsDead(mounter.Probe(q.TargetPath)):
			failure = errors.Join(failure, r.republish(ctx, q, staged))
		default:
			for _, m := range subPathMounts(v.table, q.TargetPath) {
				if mounter.IsDead(mounter.Probe(m.Mountpoint)) {
					deadSubPaths = append(deadSubPaths, m.Mountpoint)
				}
			}
		}
	}
	for _, dir := range r.leftovers.overdue(deadSubPaths, time.Now()) {
		failure = errors.Join(failure, mounter.RemoveIfDead(dir))
	}
	return failure
}

// republish covers the dead mounts of one pod. staged holds the results of the earlier attempts by staging path.
func (r *repair) republish(ctx context.Context, q *csi.NodePublishVolumeRequest, staged map[string]error) error {
	p, err := r.node.parsePublication(q)
	if err != nil {
		return err
	}
	dead, table, err := mountAt(q.VolumeId, p.target)
	if err != nil || dead == nil || staged[p.dir] != nil {
		return err
	}
	staged[p.dir] = r.node.stage(ctx, &p.staging)
	if staged[p.dir] != nil {
		return staged[p.dir]
	}
	return p.cover(table)
}

// forgetIfRemoved deletes the request of a pod that was removed without a call to this driver, as after a reboot.
func (r *repair) forgetIfRemoved(target string) error {
	if _, err := os.Lstat(target); errors.Is(err, fs.ErrNotExist) {
		return r.node.Publications.remove(target)
	}
	return nil
}

// leftovers tracks the subPath mounts that are dead although the pod's volume is alive, with the time when each was
// first seen dead. Either the path no longer exists in the volume, or the kubelet has removed the mount that covered
// the dead mount. Covering the mount again would keep the kubelet from cleaning up. The kubelet makes a new mount once
// the dead mount is gone, but an immediate removal could uncover the node's own disk for a container that is already
// starting.
type leftovers map[string]time.Time

// overdue records the mounts that are dead now, and returns the mounts that no starting container can still use.
func (l *leftovers) overdue(dead []string, now time.Time) (due []string) {
	next := leftovers{}
	for _, dir := range dead {
		since, known := (*l)[dir]
		switch {
		case !known:
			next[dir] = now
		case now.Sub(since) < containerStartLimit:
			next[dir] = since
		default:
			due = append(due, dir)
		}
	}
	*l = next
	return due
}
