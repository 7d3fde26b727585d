//go:build linux

package main

import (
	"bufio"
	"bytes"
	"errors"
	"os"
	"os/exec"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"

	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// writer is a program that keeps one file open and appends to it; see writeRecords.
type writer struct {
	records atomic.Int64
	finish  func() error
	ended   chan struct{}
}

func (x *fixture) startWriter(t *testing.T, path string) *writer {
	cmd := exec.Command(x.program("writer"), path)
	cmd.Stderr = x.log
	input, err := cmd.StdinPipe()
	must(t, err)
	output, err := cmd.StdoutPipe()
	must(t, errors.Join(err, cmd.Start()))
	t.Cleanup(func() { _ = cmd.Process.Kill() }) // The process has ended unless the test has failed.
	w := &writer{ended: make(chan struct{})}
	go func() {
		defer close(w.ended)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			n, _ := strconv.ParseInt(lines.Text(), 10, 64) // The writer prints only numbers.
			w.records.Store(n)
		}
	}()
	w.finish = func() error {
		err := input.Close()
		<-w.ended
		return errors.Join(err, cmd.Wait())
	}
	return w
}

// awaitProgress waits until the writer has made several more records durable.
func (w *writer) awaitProgress(t *testing.T, when string) {
	t.Helper()
	goal := w.records.Load() + 5
	testwait.True(t, patience, "the writer makes progress "+when, func() bool {
		select {
		case <-w.ended:
			t.Fatalf("the writer has failed %s", when)
		default:
		}
		return w.records.Load() >= goal
	})
}

func testDriverIsKilled(t *testing.T, x *fixture, a, b *kubeNode) {
	id := x.create(t, claim(1<<40, nil))
	at, dir := a.mount(t, id, capability())
	mountPID := x.mountPID(t, id)
	w := x.startWriter(t, dir+"/records")
	for _, signal := range []unix.Signal{unix.SIGKILL, unix.SIGTERM} {
		w.awaitProgress(t, "with the driver")
		if err := a.driver.stop(signal); (err != nil) != (signal == unix.SIGKILL) {
			t.Errorf("the driver's result after %v is %v", signal, err)
		}
		w.awaitProgress(t, "without the driver")
		a.restartDriver(t)
		must(t, errors.Join(errorOf(a.NodeStageVolume(t.Context(), at.stage)), at.publish(dir, false)))
	}
	w.awaitProgress(t, "after the restart")
	must(t, w.finish())
	if info, err := a.NodeGetInfo(t.Context(), &csi.NodeGetInfoRequest{}); err != nil || info.NodeId != a.id || x.mountPID(t, id) != mountPID {
		t.Errorf("the restart has changed the node's ID or the mount's process: %v, %v", info, err)
	}
	if space, _ := at.stats(t, at.addPod(t, true)); space.Total == 0 {
		t.Errorf("a new pod's mount reports %v", space)
	}
	must(t, at.unpublish(dir))
	if _, err := os.Lstat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the new driver has not removed the old driver's mount: %v", err)
	}
	var want []byte
	for n := range int(w.records.Load()) {
		want = append(want, recordOf(n+1)...)
	}
	_, other := b.mount(t, id, capability())
	wantContent(t, other+"/records", want)
}

// mountPID returns the process of a volume's newest writable mount.
func (x *fixture) mountPID(t *testing.T, id string) int {
	t.Helper()
	s, err := fsadmin.Summarize(t.Context(), x.admin, id)
	must(t, err)
	return int(s.Mounts[len(s.Mounts)-1].PID)
}

// quickRecovery returns the request for a volume whose dead mounts delay the others only briefly.
func quickRecovery() *csi.CreateVolumeRequest {
	q := claim(1<<30, nil)
	q.Parameters = map[string]string{"leaseTTL": "3s"}
	return q
}

func testUnpublishFlushes(t *testing.T, x *fixture, a, _ *kubeNode) {
	id, data := x.create(t, claim(1<<30, nil)), randomBytes(3*mib)
	at, dir := a.mount(t, id, capability("write_back"))
	pid := x.mountPID(t, id)
	// The file is not synced, and the mount has no time for its periodic flush.
	must(t, errors.Join(os.WriteFile(dir+"/file", data, 0o644), at.unpublish(dir), unix.Kill(pid, unix.SIGKILL)))
	awaitUnstaged(t, at)

	fsys, err := focifs.Open(t.Context(), x.admin, id, focifs.Options{ReadOnly: true})
	must(t, err)
	if got, err := fsys.ReadFile("file"); err != nil || !bytes.Equal(got, data) {
		t.Errorf("the cluster has %d bytes (%v) that differ from the pod's data", len(got), err)
	}
	must(t, fsys.Close())
}

func testMountServiceStops(t *testing.T, x *fixture, a, _ *kubeNode) {
	id, data := x.create(t, claim(1<<30, nil)), randomBytes(mib)
	at, dir := a.mount(t, id, capability("write_back"))
	wantCode(t, "unstaging a published volume", at.unstage(), codes.FailedPrecondition)
	must(t, errors.Join(os.WriteFile(dir+"/file", data, 0o644), a.mounter.stop(unix.SIGTERM)))
	if s, err := fsadmin.Summarize(t.Context(), x.admin, id); err != nil || len(s.Mounts) != 0 {
		t.Errorf("the service has left the sessions %v (%v)", s.Mounts, err)
	}
	must(t, at.unpublish(dir))
	wantCode(t, "publishing without the service", at.publish(dir, false), codes.Unavailable)
	a.mounter.start(t)
	a.awaitMounter(t)
	must(t, at.publish(dir, false))
	wantContent(t, dir+"/file", data)
}
