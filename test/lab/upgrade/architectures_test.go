package upgrade

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/foci-store/foci/test/process"
)

// TestArchitectures checks that amd64 and arm64 open each other's data. The two builds compute checksums, ciphers
// and parity with different assembly code, and a build that only reads its own data would not notice a difference.
func TestArchitectures(t *testing.T) {
	emulator := os.Getenv("FOCI_QEMU")
	if emulator == "" {
		t.Skip("it runs an arm64 build under emulation; set FOCI_QEMU=qemu-aarch64-static to run it")
	}
	if runtime.GOOS != "linux" || runtime.GOARCH != "amd64" {
		t.Fatalf("the test needs linux/amd64 as its host, not %s/%s", runtime.GOOS, runtime.GOARCH)
	}
	amd64 := buildCurrent(t)
	arm64 := buildEmulated(t, emulator)
	t.Run("amd64 to arm64", func(t *testing.T) { opensForeignData(t, amd64, arm64) })
	t.Run("arm64 to amd64", func(t *testing.T) { opensForeignData(t, arm64, amd64) })
}

// buildEmulated is like buildCurrent for arm64. It replaces the binary and the test program with scripts that
// start the emulator, so that the kernel needs no binfmt handler.
func buildEmulated(t *testing.T, emulator string) (binary string) {
	emulator, err := exec.LookPath(emulator)
	must(t, err)
	t.Setenv("GOARCH", "arm64")
	t.Setenv(process.BinaryVariable, "") // The shared binary is built for the host.
	binary = buildCurrent(t)
	for _, path := range []string{binary, binary + programSuffix} {
		must(t, os.Rename(path, path+".arm64"))
		must(t, os.WriteFile(path, fmt.Appendf(nil, "#!/bin/sh\nexec %q \"$0.arm64\" \"$@\"\n", emulator), 0o700))
	}
	return binary
}

// opensForeignData stores data with the writer's nodes and commands. The reader's nodes and commands then open the
// directories and restore the backup. Each emulated command takes about a second, so the test stores few objects.
func opensForeignData(t *testing.T, writer, reader string) {
	t.Parallel()
	objects := []struct {
		name    string
		content []byte
		flags   []string
	}{
		{"plain/small", random(1000), nil},
		{"plain/large", random(large), nil},
		{"plain/encrypted", random(200_000), []string{"--encrypt"}},
		{"coded/object", random(1<<20 + 1), nil},
	}
	coded, backup := objects[len(objects)-1], filepath.Join(t.TempDir(), "backup")
	c := startNodes(t, writer, 3)
	c.run(writer, nil, "bucket", "create", "coded", "--erasure", "2+1", "--yes")
	for _, o := range objects {
		c.run(writer, o.content, append([]string{"put", o.name}, o.flags...)...)
	}
	c.run(writer, nil, "fs", "create", "home", "--encrypt")
	tree := c.files(writer, "home", "folder")
	c.run(writer, nil, "fs", "check", "home", "--recover-silent") // The test program exits like a crashed mount, which would delay the backup.
	c.awaitShards()
	c.run(writer, nil, "backups", "create", "--plain", backup)
	compare := func(c *cluster) {
		t.Helper()
		for _, o := range objects {
			must(t, same(c.run(reader, nil, "get", o.name), o.content))
		}
		if got := c.files(reader, "home"); got != tree {
			t.Errorf("the file system has\n%swant\n%s", got, tree)
		}
	}

	c.Kill()
	c.start(reader)
	compare(c)
	c.run(reader, nil, "scrub", "--wait")

	// Stop two nodes in turn. At least one of them holds a data shard, so at least one read needs the parity. The first
	// node restarts with the writer's build, so the second read uses a cluster of both builds.
	for _, n := range c.Nodes[:2] {
		c.awaitShards()
		must(t, n.Stop(patience))
		must(t, same(c.run(reader, nil, "get", coded.name), coded.content))
		must(t, n.Start(writer, patience))
	}
	c.Kill()

	restored := newCluster(t, reader, everything, c.keys, len(c.Nodes))
	restored.start(reader)
	restored.run(reader, nil, "restore", backup)
	restored.run(reader, nil, "confirm-restore", "--yes")
	compare(restored)
}
