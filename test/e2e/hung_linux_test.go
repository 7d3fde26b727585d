package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// loopDisk is an ext4 file system that the test has created and mounted.
type loopDisk struct {
	t   *testing.T
	dir string
}

func mountLoopDisk(t *testing.T) *loopDisk {
	if os.Geteuid() != 0 {
		t.Skip("needs root, to mount and freeze a loop device")
	}
	for _, program := range []string{"mkfs.ext4", "mount", "umount", "mountpoint", "fsfreeze"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("needs %s, from e2fsprogs, mount or util-linux", program)
		}
	}
	tmp := t.TempDir()
	d, image := &loopDisk{t, filepath.Join(tmp, "mnt")}, filepath.Join(tmp, "image")
	must(t, os.Mkdir(d.dir, 0o700))
	d.run("mkfs.ext4", "-q", image, "512M")
	if out, err := exec.Command("mount", "-o", "loop", image, d.dir).CombinedOutput(); err != nil {
		t.Skipf("cannot mount a loop device: %v: %s", err, out)
	}
	// The janitor acts when its input is closed, so it also cleans up after a test binary that
	// times out or is killed.
	janitor := exec.Command("sh", "-c", `read _; mountpoint -q "$0" && { fsfreeze -u "$0" 2>/dev/null; umount -l "$0"; }`, d.dir)
	janitor.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, err := janitor.StdinPipe()
	must(t, err)
	must(t, janitor.Start())
	t.Cleanup(func() {
		_ = input.Close()
		if err := janitor.Wait(); err != nil {
			t.Errorf("unmount %s: %v", d.dir, err)
		}
	})
	return d
}

func (d *loopDisk) run(program string, args ...string) {
	d.t.Helper()
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		d.t.Fatalf("%s: %v: %s", program, err, out)
	}
}

// freeze freezes the file system until thaw or the end of the test. The thaw precedes the cleanup
// of earlier processes, which cannot be killed while they wait for the disk.
func (d *loopDisk) freeze() {
	d.run("mountpoint", "-q", d.dir) // fsfreeze would otherwise act on the enclosing file system
	d.t.Cleanup(func() { _ = exec.Command("fsfreeze", "-u", d.dir).Run() })
	d.run("fsfreeze", "-f", d.dir)
}

func (d *loopDisk) thaw() { d.run("fsfreeze", "-u", d.dir) }

// watchedCluster is three server processes. The second one serves metrics.
type watchedCluster struct {
	*process.Cluster
	t       *testing.T
	metrics string
}

// startWatchedCluster starts the cluster, with extra lines in the second node's foci.toml.
func startWatchedCluster(t *testing.T, extra string) *watchedCluster {
	nodes, err := process.NewCluster(binary, t.TempDir(), testports.Reserve(t, 3), 3, "")
	must(t, err)
	c := &watchedCluster{nodes, t, testports.Addr(t)}
	t.Cleanup(func() {
		if c.Kill(); t.Failed() {
			t.Log(c.Said())
		}
	})
	config := filepath.Join(c.Nodes[1].Dir, "foci.toml")
	text, err := os.ReadFile(config)
	must(t, err)
	must(t, os.WriteFile(config, fmt.Appendf(text, "metrics = %q\n%s", c.metrics, extra), 0o600))
	for _, n := range c.Nodes {
		must(t, n.Start(binary, patience))
	}
	c.await(patience, "the first put", "", "put", "--ack", "all", "disk/before")
	return c
}

// foci runs a command and returns all of its output.
func (c *watchedCluster) foci(args ...string) (string, error) {
	cmd := exec.Command(binary, args...)
	cmd.Env = append(os.Environ(), commandGOGC, "FOCI_REMOTE="+strings.Join(c.Remotes(), ","))
	cmd.Stdin = strings.NewReader("content")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// await repeats a command until it succeeds and prints want.
func (c *watchedCluster) await(within time.Duration, what, want string, args ...string) time.Duration {
	c.t.Helper()
	return testwait.Until(c.t, within, what, func() error {
		out, err := c.foci(args...)
		if err != nil || !strings.Contains(out, want) {
			return fmt.Errorf("%v: %s", err, out)
		}
		return nil
	})
}

// page returns the status code and body of a page of the second node's metrics server.
func (c *watchedCluster) page(path string) string {
	c.t.Helper()
	r, err := (&http.Client{Timeout: patience}).Get("http://" + c.metrics + path)
	must(c.t, err)
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	must(c.t, err)
	return fmt.Sprintf("%d %s", r.StatusCode, body)
}

// TestFrozenDisk freezes the file system under an idle node with the default settings.
//
// # Handle a hung disk
func TestFrozenDisk(t *testing.T) {
	t.Parallel()
	disk := mountLoopDisk(t)
	c := startWatchedCluster(t, fmt.Sprintf("[[backend]]\ndir = %q\n", filepath.Join(disk.dir, "data")))
	disk.freeze()
	t.Log("reported after", c.await(patience, "foci node ls reports the disk", "disk hung", "node", "ls"))

	if out, err := c.foci("doctor"); err == nil || !strings.Contains(out, "disk: n2 ") || !strings.Contains(out, "fsfreeze -u") {
		t.Errorf("foci doctor: %v: %s", err, out)
	}
	if got := c.page("/readyz"); got != "503 a disk is hung\n" {
		t.Errorf("/readyz: %q", got)
	}
	if got := c.page("/metrics"); !regexp.MustCompile(`(?m)^foci_backend_disk_hung\{.*\} 1$`).MatchString(got) {
		t.Error("foci_backend_disk_hung is not 1")
	}
	c.await(patience, "the event", "the disk is hung", "events")
	for _, args := range [][]string{{"put", "disk/missed"}, {"get", "disk/missed"}, {"ls", "disk"}} {
		if out, err := c.foci(args...); err != nil {
			t.Errorf("foci %v: %v: %s", args, err, out)
		}
	}
	if out, err := c.foci("get", "--read", "all", "disk/before"); err == nil || !strings.Contains(out, "the disk is hung") {
		t.Errorf("a get that needs the disk must be refused, not wait: %v: %s", err, out)
	}

	disk.thaw()
	caughtUp := regexp.MustCompile(`(?m)^foci_backend_objects\{.*\} 2$`)
	testwait.True(t, patience, "the backend rejoins and catches up", func() bool {
		return c.page("/readyz") == "200 ready\n" && caughtUp.MatchString(c.page("/metrics"))
	})
	c.await(patience, "a put to all groups", "", "put", "--ack", "all", "disk/after")
}

// TestPausedNodeIsNotHung stops a node for longer than a disk may be silent.
func TestPausedNodeIsNotHung(t *testing.T) {
	c := startWatchedCluster(t, "[disk]\nhung_after = \"3s\"\n")
	must(t, syscall.Kill(c.Nodes[1].PID(), syscall.SIGSTOP))
	if out, err := c.foci("put", "--ack", "all", "--timeout", "4s", "disk/paused"); err == nil {
		t.Fatalf("a stopped node acknowledged a put: %s", out)
	}
	must(t, syscall.Kill(c.Nodes[1].PID(), syscall.SIGCONT))
	c.await(patience, "a put to all groups", "", "put", "--ack", "all", "disk/after")
	if out, _ := c.foci("events"); strings.Contains(out, "hung") {
		t.Errorf("the pause raised an alarm: %s", out)
	}
}
