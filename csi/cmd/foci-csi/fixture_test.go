//go:build linux

package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/csi/internal/driver"
	"github.com/foci-store/foci/csi/internal/mounter"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	mib = 1 << 20
	// patience limits a wait for something that must happen.
	patience = 2 * time.Minute
	// staticName is the file system that the controller allows as a static volume.
	staticName = "shared"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// errorOf returns the error of a call whose response does not matter.
func errorOf[T any](_ T, err error) error { return err }

func wantCode(t *testing.T, what string, err error, want codes.Code) {
	t.Helper()
	if status.Code(err) != want {
		t.Errorf("%s: got %v, want the code %v", what, err, want)
	}
}

// container is a process with a mount namespace of its own, which shares the kubelet's directory with the test.
type container struct {
	x          *fixture
	args       []string
	namespaces uintptr
	cmd        *exec.Cmd
}

func (c *container) start(t *testing.T) {
	t.Helper()
	c.cmd = exec.Command(c.x.program("foci-csi"), c.args...)
	c.cmd.Stderr, c.cmd.SysProcAttr = c.x.log, &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNS | c.namespaces}
	must(t, c.cmd.Start())
}

// stop sends a signal and waits. When the first process of a PID namespace has ended, the kernel has killed all others.
func (c *container) stop(signal syscall.Signal) error {
	return errors.Join(c.cmd.Process.Signal(signal), c.cmd.Wait())
}

// fixture is a cluster of three nodes with a cluster key, and the driver's controller.
type fixture struct {
	csi.ControllerClient
	dir        string
	cluster    *testcluster.Cluster
	admin      *client.Client
	controller *container
	log        *os.File
}

func newFixture(t *testing.T) *fixture {
	if cannotMount != "" {
		t.Skip(cannotMount)
	}
	dir, err := os.MkdirTemp("", "csi") // The path of t.TempDir is too long for a socket.
	must(t, err)
	x, key := &fixture{dir: dir}, auth.Key{7}
	self, err := os.Executable()
	must(t, errors.Join(err, os.Chmod(dir, 0o755), os.WriteFile(x.path("cluster.key"), key.Text(), 0o600)))
	for _, name := range []string{"foci", "foci-csi", "writer"} {
		must(t, os.Symlink(self, x.program(name)))
	}
	x.log, err = os.OpenFile(x.path("log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	must(t, err)
	t.Cleanup(func() {
		text, err := os.ReadFile(x.path("log"))
		if t.Failed() {
			t.Logf("the end of the driver's log:\n%s", text[max(0, len(text)-12000):])
		}
		if bytes.Contains(text, []byte("PRIVATE KEY")) {
			t.Error("the log contains a credential")
		}
		must(t, errors.Join(err, x.log.Close(), os.RemoveAll(dir)))
	})
	x.cluster, err = testcluster.New(testcluster.Config{
		Dir: t.TempDir(), Tables: testcluster.Nodes(3), Groups: 3, Change: func(_ int, c *node.Config) { c.Auth = auth.WithKey(key) },
	})
	must(t, err)
	t.Cleanup(func() { must(t, x.cluster.Close()) })
	x.admin = x.dial(t, x.path("cluster.key"))
	x.controller = x.startDriver(t, "controller", x.path("controller.sock"), "--cluster-key", x.path("cluster.key"), "--static", staticName)
	x.ControllerClient = csi.NewControllerClient(connect(t, x.path("controller.sock")))
	return x
}

func (x *fixture) path(names ...string) string { return filepath.Join(x.dir, filepath.Join(names...)) }
func (x *fixture) program(name string) string  { return x.path(name) }

func (x *fixture) dial(t *testing.T, credential string) *client.Client {
	t.Helper()
	c, err := client.Dial(t.Context(), client.Config{Remotes: x.cluster.Addrs, Credential: credential, Logger: testcluster.Logger()})
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	return c
}

// startDriver starts the controller or the node service in a PID namespace of its own.
func (x *fixture) startDriver(t *testing.T, service, socket string, flags ...string) *container {
	args := []string{service, "--socket", socket, "--cluster", "test", "--remote", x.cluster.Addrs[0], "--remote", x.cluster.Addrs[1]}
	c := &container{x: x, args: append(args, flags...), namespaces: unix.CLONE_NEWPID}
	c.start(t)
	t.Cleanup(func() { must(t, c.stop(unix.SIGTERM)) })
	return c
}

// connect returns a connection whose calls wait for the server, and have a time limit.
func connect(t *testing.T, socket string) *grpc.ClientConn {
	limit := func(ctx context.Context, method string, q, r any, c *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption) error {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		return invoke(ctx, method, q, r, c, append(o, grpc.WaitForReady(true))...)
	}
	often := backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 1, MaxDelay: 20 * time.Millisecond}
	conn, err := grpc.NewClient("unix://"+socket, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUnaryInterceptor(limit),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: often, MinConnectTimeout: patience}))
	must(t, err)
	t.Cleanup(func() { must(t, conn.Close()) })
	return conn
}

// awaitDriver waits until a restarted driver responds. A call can still fail on the connection to the old process.
func awaitDriver(t *testing.T, call func() error) {
	t.Helper()
	testwait.Until(t, patience, "the driver responds", call)
}

// capability returns a ReadWriteMany capability.
func capability(flags ...string) *csi.VolumeCapability {
	return &csi.VolumeCapability{
		AccessType: &csi.VolumeCapability_Mount{Mount: &csi.VolumeCapability_MountVolume{MountFlags: flags}},
		AccessMode: &csi.VolumeCapability_AccessMode{Mode: csi.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER},
	}
}

// claim returns the request for a new volume.
func claim(size int64, source *csi.VolumeContentSource) *csi.CreateVolumeRequest {
	return &csi.CreateVolumeRequest{
		Name: rand.Text(), CapacityRange: &csi.CapacityRange{RequiredBytes: size}, VolumeCapabilities: []*csi.VolumeCapability{capability()}, VolumeContentSource: source,
	}
}

func (x *fixture) create(t *testing.T, q *csi.CreateVolumeRequest) string {
	t.Helper()
	r, err := x.CreateVolume(t.Context(), q)
	must(t, err)
	return r.Volume.VolumeId
}

// kubeNode is a Kubernetes node with a node service and a mount service. The test acts as its kubelet.
type kubeNode struct {
	csi.NodeClient
	x               *fixture
	name, id        string
	driver, mounter *container
}

func (x *fixture) addNode(t *testing.T, name string) *kubeNode {
	n := &kubeNode{x: x, name: name}
	root, state := n.path("kubelet"), n.path("state")
	must(t, cmp.Or(os.MkdirAll(root, 0o755), unix.Mount(root, root, "", unix.MS_BIND, ""), unix.Mount("", root, "", unix.MS_SHARED, "")))
	t.Cleanup(func() { must(t, mounter.Detach(root)) })
	n.mounter = &container{x: x, args: []string{"mounter", "--state-dir", state, "--foci", x.program("foci")}}
	n.mounter.start(t)
	t.Cleanup(func() { must(t, n.mounter.stop(unix.SIGTERM)) })
	n.driver = x.startDriver(t, "node", n.path("csi.sock"), "--node-name", name, "--state-dir", state, "--kubelet-dir", root)
	n.NodeClient = csi.NewNodeClient(connect(t, n.path("csi.sock")))
	info, err := n.NodeGetInfo(t.Context(), &csi.NodeGetInfoRequest{})
	must(t, err)
	n.id = info.NodeId
	n.awaitMounter(t)
	return n
}

func (n *kubeNode) path(names ...string) string { return n.x.path(slices.Insert(names, 0, n.name)...) }

func (n *kubeNode) awaitMounter(t *testing.T) {
	t.Helper()
	service := mounter.Client{Socket: n.path("state", mounterSocket)}
	testwait.Until(t, patience, "the mount service responds", func() error { return service.Unmount(t.Context(), "/nothing") })
}

// attachment is a volume that is attached to a node.
type attachment struct {
	n     *kubeNode
	stage *csi.NodeStageVolumeRequest
}

// attach attaches a volume without staging it.
func (n *kubeNode) attach(t *testing.T, id string, c *csi.VolumeCapability) *attachment {
	t.Helper()
	r, err := n.x.ControllerPublishVolume(t.Context(), &csi.ControllerPublishVolumeRequest{VolumeId: id, NodeId: n.id, VolumeCapability: c})
	must(t, err)
	staging := n.path("kubelet/plugins/kubernetes.io/csi", driver.DefaultName, "staged "+rand.Text(), "globalmount")
	must(t, os.MkdirAll(staging, 0o750))
	return &attachment{n, &csi.NodeStageVolumeRequest{VolumeId: id, StagingTargetPath: staging, VolumeCapability: c, PublishContext: r.PublishContext}}
}

// mount attaches and stages a volume until the end of the test, and returns the directory of a first pod.
func (n *kubeNode) mount(t *testing.T, id string, c *csi.VolumeCapability) (*attachment, string) {
	t.Helper()
	a := n.attach(t, id, c)
	must(t, errorOf(n.NodeStageVolume(t.Context(), a.stage)))
	t.Cleanup(func() { must(t, a.unstage()) })
	return a, a.addPod(t, false)
}

// addPod publishes the volume at a new directory until the end of the test.
func (a *attachment) addPod(t *testing.T, readOnly bool) string {
	t.Helper()
	target := a.n.path("kubelet/pods", rand.Text(), "volumes/kubernetes.io~csi/pv/mount")
	must(t, os.MkdirAll(filepath.Dir(target), 0o755)) // The tests' other users have no container that would hide the parents.
	must(t, a.publish(target, readOnly))
	t.Cleanup(func() { must(t, a.unpublish(target)) })
	return target
}

func (a *attachment) publish(target string, readOnly bool) error {
	return errorOf(a.n.NodePublishVolume(context.Background(), &csi.NodePublishVolumeRequest{
		VolumeId: a.stage.VolumeId, StagingTargetPath: a.stage.StagingTargetPath, VolumeCapability: a.stage.VolumeCapability,
		PublishContext: a.stage.PublishContext, TargetPath: target, Readonly: readOnly,
	}))
}

func (a *attachment) unpublish(target string) error {
	return errorOf(a.n.NodeUnpublishVolume(context.Background(), &csi.NodeUnpublishVolumeRequest{VolumeId: a.stage.VolumeId, TargetPath: target}))
}

func (a *attachment) unstage() error {
	return errorOf(a.n.NodeUnstageVolume(context.Background(), &csi.NodeUnstageVolumeRequest{VolumeId: a.stage.VolumeId, StagingTargetPath: a.stage.StagingTargetPath}))
}

func (a *attachment) stats(t *testing.T, dir string) (bytes, inodes *csi.VolumeUsage) {
	t.Helper()
	r, err := a.n.NodeGetVolumeStats(t.Context(), &csi.NodeGetVolumeStatsRequest{VolumeId: a.stage.VolumeId, VolumePath: dir})
	must(t, err)
	return r.Usage[0], r.Usage[1]
}

func randomBytes(n int) []byte {
	data := make([]byte, n)
	_, _ = rand.Read(data) // Read never fails.
	return data
}

func wantContent(t *testing.T, path string, want []byte) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s has %d bytes (%v) that differ from the %d written bytes", path, len(got), err, len(want))
	}
}
