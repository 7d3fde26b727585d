package upgrade

import (
	"bytes"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/foci-store/foci/internal/testing/testwait"
)

// fencesMounts upgrades a file system that has two mounts of an old release: a read-only mount and a paused mount.
func fencesMounts(t *testing.T, old release, current string) {
	c := startRelease(t, release{has: old.has, binary: current})
	c.run(old.binary, nil, "fs", "create", "home", "--lease-ttl", "4s")
	writer, reader, fresh := c.startMount(old.binary, "home"), c.startMount(old.binary, "home", "--read-only"), c.mount(current, "home")
	// A child process writes, because the children of parallel tests could otherwise inherit a file of the paused mount.
	write := func(dir, content string) outcome {
		return c.try("dd", []byte(content), "of="+filepath.Join(dir, "file"), "conv=fsync")
	}
	read := func(dir string) outcome { return c.try("cat", nil, filepath.Join(dir, "file")) }
	if o := write(writer.Dir, "old"); o.status != 0 || string(read(reader.Dir).stdout) != "old" {
		t.Fatalf("the mounts do not work before the upgrade: %s", o.stderr)
	}
	c.refuses(current, writer.Dir, "fs", "upgrade", "home")

	must(t, writer.Signal(syscall.SIGSTOP))
	testwait.True(t, patience, "the upgrade sees no heartbeat", func() bool { // A heartbeat may still be on its way.
		return !bytes.Contains(c.try(current, nil, "fs", "upgrade", "home").stderr, []byte(writer.Dir))
	})
	if got := string(read(fresh).stdout); got != "old" || write(fresh, "new").status != 0 {
		t.Errorf("the running mount reads %q, or cannot write", got)
	}
	must(t, writer.Signal(syscall.SIGCONT))
	var calls sync.WaitGroup // Each call fails after one TTL.
	calls.Go(func() {
		if write(writer.Dir, "lost").status == 0 {
			t.Error("the old mount has written after the upgrade")
		}
	})
	if o := read(reader.Dir); o.status == 0 {
		t.Errorf("the old read-only mount reads %q after the upgrade", o.stdout)
	}
	calls.Wait()
	c.refuses(old.binary, hasFormat2, "mount", "home", t.TempDir())
	c.run(current, nil, "fs", "check", "home")
	if got := string(read(fresh).stdout); got != "new" {
		t.Errorf("the file has %q", got)
	}
}
