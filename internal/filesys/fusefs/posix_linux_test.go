package fusefs_test

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/hanwen/go-fuse/v2/fuse"
	"github.com/hanwen/go-fuse/v2/posixtest"
	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestPosix(t *testing.T) {
	m := newCluster(t).mountWith(volume.Options{})
	for _, name := range slices.Sorted(maps.Keys(posixtest.All)) {
		t.Run(name, func(t *testing.T) {
			if name == "FcntlFlockLocksFile" {
				t.Skip("the test expects the locks of one process to conflict, which POSIX forbids and ext4 does not do")
			}
			must(t, os.Mkdir(m.path(name), 0o755))
			posixtest.All[name](t, m.path(name))
		})
	}
}

func TestNamesAndSpecialFiles(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	longest, binary := strings.Repeat("n", 255), "\xff\xfe\n"
	write(t, a.path(longest), "long")
	write(t, a.path(binary), "binary")
	wantErrno(t, "a name of 256 bytes", os.WriteFile(a.path(longest+"n"), nil, 0o644), unix.ENAMETOOLONG)
	nodes := map[string]uint32{"fifo": unix.S_IFIFO, "socket": unix.S_IFSOCK, "char": unix.S_IFCHR, "block": unix.S_IFBLK}
	device := unix.Mkdev(4000, 1_000_000)
	for name, kind := range nodes {
		must(t, unix.Mknod(a.path(name), kind|0o640, int(device)))
	}
	times := []unix.Timespec{{Sec: -86400, Nsec: 1}, {Sec: 2_000_000_000, Nsec: 999_999_999}}
	must(t, unix.UtimesNano(a.path(binary), times))

	wantContent(t, b.path(longest), "long")
	wantContent(t, b.path(binary), "binary")
	if st := stat(t, b.path(binary)); st.Atim != times[0] || st.Mtim != times[1] {
		t.Errorf("times: got %v and %v, want %v", st.Atim, st.Mtim, times)
	}
	for name, kind := range nodes {
		st := stat(t, b.path(name))
		if isDevice := kind == unix.S_IFCHR || kind == unix.S_IFBLK; st.Mode != kind|0o640 || isDevice != (uint64(st.Rdev) == device) {
			t.Errorf("%s: got mode %o and device %x", name, st.Mode, st.Rdev)
		}
	}
	var fs unix.Statfs_t
	must(t, unix.Statfs(b.dir, &fs))
	if fs.Namelen != 255 || fs.Bavail == 0 || fs.Blocks < fs.Bavail {
		t.Errorf("statfs: got %+v", fs)
	}
}

func TestSparseFile(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	const far = 8 << 40
	f := open(t, a.path("sparse"), os.O_CREATE|os.O_RDWR)
	_, err := f.WriteAt([]byte("x"), far/2)
	must(t, err)
	must(t, unix.Fallocate(int(f.Fd()), 0, far-1, 1))
	must(t, f.Close())

	fd := int(open(t, b.path("sparse"), os.O_RDONLY).Fd())
	if st := stat(t, b.path("sparse")); st.Size != far || st.Blocks > 8 {
		t.Errorf("got %d bytes in %d blocks", st.Size, st.Blocks)
	}
	if off, err := unix.Seek(fd, 1<<30, unix.SEEK_DATA); off != far/2 {
		t.Errorf("SEEK_DATA: got %d, %v", off, err)
	}
	if off, err := unix.Seek(fd, far/2, unix.SEEK_HOLE); off != far/2+1 {
		t.Errorf("SEEK_HOLE: got %d, %v", off, err)
	}
}

func TestLargeRequests(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	content := strings.Repeat("0123456789abcdef", 8<<20/16)
	if n := a.count(func() { write(t, a.path("f"), content) })["write"]; n > 9 {
		t.Errorf("writing 8 MiB took %d requests", n)
	}
	wantContent(t, b.path("f"), content)
}

// A mapping's pages are written in place, also through a descriptor that appends.
func TestSharedMapping(t *testing.T) {
	a, b := twoMounts(t)
	write(t, a.path("f"), "------ tail")
	wantContent(t, b.path("f"), "------ tail")
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), mapEnv+"="+a.path("f"))
	run(t, cmd)
	wantContent(t, b.path("f"), "MAPPED tail")
}

func TestUnknownXattrNamespacesAreRefused(t *testing.T) {
	t.Parallel()
	m := newCluster(t).mount()
	for _, name := range []string{"other.name", "system.nfs4_acl"} {
		wantErrno(t, name, unix.Setxattr(m.dir, name, []byte("x"), 0), unix.EOPNOTSUPP)
	}
}

func TestChangesRemoveCapabilities(t *testing.T) {
	t.Parallel()
	m := newCluster(t).mount()
	const name = "security.capability"
	netRaw := append([]byte{1, 0, 0, 2, 0, 0x20}, make([]byte, 14)...)
	path := m.path("program")
	for what, change := range map[string]func(){
		"direct write": func() { writeString(t, open(t, path, os.O_WRONLY), "x") },
		"cached write": func() { writeString(t, open(t, path, os.O_RDWR), "x") },
		"truncate":     func() { must(t, os.Truncate(path, 1)) },
		"fallocate":    func() { must(t, unix.Fallocate(int(open(t, path, os.O_RDWR).Fd()), 0, 0, 100)) },
		"chown":        func() { must(t, os.Chown(path, 5, 5)) },
	} {
		write(t, path, "code")
		must(t, unix.Setxattr(path, name, netRaw, 0))
		change()
		_, err := unix.Getxattr(path, name, nil)
		wantErrno(t, "capabilities after "+what, err, unix.ENODATA)
	}
}

func TestOtherUsersCannotClearSetuid(t *testing.T) {
	t.Parallel()
	m := newCluster(t).mount()
	write(t, m.path("f"), "code")
	must(t, unix.Chmod(m.path("f"), 0o4755))
	asUser(1000, func() { _ = unix.Chown(m.path("f"), -1, -1) })
	if mode := stat(t, m.path("f")).Mode & 0o7777; mode != 0o4755 {
		t.Errorf("got mode %o", mode)
	}
}

func TestWritesCauseNoOtherRequests(t *testing.T) {
	t.Parallel()
	m := newCluster(t).mount()
	for _, flags := range []int{os.O_WRONLY, os.O_RDWR, os.O_WRONLY | os.O_APPEND} {
		f := open(t, m.path(fmt.Sprint(flags)), os.O_CREATE|flags)
		writeString(t, f, "first")
		got := m.count(func() {
			for range 10 {
				writeString(t, f, "more")
			}
		})
		if want := map[string]int{"write": 10}; !maps.Equal(got, want) {
			t.Errorf("flags %#x: got requests %v, want %v", flags, got, want)
		}
	}
}

// A listing returns every lasting entry exactly once, although the directory changes between its parts.
func TestListingWhileDirectoryChanges(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	a, b := twoQuickMounts(t)
	must(t, os.MkdirAll(a.path("parent/d"), 0o755))
	want := map[string]uint64{".": stat(t, a.path("parent/d")).Ino, "..": stat(t, a.path("parent")).Ino}
	for i := range 600 {
		name := fmt.Sprint("lasting", i)
		write(t, a.path("parent/d/"+name), "")
		want[name] = stat(t, a.path("parent/d/"+name)).Ino
	}
	fd, buf := int(open(t, b.path("parent/d"), os.O_RDONLY).Fd()), make([]byte, 2048)
	got := map[string]uint64{}
	for part := 0; ; part++ {
		n, err := unix.Getdents(fd, buf)
		must(t, err)
		if n == 0 {
			break
		}
		for rest := buf[:n]; len(rest) > 0; {
			var e fuse.DirEntry
			if rest = rest[e.Parse(rest):]; !strings.HasPrefix(e.Name, "new") {
				got[e.Name] += e.Ino
			}
		}
		for i := range 30 {
			write(t, b.path(fmt.Sprintf("parent/d/new%d-%d", part, i)), "")
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %d entries, want %d, or their inode numbers differ", len(got), len(want))
	}
}

func TestReadOnly(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	a := c.mount()
	write(t, a.path("f"), "content")
	must(t, open(t, a.dir, os.O_RDONLY).Sync())
	b := c.mountWith(volume.Options{ReadOnly: true})
	wantContent(t, b.path("f"), "content")
	wantErrno(t, "create", os.WriteFile(b.path("new"), nil, 0o644), unix.EROFS)
	must(t, flock(open(t, b.path("f"), os.O_RDONLY), unix.LOCK_EX))
	wantErrno(t, "second local lock", flock(open(t, b.path("f"), os.O_RDONLY), unix.LOCK_EX|unix.LOCK_NB), unix.EAGAIN)

	table, err := os.ReadFile("/proc/self/mounts")
	must(t, err)
	if line := bucket + " " + b.dir + " fuse.foci ro,nosuid,nodev,noatime"; !bytes.Contains(table, []byte(line)) {
		t.Errorf("no line of the mount table starts with %q:\n%s", line, table)
	}
}
