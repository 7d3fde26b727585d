package mount

import (
	"bytes"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// content is too large to be stored in an inode.
var content = strings.Repeat("0123456789", 100_000)

func TestEveryWayToStopStoresTheChanges(t *testing.T) {
	// Under nohup, the mounts would inherit an ignored SIGHUP. A caught signal has its default action in a child.
	if signal.Ignored(syscall.SIGHUP) {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	m := start(t)
	for name, stop := range map[string]func(*daemon){
		"SIGTERM":       func(d *daemon) { d.signal(syscall.SIGTERM) },
		"SIGINT":        func(d *daemon) { d.signal(syscall.SIGINT) },
		"SIGHUP":        func(d *daemon) { d.signal(syscall.SIGHUP) },
		"two signals":   func(d *daemon) { d.signal(syscall.SIGTERM); _ = d.proc.Signal(syscall.SIGINT) },
		"umount(2)":     func(*daemon) { m.check(unix.Unmount(m.dir, 0)) },
		"umount --lazy": func(*daemon) { m.foci("umount", "--lazy", "mnt") },
	} {
		d := m.mount("home", "--write-back")
		m.write(name, content)
		stop(d)
		d.wantExit(0)
		m.wantStored(name, content)
	}
}

func TestForegroundMount(t *testing.T) {
	m := start(t)
	cmd, stderr := m.command(binary, "mount", "home", "mnt", "--write-back"), new(bytes.Buffer)
	cmd.Stderr = stderr
	mounted, err := process.Mount(cmd, m.dir, patience)
	m.check(err)
	m.write("file", content)
	if err := mounted.Stop(patience); err != nil || !strings.Contains(stderr.String(), "mounted the file system home at "+m.dir) {
		t.Errorf("%v\n%s", err, stderr)
	}
	m.wantStored("file", content)
}

func TestUmountWaitsForTheSessionToEnd(t *testing.T) {
	m := start(t)
	d := m.mount("home", "--write-back")
	m.write("file", content)
	if out := m.foci("fs", "stat", "home", "--json"); !bytes.Contains(out, []byte(m.dir)) {
		t.Errorf("the mount is not listed: %s", out)
	}
	m.foci("umount", "mnt/")
	if !strings.Contains(d.log(), "the mount has ended") {
		t.Errorf("foci umount returned early; log:\n%s", d.log())
	}
	m.wantStored("file", content)
	d.wantExit(0)
}

func TestStoppingABusyMount(t *testing.T) {
	m := start(t)
	for name, stop := range map[string]func(*daemon){
		"SIGTERM":                      func(d *daemon) { d.signal(syscall.SIGTERM) },
		"--force":                      func(*daemon) { m.foci("umount", "--force", "mnt") },
		"SIGTERM after a lazy unmount": func(d *daemon) { m.check(unix.Unmount(m.dir, unix.MNT_DETACH)); d.signal(syscall.SIGTERM) },
	} {
		d := m.mount("home")
		f, err := os.Create(m.dir + "/" + name)
		m.check(err)
		_, err = f.WriteString(content)
		m.check(err)
		m.expect(1, "programs still use the mount", binary, "umount", "mnt")
		mapped, err := unix.Mmap(int(f.Fd()), 0, len(content), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		m.check(err)
		m.check(f.Close()) // Only the mapping keeps the mount busy, and nothing flushes the change below.
		copy(mapped, "mapped")
		stop(d)
		d.wantExit(0)
		m.check(unix.Munmap(mapped))
		m.wantStored(name, "mapped"+content[6:])
	}
}

func TestBindMountKeepsTheProcessRunning(t *testing.T) {
	m := start(t)
	d, other := m.mount("home", "--write-back"), t.TempDir()
	m.check(unix.Mount(m.dir, other, "", unix.MS_BIND, ""))
	defer unix.Unmount(other, unix.MNT_DETACH)
	m.expect(0, "has another mount point", binary, "umount", "mnt")
	m.check(os.WriteFile(other+"/file", []byte(content), 0o644))
	d.signal(syscall.SIGTERM)
	d.wantExit(0)
	m.wantStored("file", content)
}

// writeWithoutQuorum leaves content in a file that the mount cannot store. The mount needs --write-back.
func (m *machine) writeWithoutQuorum(name string) {
	m.t.Helper()
	f, err := os.Create(m.dir + "/" + name)
	m.check(err)
	m.node.Kill()
	_, err = f.WriteString(content)
	m.check(err)
	m.check(f.Close())
}

func TestStopWaitsForAQuorum(t *testing.T) {
	m := start(t)
	d := m.mount("home", "--write-back")
	m.writeWithoutQuorum("file")
	d.signal(syscall.SIGTERM)
	d.awaitLog("a second signal gives up")
	m.check(m.node.Start(binary, patience))
	d.wantExit(0)
	m.wantStored("file", content)
}

func TestSecondSignalGivesUpWithoutAQuorum(t *testing.T) {
	m := start(t)
	d := m.mount("home", "--write-back")
	m.writeWithoutQuorum("file")
	umount, stderr := m.command(binary, "umount", "--force", "mnt"), new(bytes.Buffer)
	umount.Stderr = stderr
	m.check(umount.Start())
	d.awaitLog("unmounting after a signal")
	d.signal(syscall.SIGTERM)
	d.wantExit(128 + int(syscall.SIGTERM))
	err := testwait.Return(t, patience, "foci umount to end", umount.Wait)
	for _, text := range []string{d.log(), stderr.String()} {
		if err == nil || !strings.Contains(text, "gave up waiting for the cluster") || !strings.Contains(text, "may be lost") {
			t.Errorf("foci umount: %v; want a report of the loss in:\n%s", err, text)
		}
	}
}

func TestStaleMountPoint(t *testing.T) {
	m := start(t)
	for _, name := range []string{"photos", "home"} {
		d := m.mount(name)
		m.expect(1, name+" is already mounted here", binary, "mount", "home", "mnt")
		d.signal(syscall.SIGKILL)
		<-d.exited
		m.expect(1, "stale, because the process of an earlier mount has died (run foci umount "+m.dir, binary, "mount", name, "mnt")
		m.expect(0, "removed a stale mount", binary, "umount", "mnt")
		if m.options() != "" {
			t.Fatal("the stale mount is still there")
		}
	}
}

// go-fuse opens a file in the new mount. A process that is killed during that request needs its guard to exit.
func TestGuardRunsBeforeTheFirstRequest(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root, because the guard may have to mount fusectl")
	}
	m := start(t)
	mounted, err := process.Mount(m.command(binary, "mount", "home", "mnt"), m.dir, patience)
	m.check(err)
	m.check(mounted.Signal(syscall.SIGSTOP))
	statuses, _ := filepath.Glob("/proc/[0-9]*/status")
	guarded := slices.ContainsFunc(statuses, func(path string) bool {
		status, _ := os.ReadFile(path) // The process may have ended.
		return bytes.Contains(status, fmt.Appendf(nil, "PPid:\t%d\n", mounted.PID()))
	})
	m.check(mounted.Signal(syscall.SIGCONT))
	if !guarded {
		t.Fatalf("the mount serves requests without a guard; stopping it: %v", mounted.Stop(patience))
	}
	mounted.Kill()
}
