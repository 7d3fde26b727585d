package fs

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// openSegmentSlack is the space that the open segment of an idle node may use without holding any
// content. The node seals the segment only if it has 1 MiB of garbage, and pads it with up to 1 MiB of zeros.
const openSegmentSlack = 2 << 20

// TestSpaceReturns deletes all files and waits until the nodes' disks are nearly empty again. The
// mount must empty the trash by itself; foci gc only spares the wait for the nodes' compaction.
func TestSpaceReturns(t *testing.T) {
	t.Parallel()
	c := newCluster(t, quickReclaim).start("--trash-grace", "1s")
	m := c.mount()
	empty := c.diskUse()
	files, large := sized(60, 300), sized(10<<20, 24<<20)
	for i := range files {
		must(t, os.MkdirAll(m.path(fmt.Sprint(i%10), "sub"), 0o755))
		must(t, os.WriteFile(m.path(fmt.Sprint(i%10), "sub", fmt.Sprint(i)), content(i, 30_000*i/files), 0o644))
	}
	for i := range 2 { // the second pass replaces the blocks of the first
		must(t, writeWith(m.path("large"), os.O_CREATE, incompressible(i, large)))
		must(t, syncPath(m.path("large")))
	}
	m.remount()
	filled := c.diskUse()
	if filled < empty+2*int64(large) {
		t.Fatalf("the nodes use only %d bytes", filled)
	}
	removeEntries(t, m.Dir)
	const bookkeeping = 256 << 10 // tombstones and index files of one node
	limit := empty + int64(len(c.Nodes))*(openSegmentSlack+bookkeeping)
	took := testwait.Until(t, patience, "the space returns", func() error {
		// The slack could hide small files, so count the stored bytes too. The superblock, the root
		// directory and the mount's session remain.
		var stored struct{ Bytes int64 }
		must(t, json.Unmarshal([]byte(c.foci("fs", "stat", "--json", "home")), &stored))
		if c.foci("gc"); stored.Bytes == 0 || stored.Bytes > 1<<10 || c.diskUse() > limit {
			return fmt.Errorf("the nodes use %d bytes, and used %d before the files were written:\n%s", c.diskUse(), empty, c.foci("fs", "stat", "home"))
		}
		return nil
	})
	t.Logf("the nodes used %d KiB when empty, %d KiB when filled, and %d KiB %v after the deletion",
		empty>>10, filled>>10, c.diskUse()>>10, took.Round(time.Second))
	m.finish()
}

// diskUse returns the space that the files of all nodes occupy.
func (c *cluster) diskUse() (bytes int64) {
	c.t.Helper()
	for _, n := range c.Nodes {
		must(c.t, filepath.WalkDir(n.Dir, func(path string, _ fs.DirEntry, _ error) error {
			var st syscall.Stat_t
			if syscall.Lstat(path, &st) == nil { // compaction deletes files during the walk
				bytes += st.Blocks * 512
			}
			return nil
		}))
	}
	return bytes
}

// awaitShards waits until a coded file system has replaced its full copies by shards, and has reclaimed their space.
// Until then, the disks gain free space by themselves.
func (c *cluster) awaitShards() {
	c.t.Helper()
	if !process.Coded() {
		return
	}
	testwait.True(c.t, patience, "the blocks are stored as shards", func() bool {
		var stat struct{ Redundancy bucketlayout.Redundancy }
		must(c.t, json.Unmarshal([]byte(c.foci("bucket", "stat", "home", "--json")), &stat))
		return stat.Redundancy.WaitingBytes == 0
	})
	c.foci("gc", "--wait")
}

// startWithDisks starts a cluster in which each node has its own disk of the given size.
func startWithDisks(t *testing.T, size string, flags ...string) *cluster {
	c := newCluster(t, quickReclaim)
	for _, n := range c.Nodes {
		must(t, os.Rename(n.Dir, n.Dir+".setup"))
		must(t, os.Mkdir(n.Dir, 0o700))
		must(t, syscall.Mount("tmpfs", n.Dir, "tmpfs", 0, "size="+size))
		t.Cleanup(func() { _ = syscall.Unmount(n.Dir, syscall.MNT_DETACH) })
		must(t, os.CopyFS(n.Dir, os.DirFS(n.Dir+".setup")))
	}
	return c.start(flags...)
}

// TestFullDisks fills small disks through the mount.
func TestFullDisks(t *testing.T) {
	t.Parallel()
	fillAndRecover(t, startWithDisks(t, "160m"), syscall.ENOSPC, 160<<20)
}

// TestFreeSpaceIsUsable writes most of the free space at once. With FOCI_CODED=1, the blocks fit only as shards.
func TestFreeSpaceIsUsable(t *testing.T) {
	t.Parallel()
	m := startWithDisks(t, "160m").mount()
	var disk syscall.Statfs_t
	must(t, syscall.Statfs(m.Dir, &disk))
	const size = 8 << 20
	files := int(disk.Bavail) * int(disk.Bsize) * 2 / 3 / size
	if files < 5 {
		t.Fatalf("the empty file system has room for only %d files", files)
	}
	for i := range files {
		must(t, os.WriteFile(m.path(fmt.Sprint(i)), incompressible(i, size), 0o644))
	}
	m.remount()
	m.expect(fmt.Sprint(files-1), incompressible(files-1, size))
	m.finish()
}

// TestDisksFillAfterClose shrinks the disks while a closed file is still in the mount's memory. Deleting another
// file must make room for the closed file.
func TestDisksFillAfterClose(t *testing.T) {
	t.Parallel()
	// The write needs valid leases while the nodes are stopped. With the default TTL, a busy machine would block it forever.
	c := startWithDisks(t, "100g", "--lease-ttl", "2m")
	m := c.mount("--write-back")
	size := 48 << 20
	if process.Coded() { // Each disk holds a third of the shards, which are half of the content.
		size *= 2
	}
	must(t, writeSynced(m.path("old"), incompressible(0, size)))
	c.awaitShards()
	f, err := os.Create(m.path("new"))
	must(t, err)
	for _, n := range c.Nodes {
		must(t, syscall.Kill(n.PID(), syscall.SIGSTOP))
	}
	_, err = f.Write(incompressible(1, 8<<20))
	must(t, errors.Join(err, f.Close()))
	for _, n := range c.Nodes {
		var disk syscall.Statfs_t
		must(t, syscall.Statfs(n.Dir, &disk))
		const free = 40 << 20 // This much of the reserve is enough for metadata, but not for blocks.
		must(t, syscall.Mount("", n.Dir, "", syscall.MS_REMOUNT, fmt.Sprint("size=", (disk.Blocks-disk.Bfree)*uint64(disk.Bsize)+free)))
		must(t, syscall.Kill(n.PID(), syscall.SIGCONT))
	}
	if err := syncPath(m.Dir); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("fsync on full disks returned %v, want ENOSPC", err)
	}
	if _, err := output(c.command("umount", m.Dir)); err == nil || !strings.Contains(err.Error(), "stays mounted") {
		t.Fatalf("foci umount returned %v, want a refusal", err)
	}
	must(t, os.Remove(m.path("old")))
	testwait.Until(t, patience, "the closed file is stored", func() error { return syncPath(m.Dir) })
	m.remount()
	m.expect("new", incompressible(1, 8<<20))
	m.finish()
}

// TestMovedTreeSurvivesAKill kills the mount as soon as mv has deleted its source. The tree has no regular file whose
// close could store the rest.
func TestMovedTreeSurvivesAKill(t *testing.T) {
	t.Parallel()
	c, local := startSmallCluster(t), t.TempDir()
	m := c.mount()
	must(t, os.WriteFile(local+"/file", content(0, 1<<20), 0o644))
	must(t, os.MkdirAll(local+"/tree/empty", 0o751))
	must(t, os.Symlink("target", local+"/tree/link"))
	describe := func(dir string) string {
		lines := strings.Split(run(t, dir, "find", "tree", "-printf", "%p %M %T@ %l.\n"), "\n")
		return fmt.Sprint(slices.Sorted(slices.Values(lines)))
	}
	want := describe(local)
	run(t, local, "mv", "file", "tree", m.Dir)
	m.Kill()
	reader := c.mount("--read-only")
	reader.expect("file", content(0, 1<<20))
	if got := describe(reader.Dir); got != want {
		t.Errorf("the moved tree is %s, want %s", got, want)
	}
}

func TestQuota(t *testing.T) {
	t.Parallel()
	fillAndRecover(t, newSmallCluster(t, quickReclaim).start("--quota", "48MiB"), syscall.EDQUOT, 48<<20)
}

// fillAndRecover writes files until the file system reports that it is full. A new mount must then
// find every fsynced file and be able to delete files, and writing must work again afterwards.
// The file system has the default grace period, so the space must return without waiting for it.
func fillAndRecover(t *testing.T, c *cluster, full syscall.Errno, capacity int) {
	m := c.mount()
	var sizes []int
	stored := 0
	for _, size := range []int{6 << 20, 256 << 10} {
		for {
			err := writeSynced(m.path(fmt.Sprint(len(sizes))), incompressible(len(sizes), size))
			if errors.Is(err, full) {
				break
			}
			must(t, err)
			if sizes, stored = append(sizes, size), stored+size; stored > 2*capacity {
				t.Fatalf("stored %d bytes, although the capacity is %d", stored, capacity)
			}
		}
	}
	if t.Logf("%q after %d of %d MiB", full, stored>>20, capacity>>20); stored < capacity/2 {
		t.Fatal("less than half of the capacity was usable")
	}
	must(t, syncPath(m.Dir))

	m.remount()
	for i, size := range sizes {
		m.expect(fmt.Sprint(i), incompressible(i, size))
	}
	c.check()
	must(t, os.Rename(m.path("0"), m.path("1")))
	removeEntries(t, m.Dir)
	must(t, syncPath(m.Dir))
	took := testwait.Until(t, patience, "writing works again", func() error {
		err := writeSynced(m.path("again"), incompressible(0, capacity/4))
		if !errors.Is(err, full) {
			must(t, err)
		}
		if err != nil {
			time.Sleep(time.Second) // each attempt writes garbage that competes with the compaction
		}
		return err
	})
	t.Logf("writing worked again %v after the deletion", took.Round(time.Second))
	m.remount()
	m.expect("again", incompressible(0, capacity/4))
	m.finish()
}
