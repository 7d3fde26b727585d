//go:build linux

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/kubernetes-csi/csi-test/v5/pkg/sanity"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestDriver runs the driver's programs with real mounts. The subtests share one cluster and two Kubernetes nodes.
func TestDriver(t *testing.T) {
	x := newFixture(t)
	a, b := x.addNode(t, "a"), x.addNode(t, "b")
	for _, test := range []struct {
		name string
		run  func(t *testing.T, x *fixture, a, b *kubeNode)
	}{
		{"Sanity", testSanity},
		{"DriverIsKilledDuringWrites", testDriverIsKilled},
		{"UnpublishFlushes", testUnpublishFlushes},
		{"DeadMountsAreReplaced", testDeadMountsAreReplaced},
		{"DeletedSubPaths", testDeletedSubPaths},
		{"ReadOnlyFollower", testReadOnlyFollower},
		{"MounterIsKilled", testMounterIsKilled},
		{"MountServiceStops", testMountServiceStops},
		{"QuotaAndExpansion", testQuotaAndExpansion},
		{"SnapshotsAndClones", testSnapshotsAndClones},
		{"CredentialReachesOneVolume", testCredentialReachesOneVolume},
		{"ReadOnly", testReadOnly},
		{"ReadOnlyPersistentVolume", testReadOnlyPersistentVolume},
		{"UsersAndGroups", testUsersAndGroups},
		{"StaticVolume", testStaticVolume},
		{"BadRequests", testBadRequests},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, x, a, b) })
	}
}

func testSanity(t *testing.T, x *fixture, a, _ *kubeNode) {
	cfg := sanity.NewTestConfig()
	cfg.Address, cfg.ControllerAddress = a.path("csi.sock"), x.path("controller.sock")
	cfg.TargetPath, cfg.StagingPath = a.path("kubelet", "target"), a.path("kubelet", "staging")
	sanity.Test(t, cfg)
	if left := x.buckets(t); len(left) > 0 {
		t.Errorf("the suite has deleted its volumes, but these buckets are left: %q", left)
	}
}

// buckets returns the names of the driver's buckets.
func (x *fixture) buckets(t *testing.T) (names []string) {
	t.Helper()
	for b, err := range x.admin.Session(client.SessionOptions{}).Buckets(t.Context()) {
		must(t, err)
		if strings.HasPrefix(b.Name, "csi-") {
			names = append(names, b.Name)
		}
	}
	return names
}

func testQuotaAndExpansion(t *testing.T, x *fixture, a, b *kubeNode) {
	const quota = 4 * mib
	id := x.create(t, claim(quota, nil))
	at, dir := a.mount(t, id, capability())
	if space, _ := at.stats(t, dir); space.Total != quota || space.Available < quota-mib {
		t.Errorf("the empty volume reports %v", space)
	}
	var stored [][]byte
	for {
		data := randomBytes(mib)
		err := os.WriteFile(filepath.Join(dir, fmt.Sprint(len(stored))), data, 0o644)
		if errors.Is(err, unix.EDQUOT) {
			break
		}
		if must(t, err); len(stored) == 64 {
			t.Fatal("the quota has not stopped the writes")
		}
		stored = append(stored, data)
	}
	if len(stored) == 0 {
		t.Error("no file fits into the volume")
	}
	testwait.Until(t, patience, "the statistics show the files", func() error {
		if space, inodes := at.stats(t, dir); space.Used < int64(len(stored))*mib || inodes.Used <= int64(len(stored)) {
			return fmt.Errorf("got %v and %v", space, inodes)
		}
		return nil
	})
	must(t, at.unpublish(at.addPod(t, false))) // A full volume does not keep a pod from stopping.
	expand := func(size int64) int64 {
		r, err := x.ControllerExpandVolume(t.Context(), &csi.ControllerExpandVolumeRequest{VolumeId: id, CapacityRange: &csi.CapacityRange{RequiredBytes: size}})
		must(t, err)
		return r.CapacityBytes
	}
	if larger, stale := expand(128*mib), expand(8*mib); larger != 128*mib || stale != larger {
		t.Errorf("the capacity is %d after an expansion, and %d after a smaller request", larger, stale)
	}
	testwait.True(t, patience, "the running mount has the new quota", func() bool {
		space, _ := at.stats(t, dir)
		return space.Total == 128*mib
	})
	stored = append(stored, randomBytes(quota))
	must(t, os.WriteFile(filepath.Join(dir, fmt.Sprint(len(stored)-1)), stored[len(stored)-1], 0o644))
	_, other := b.mount(t, id, capability())
	for i, data := range stored {
		wantContent(t, filepath.Join(other, fmt.Sprint(i)), data)
	}
}

func testSnapshotsAndClones(t *testing.T, x *fixture, a, b *kubeNode) {
	ctx, id := t.Context(), x.create(t, claim(64*mib, nil))
	at, dir := a.mount(t, id, capability())
	before, after := randomBytes(5*mib), randomBytes(mib)
	must(t, errors.Join(os.WriteFile(dir+"/file", before, 0o644), os.WriteFile(dir+"/removed", after, 0o644)))
	taken, err := x.CreateSnapshot(ctx, &csi.CreateSnapshotRequest{Name: "monday", SourceVolumeId: id})
	must(t, err)
	must(t, errors.Join(os.WriteFile(dir+"/file", after, 0o644), os.Remove(dir+"/removed")))

	fromVolume := &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Volume{Volume: &csi.VolumeContentSource_VolumeSource{VolumeId: id}}}
	_, clone := b.mount(t, x.create(t, claim(64*mib, fromVolume)), capability())
	wantContent(t, clone+"/file", after)
	if _, err := os.Stat(clone + "/removed"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the clone has a removed file: %v", err)
	}
	must(t, os.WriteFile(clone+"/file", before, 0o644))
	wantContent(t, dir+"/file", after)

	must(t, errors.Join(at.unpublish(dir), at.unstage(), errorOf(x.DeleteVolume(ctx, &csi.DeleteVolumeRequest{VolumeId: id}))))
	attach := &csi.ControllerPublishVolumeRequest{VolumeId: id, NodeId: a.id, VolumeCapability: capability()}
	wantCode(t, "attaching a deleted volume", errorOf(x.ControllerPublishVolume(ctx, attach)), codes.NotFound)

	snapshot := &csi.VolumeContentSource_SnapshotSource{SnapshotId: taken.Snapshot.SnapshotId}
	fromSnapshot := &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Snapshot{Snapshot: snapshot}}
	wantCode(t, "restoring into a smaller volume", errorOf(x.CreateVolume(ctx, claim(8*mib, fromSnapshot))), codes.OutOfRange)
	restoredID := x.createDespiteKill(t, claim(96*mib, fromSnapshot))
	must(t, errorOf(x.DeleteSnapshot(ctx, &csi.DeleteSnapshotRequest{SnapshotId: snapshot.SnapshotId})))
	if left := strings.Join(x.buckets(t), " "); strings.Contains(left, id) {
		t.Errorf("the deleted volume %s has outlasted its last snapshot: %s", id, left)
	}
	at, restored := b.mount(t, restoredID, capability())
	wantContent(t, restored+"/file", before)
	wantContent(t, restored+"/removed", after)
	if space, _ := at.stats(t, restored); space.Total != 96*mib {
		t.Errorf("the restored volume reports %v", space)
	}
}

// createDespiteKill kills the controller as soon as the volume has a bucket, and repeats the request with a new controller.
func (x *fixture) createDespiteKill(t *testing.T, q *csi.CreateVolumeRequest) string {
	buckets, first := len(x.buckets(t)), make(chan error, 1)
	go func() { first <- errorOf(x.CreateVolume(t.Context(), q)) }()
	testwait.True(t, patience, "the bucket exists", func() bool { return len(x.buckets(t)) > buckets || len(first) > 0 })
	_ = x.controller.stop(unix.SIGKILL) // The error names the signal.
	x.controller.start(t)
	t.Logf("the result of the first request: %v", <-first)
	awaitDriver(t, func() error {
		return errorOf(x.ControllerGetCapabilities(t.Context(), &csi.ControllerGetCapabilitiesRequest{}))
	})
	id := x.create(t, q)
	if now := x.buckets(t); len(now) != buckets+1 {
		t.Errorf("the buckets are %q, want %d", now, buckets+1)
	}
	return id
}
