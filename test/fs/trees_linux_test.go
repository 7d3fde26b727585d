package fs

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestGitAndGo clones this repository, builds foci with its temporary files on the mount, and runs
// the result from the mount. The full test also keeps Go's build cache there. With FOCI_FS=ci, a
// small generated repository is cloned instead.
func TestGitAndGo(t *testing.T) {
	parallelUnlessFull(t)
	need(t, "git")
	top, err := output(exec.Command("git", "rev-parse", "--show-toplevel"))
	if err != nil {
		t.Skip("needs a git checkout: ", err)
	}
	if !isFull() {
		top = smallRepository(t, top)
	}
	m := startSmallCluster(t).mount()
	clone := m.path("clone")
	run(t, m.Dir, "git", "clone", "--quiet", "--no-local", "--single-branch", "--depth", sized("2", "1000"), top, clone)
	must(t, os.Mkdir(m.path("tmp"), 0o755))
	build := exec.Command("go", "build", "-trimpath", "-o", m.path("foci"), "./cmd/foci")
	build.Dir, build.Env = clone, append(os.Environ(), "GOTMPDIR="+m.path("tmp"))
	build.Env = append(build.Env, sized(nil, []string{"GOCACHE=" + m.path("cache")})...)
	_, err = output(build)
	must(t, err)

	m.remount()
	run(t, m.Dir, m.path("foci"), "version")
	run(t, clone, "git", "fsck", "--full", "--strict")
	// Without an index, git compares the content of every file instead of its size and time.
	must(t, os.Remove(filepath.Join(clone, ".git", "index")))
	run(t, clone, "git", "reset", "--quiet")
	if changed := run(t, clone, "git", "status", "--porcelain"); changed != "" {
		t.Errorf("the checkout differs from its commit:\n%s", changed)
	}
	m.finish()
}

// smallRepository creates a git repository with the documentation of the checkout at top, and with a
// program in cmd/foci. The program imports net/http, so that its binary spans two stripes.
func smallRepository(t *testing.T, top string) string {
	t.Helper()
	const program = "package main\n\nimport \"net/http\"\n\nfunc main() { println(http.Get, http.Serve) }\n"
	dir := t.TempDir()
	must(t, os.CopyFS(filepath.Join(dir, "docs"), os.DirFS(filepath.Join(top, "docs"))))
	must(t, os.MkdirAll(filepath.Join(dir, "cmd/foci"), 0o755))
	must(t, os.WriteFile(filepath.Join(dir, "cmd/foci/main.go"), []byte(program), 0o644))
	must(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module small\n"), 0o644))
	run(t, dir, "git", "init", "--quiet")
	run(t, dir, "git", "add", ".")
	run(t, dir, "git", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--quiet", "--no-gpg-sign", "--message", "Add files")
	return dir
}

// TestRsync copies a tree with every kind of file, and the source of Go's encoding packages or, in the full
// test, the whole Go distribution. After a remount, rsync must find no difference in content,
// links, owners, modes, nanosecond times or extended attributes.
func TestRsync(t *testing.T) {
	parallelUnlessFull(t)
	need(t, "rsync")
	m := startSmallCluster(t).mount("--write-back")
	goSource := filepath.Join(run(t, ".", "go", "env", "GOROOT"), sized("src/encoding", "."))
	trees := map[string]string{"go": goSource, "kinds": everyKindOfFile(t)}
	// By default, rsync does not set the time of a directory, symlink or special file if the time is
	// already right in whole seconds. That is the case for a source created in the same second.
	const nanoseconds = "--modify-window=-1"
	for name, source := range trees {
		run(t, m.Dir, "rsync", "-aHX", nanoseconds, source+"/", m.path(name))
	}
	m.remount()
	for name, source := range trees {
		differences := run(t, m.Dir, "rsync", "-aHX", "--dry-run", "--checksum", "--delete", "--itemize-changes", nanoseconds, source+"/", m.path(name))
		if differences != "" {
			t.Errorf("the copy of %s differs:\n%s", source, tail(differences, 4<<10))
		}
	}
	t.Logf("%d files and directories are equal", strings.Count(run(t, m.Dir, "find"), "\n"))
	m.finish()
}

// everyKindOfFile creates a local tree with hard links, special files and extended attributes.
func everyKindOfFile(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	for i, size := range []int{0, 1, 2047, 2048, 2049, 4096, 100_000, 4<<20 - 1, 4 << 20, 4<<20 + 1, 13 << 20} {
		dir := filepath.Join(root, fmt.Sprint("dir-", i))
		file := filepath.Join(dir, "file")
		must(t, os.Mkdir(dir, 0o750))
		must(t, os.WriteFile(file, content(i, size), 0o600))
		must(t, os.Link(file, filepath.Join(root, fmt.Sprint("hard-", i))))
		must(t, os.Symlink("../"+strings.Repeat("x", 1+400*(i%10)), filepath.Join(dir, "dangling")))
		must(t, unix.Mkfifo(filepath.Join(dir, "fifo"), 0o640))
		must(t, unix.Mknod(filepath.Join(dir, "socket"), unix.S_IFSOCK|0o600, 0))
		// Major number 240 is reserved for local use. The devices are never opened.
		must(t, unix.Mknod(filepath.Join(dir, "char"), unix.S_IFCHR|0o600, int(unix.Mkdev(240, uint32(i)))))
		must(t, unix.Mknod(filepath.Join(dir, "block"), unix.S_IFBLK|0o600, int(unix.Mkdev(240, uint32(1000*i)))))
		for _, path := range []string{file, dir} {
			if err := unix.Setxattr(path, "user.sample", content(i, 100*i), 0); err != nil {
				t.Skipf("needs extended attributes in %s: %v", root, err)
			}
			must(t, os.Chown(path, 1000+i, 70000+i))
			must(t, unix.Chmod(path, uint32(i%8)<<9|0o751))
			must(t, os.Chtimes(path, time.Time{}, time.Unix(int64(i)*200_000_000, 123_456_789)))
		}
	}
	return root
}
