package fusefs_test

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestCloseToOpen(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	for i, content := range []string{"one", "two", "longer", strings.Repeat("x", 9000), strings.Repeat("y", 9000), "short", ""} {
		write(t, a.path("f"), content)
		wantContent(t, b.path("f"), content)
		if st := stat(t, b.path("f")); st.Size != int64(len(content)) {
			t.Errorf("step %d: got size %d, want %d", i, st.Size, len(content))
		}
	}
}

// sendfile uses the kernel's cached size without asking whether it has expired.
func TestOpenReplacesCachedSize(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	write(t, a.path("f"), "short")
	wantContent(t, b.path("f"), "short")
	write(t, a.path("f"), "considerably longer")
	fd, err := unix.Open(b.path("f"), unix.O_RDONLY, 0)
	must(t, err)
	defer unix.Close(fd)
	out := open(t, t.TempDir()+"/copy", os.O_CREATE|os.O_RDWR)
	_, err = unix.Sendfile(int(out.Fd()), fd, nil, 100)
	must(t, err)
	wantContent(t, out.Name(), "considerably longer")
}

func TestUnchangedFileStaysCached(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	write(t, a.path("f"), "content")
	wantContent(t, b.path("f"), "content")
	if requests := b.count(func() { wantContent(t, b.path("f"), "content") }); requests["read"] > 0 {
		t.Errorf("reading again caused the requests %v", requests)
	}
}

func TestOpenSeesChangedNames(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	rename := func(from, to string) { must(t, os.Rename(a.path(from), a.path(to))) }
	_, err := os.Stat(b.path("d"))
	wantErrno(t, "missing directory", err, unix.ENOENT)
	must(t, os.MkdirAll(a.path("d/e"), 0o755))
	write(t, a.path("d/e/f"), "first")
	wantContent(t, b.path("d/e/f"), "first")

	write(t, a.path("d/e/tmp"), "replaced file")
	rename("d/e/tmp", "d/e/f")
	wantContent(t, b.path("d/e/f"), "replaced file")

	// The kernel knows the old file under both names.
	rename("d/e/f", "d/e/f.1")
	write(t, a.path("d/e/f"), "rotated")
	wantContent(t, b.path("d/e/f.1"), "replaced file")
	wantContent(t, b.path("d/e/f"), "rotated")

	must(t, os.Link(b.path("d/e/f"), b.path("hard")))
	must(t, os.Remove(a.path("d/e/f")))
	write(t, a.path("d/e/f"), "unlinked from hard")
	wantContent(t, b.path("hard"), "rotated")
	wantContent(t, b.path("d/e/f"), "unlinked from hard")

	rename("d", "old")
	must(t, os.MkdirAll(a.path("d/e"), 0o755))
	write(t, a.path("d/e/f"), "replaced ancestor")
	wantContent(t, b.path("d/e/f"), "replaced ancestor")

	must(t, os.RemoveAll(a.path("d")))
	must(t, os.MkdirAll(a.path("d/e"), 0o755))
	write(t, a.path("d/e/g"), "new name in a new directory")
	wantContent(t, b.path("d/e/g"), "new name in a new directory")

	must(t, os.Mkdir(a.path("d/next"), 0o755))
	write(t, a.path("d/next/h"), "new name in an exchanged directory")
	must(t, unix.Renameat2(unix.AT_FDCWD, a.path("d/next"), unix.AT_FDCWD, a.path("d/e"), unix.RENAME_EXCHANGE))
	wantContent(t, b.path("d/e/h"), "new name in an exchanged directory")

	wantContent(t, b.path("d/next/g"), "new name in a new directory")
	must(t, os.Remove(a.path("d/next/g")))
	_, err = os.ReadFile(b.path("d/next/g"))
	wantErrno(t, "removed file", err, unix.ENOENT)
}

// These opens do not pass the outdated names, so the kernel's retry does not look them up.
func TestOpenThroughDescriptors(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	must(t, os.MkdirAll(a.path("d/e"), 0o755))
	write(t, a.path("d/e/f"), "content")
	dir, file := open(t, b.path("d/e"), os.O_RDONLY), open(t, b.path("d/e/f"), os.O_RDONLY)
	must(t, os.Rename(a.path("d/e"), a.path("d/e2")))
	must(t, os.Rename(a.path("d"), a.path("d2")))
	for _, name := range []string{"f", ".", "f"} {
		fd, err := unix.Openat(int(dir.Fd()), name, unix.O_RDONLY, 0)
		must(t, err)
		must(t, unix.Close(fd))
	}
	must(t, os.Remove(a.path("d2/e2/f")))
	wantContent(t, fmt.Sprint("/proc/self/fd/", file.Fd()), "content")
}

// The kernel retries only once, so a name that changes again during the retry must not fail the open.
func TestOpenWhileFileIsReplaced(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	a, b := twoMounts(t)
	write(t, a.path("f"), "content")
	stop := make(chan struct{})
	var wg sync.WaitGroup
	defer wg.Wait()
	defer close(stop)
	wg.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
			}
			if err := os.WriteFile(a.path("tmp"), []byte("content"), 0o644); err != nil {
				t.Error(err)
			}
			if err := os.Rename(a.path("tmp"), a.path("f")); err != nil {
				t.Error(err)
			}
		}
	})
	for range testmain.Size(5, 15) {
		wantContent(t, b.path("f"), "content")
	}
}

// Both mounts find no file, and then both send a request to create it.
func TestRacingCreates(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	a, b := twoMounts(t)
	race := func(name string, flags int, users [2]int) (failures []error) {
		var wg sync.WaitGroup
		var errs [2]error
		for i, m := range []*mounted{a, b} {
			wg.Go(func() {
				asUser(users[i], func() {
					f, err := os.OpenFile(m.path(name), os.O_CREATE|os.O_WRONLY|flags, 0o644)
					if errs[i] = err; err == nil {
						_, errs[i] = f.WriteString("x")
						_ = f.Close()
					}
				})
			})
		}
		wg.Wait()
		for _, err := range errs {
			if err != nil {
				failures = append(failures, err)
			}
		}
		return failures
	}
	for i := range testmain.Size(3, 5) {
		name := fmt.Sprint("shared", i)
		if failures := race(name, os.O_APPEND, [2]int{1000, 1000}); len(failures) > 0 {
			t.Fatal(failures)
		}
		wantContent(t, a.path(name), "xx")
		for want, failures := range map[unix.Errno][]error{
			unix.EEXIST: race(fmt.Sprint("exclusive", i), os.O_EXCL, [2]int{1000, 1000}),
			unix.EACCES: race(fmt.Sprint("private", i), os.O_TRUNC, [2]int{1000, 1001}),
		} {
			if len(failures) != 1 {
				t.Fatalf("got failures %v, want one %v", failures, want)
			}
			wantErrno(t, "the slower open", failures[0], want)
		}
	}
}

func TestConcurrentAppends(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	a, b := twoMounts(t)
	const length = 1500 // A third of the lines cross a page boundary.
	lines := testmain.Size(60, 200)
	var wg sync.WaitGroup
	for i, m := range []*mounted{a, b, a, b} {
		f := open(t, m.path("log"), os.O_CREATE|os.O_APPEND|[]int{os.O_WRONLY, os.O_RDWR}[i/2])
		wg.Go(func() {
			for range lines {
				if _, err := f.WriteString(strings.Repeat(fmt.Sprint(i), length) + "\n"); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	for _, m := range []*mounted{a, b} {
		content, err := os.ReadFile(m.path("log"))
		must(t, err)
		for i := range 4 {
			if n := strings.Count(string(content), strings.Repeat(fmt.Sprint(i), length)+"\n"); n != lines {
				t.Errorf("writer %d has %d intact lines, want %d", i, n, lines)
			}
		}
	}
}

func TestAppendsAreNotCachedAtWrongOffset(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	write(t, a.path("log"), "0")
	reader, local := open(t, a.path("log"), os.O_RDONLY), open(t, a.path("log"), os.O_WRONLY|os.O_APPEND)
	late := open(t, a.path("log"), os.O_RDWR)
	_, err := unix.FcntlInt(late.Fd(), unix.F_SETFL, unix.O_APPEND)
	must(t, err)
	remote := open(t, b.path("log"), os.O_WRONLY|os.O_APPEND)
	contentOf(reader)

	writeString(t, remote, "bb")
	writeString(t, local, "a")
	if got := contentOf(reader); got != "0bba" {
		t.Errorf("got %q", got)
	}
	writeString(t, remote, "cc")
	writeString(t, late, "d")
	testwait.True(t, patience, "the misplaced page to be dropped", func() bool { return contentOf(reader) == "0bbaccd" })
}

func TestDirectWritesReachReadersOnSameMount(t *testing.T) {
	t.Parallel()
	m := newCluster(t).mount()
	write(t, m.path("f"), "aaaa")
	wantContent(t, m.path("f"), "aaaa")
	writer := open(t, m.path("f"), os.O_WRONLY)
	writeString(t, writer, "b")
	reader := open(t, m.path("f"), os.O_RDONLY)
	if got := contentOf(reader); got != "baaa" {
		t.Errorf("a later reader got %q", got)
	}
	writeString(t, writer, "cccccc")
	if got, err := io.ReadAll(reader); string(got) != "bcccccc" {
		t.Errorf("an open reader got %q, %v", got, err)
	}
}

// The kernel decides EEXIST itself, from a lookup that does not say what it is for.
func TestExclusiveCreateSeesRemoval(t *testing.T) {
	t.Parallel()
	a, b := twoMounts(t)
	for name, create := range map[string]func(path string) error{
		"mkdir": func(path string) error { return os.Mkdir(path, 0o755) },
		"open": func(path string) error {
			f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL, 0o644)
			if err != nil {
				return err
			}
			return f.Close()
		},
	} {
		must(t, create(a.path(name)))
		wantErrno(t, name, create(b.path(name)), unix.EEXIST)
		must(t, os.Remove(a.path(name)))
		must(t, create(b.path(name)))
	}
}

// A reader that follows a file, as tail -f does, has cached the last page with zeros after the old end.
func TestFollowingGrowingFile(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	a, b := c.mount(), c.mountWith(volume.Options{AttrTimeout: -1})
	writer, reader := open(t, a.path("log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND), open(t, b.path("log"), os.O_RDONLY)
	for _, line := range []string{"first\n", "second\n", strings.Repeat("long", 2000), "last\n"} {
		writeString(t, writer, line)
		if got, err := io.ReadAll(reader); string(got) != line {
			t.Fatalf("got %.20q, %v; want %.20q", got, err, line)
		}
	}
}
