package focifs_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestOneMount runs the tests that need one mount and no faults, each in its own directory.
func TestOneMount(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		fsys := newFixture(t, focifs.CreateOptions{}).open(focifs.Options{Owner: &focifs.Owner{UID: 7, GID: 8}})
		testErrors(t, fsys)
		testSymlinks(t, fsys)
		testRename(t, fsys)
		testFile(t, fsys)
		testRemoveAll(t, fsys)
		info, err := fsys.Stat("errors")
		must(t, err)
		if s := info.Sys().(*focifs.Stat); s.UID != 7 || s.GID != 8 {
			t.Errorf("the owner is %d:%d, want 7:8", s.UID, s.GID)
		}
	})
}

func testErrors(t *testing.T, fsys *focifs.FS) {
	must(t, fsys.MkdirAll("errors/dir/sub", 0o755))
	must(t, fsys.WriteFile("errors/file", nil, 0o644))
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for what, c := range map[string]struct{ got, want error }{
		"open a missing file":      {errorOf(fsys.Open("errors/none")), fs.ErrNotExist},
		"create in a missing dir":  {errorOf(fsys.Create("errors/none/file")), syscall.ENOENT},
		"a file as a directory":    {errorOf(fsys.Stat("errors/file/x")), syscall.ENOTDIR},
		"list a file":              {errorOf(fsys.ReadDir("errors/file")), syscall.ENOTDIR},
		"read a directory":         {errorOf(fsys.ReadFile("errors/dir")), syscall.EISDIR},
		"write a directory":        {errorOf(fsys.Create("errors/dir")), syscall.EISDIR},
		"exclusive create":         {errorOf(fsys.OpenFile("errors/file", os.O_CREATE|os.O_EXCL, 0o644)), fs.ErrExist},
		"exclusive create of root": {errorOf(fsys.OpenFile(".", os.O_CREATE|os.O_EXCL, 0o644)), fs.ErrExist},
		"an unknown flag":          {errorOf(fsys.OpenFile("errors/file", 1<<30, 0)), syscall.EINVAL},
		"mkdir twice":              {fsys.Mkdir("errors/dir", 0o755), fs.ErrExist},
		"mkdir all over a file":    {fsys.MkdirAll("errors/file", 0o755), syscall.ENOTDIR},
		"remove a full directory":  {fsys.Remove("errors/dir"), syscall.ENOTEMPTY},
		"remove the root":          {fsys.RemoveAll("."), syscall.EINVAL},
		"move into itself":         {fsys.Rename("errors/dir", "errors/dir/sub/x"), syscall.EINVAL},
		"link a directory":         {fsys.Link("errors/dir", "errors/link"), fs.ErrPermission},
		"readlink of a file":       {errorOf(fsys.ReadLink("errors/file")), syscall.EINVAL},
		"a name of 256 bytes":      {fsys.Mkdir(strings.Repeat("n", 256), 0o755), syscall.ENAMETOOLONG},
		"an absolute name":         {fsys.Mkdir("/errors/x", 0o755), fs.ErrInvalid},
		"a name with dots":         {fsys.Remove("errors/../errors/file"), fs.ErrInvalid},
		"a name with NUL":          {fsys.Mkdir("a\x00b", 0o755), fs.ErrInvalid},
		"a negative size":          {fsys.Truncate("errors/file", -1), syscall.EINVAL},
		"a negative owner":         {fsys.Chown("errors/file", -2, 0), syscall.EINVAL},
		"a missing xattr":          {errorOf(fsys.GetXattr("errors/file", "user.none")), syscall.ENODATA},
		"a system xattr":           {fsys.SetXattr("errors/file", "system.nfs4_acl", nil), syscall.EOPNOTSUPP},
		"an xattr of no namespace": {fsys.SetXattr("errors/file", "origin", nil), syscall.EOPNOTSUPP},
		"an ended context":         {fsys.WithContext(ended).Mkdir("errors/late", 0o755), context.Canceled},
	} {
		wantError(t, what, c.got, c.want)
		if !errors.As(c.got, new(*fs.PathError)) && !errors.As(c.got, new(*os.LinkError)) {
			t.Errorf("%s: the error is a %T", what, c.got)
		}
	}
}

func testSymlinks(t *testing.T, fsys *focifs.FS) {
	must(t, fsys.MkdirAll("links/a/b", 0o755))
	must(t, fsys.WriteFile("links/a/file", []byte("target"), 0o644))
	for name, target := range map[string]string{
		"deep": "a/b", "up": "deep/../file", "absolute": "/links/a/file", "escape": "../../../links/a/file",
		"chain": "up", "root": "/", "loop": "loop", "dangling": "a/new", "slash": "a/file/",
	} {
		must(t, fsys.Symlink(target, "links/"+name))
	}
	for _, name := range []string{"up", "absolute", "escape", "chain", "root/links/a/file"} {
		wantContent(t, fsys, "links/"+name, []byte("target"))
	}
	wantError(t, "a loop", errorOf(fsys.Open("links/loop")), syscall.ELOOP)
	wantError(t, "a file with a slash", errorOf(fsys.Open("links/slash")), syscall.ENOTDIR)
	wantError(t, "O_EXCL on a dangling link", errorOf(fsys.OpenFile("links/dangling", os.O_CREATE|os.O_EXCL, 0o644)), fs.ErrExist)
	must(t, fsys.WriteFile("links/dangling", []byte("new"), 0o644))
	wantContent(t, fsys, "links/a/new", []byte("new"))
	must(t, fsys.RemoveAll("links/deep"))
	must(t, errorOf(fsys.Stat("links/a/b")))
}

func testRename(t *testing.T, fsys *focifs.FS) {
	must(t, fsys.Mkdir("rename", 0o755))
	must(t, fsys.WriteFile("rename/a", []byte("a"), 0o644))
	must(t, fsys.WriteFile("rename/b", []byte("b"), 0o644))
	wantError(t, "no replace", fsys.RenameNoReplace("rename/a", "rename/b"), fs.ErrExist)
	must(t, fsys.Exchange("rename/a", "rename/b"))
	wantContent(t, fsys, "rename/a", []byte("b"))
	must(t, fsys.Rename("rename/b", "rename/a"))
	wantContent(t, fsys, "rename/a", []byte("a"))
	wantError(t, "exchange with a missing file", fsys.Exchange("rename/a", "rename/b"), fs.ErrNotExist)
}

func testFile(t *testing.T, fsys *focifs.FS) {
	f, err := fsys.Create("file")
	must(t, err)
	must(t, errorOf(f.WriteString("hello world")))
	must(t, errorOf(f.WriteAt([]byte("J"), 0)))
	must(t, errorOf(f.Seek(-5, io.SeekEnd)))
	must(t, errorOf(f.WriteString("W")))
	must(t, f.Truncate(8))
	appender := openFile(t, fsys, "file", os.O_WRONLY|os.O_APPEND|os.O_SYNC)
	must(t, errorOf(appender.WriteString("!")))
	wantError(t, "WriteAt with O_APPEND", errorOf(appender.WriteAt([]byte("x"), 0)), syscall.EINVAL)
	wantError(t, "read with O_WRONLY", errorOf(appender.Read(make([]byte, 1))), syscall.EBADF)
	must(t, appender.Close())
	wantContent(t, fsys, "file", []byte("Jello Wo!"))
	reader := openFile(t, fsys, "file", os.O_RDONLY)
	wantError(t, "write with O_RDONLY", errorOf(reader.WriteString("x")), syscall.EBADF)
	must(t, reader.Close())

	must(t, fsys.Remove("file"))
	if rest, err := io.ReadAll(f); string(rest) != "o!" || err != nil {
		t.Errorf("the rest of the removed file is %q, %v", rest, err)
	}
	wantError(t, "a negative offset", errorOf(f.Seek(-1, io.SeekStart)), syscall.EINVAL)
	must(t, f.Close())
	for _, err := range []error{f.Close(), f.Sync(), errorOf(f.Stat()), errorOf(f.Write(nil)), errorOf(f.ReadAt(nil, 0))} {
		wantError(t, "a closed file", err, fs.ErrClosed)
	}
}

func testRemoveAll(t *testing.T, fsys *focifs.FS) {
	must(t, fsys.MkdirAll("tree/a/b", 0o755))
	const files = 1500 // more than one page and one batch
	for i := range files {
		must(t, fsys.WriteFile(fmt.Sprint("tree/a/", i), nil, 0o644))
	}
	if entries, err := fsys.ReadDir("tree/a"); len(entries) != files+1 || err != nil {
		t.Fatalf("%d entries, %v", len(entries), err)
	}
	must(t, fsys.RemoveAll("tree"))
	wantError(t, "the removed tree", errorOf(fsys.Stat("tree")), fs.ErrNotExist)
	must(t, fsys.RemoveAll("tree/a"))
}

// TestRemount writes a tree, and checks it before and after the file system is opened again.
func TestRemount(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x := newFixture(t, focifs.CreateOptions{})
		fsys := x.open(focifs.Options{})
		long, latin1 := strings.Repeat("n", 255), "caf\xe9"
		mtime := time.Unix(1_700_000_000, 123_456_789)
		large := randomBytes(1, testmain.Size(4, 9)*mib+17)
		must(t, errors.Join(
			fsys.MkdirAll("tree/dir/empty", 0o750), fsys.WriteFile("tree/small", []byte("small"), 0o644),
			fsys.WriteFile("tree/dir/medium", randomBytes(2, 3000), 0o600), fsys.WriteFile("tree/"+long, nil, 0o644),
			fsys.Symlink("small", "tree/link"), fsys.Link("tree/small", "tree/dir/hard"),
			fsys.WriteFile("large", large, 0o644), fsys.WriteFile(latin1, []byte("latin"), 0o644),
			fsys.Chmod("large", 0o751|fs.ModeSticky), fsys.Chown("large", 11, 12), fsys.Chown("large", -1, 13), fsys.Chtimes("large", time.Time{}, mtime),
			fsys.SetXattr("large", "user.a", []byte("1")), fsys.SetXattr("large", "user.b", nil), fsys.RemoveXattr("large", "user.b"),
		))
		check := func(fsys *focifs.FS) {
			tree, err := fs.Sub(fsys, "tree")
			must(t, err)
			must(t, fstest.TestFS(tree, "dir/empty", "dir/medium", "dir/hard", "small", "link", long))
			wantContent(t, fsys, "large", large)
			info, err := fsys.Stat("large")
			must(t, err)
			if s := info.Sys().(*focifs.Stat); info.Mode() != 0o751|fs.ModeSticky || !info.ModTime().Equal(mtime) || s.UID != 11 || s.GID != 13 {
				t.Errorf("the attributes are %v, %+v", info, s)
			}
			attrs, _ := fsys.ListXattr("large")
			if value, err := fsys.GetXattr("large", "user.a"); string(value) != "1" || !slices.Equal(attrs, []string{"user.a"}) {
				t.Errorf("the xattrs are %q, and user.a is %q, %v", attrs, value, err)
			}
			wantError(t, "Open of a name that is not UTF-8", errorOf(fsys.Open(latin1)), fs.ErrInvalid)
			f := openFile(t, fsys, latin1, os.O_RDONLY)
			if b, err := io.ReadAll(f); string(b) != "latin" || errors.Join(err, f.Close()) != nil {
				t.Errorf("OpenFile of a name that is not UTF-8 reads %q, %v", b, err)
			}
		}
		check(fsys)
		must(t, fsys.Close())
		wantError(t, "a closed file system", errorOf(fsys.Stat(".")), fs.ErrClosed)
		fsys = x.open(focifs.Options{})
		check(fsys)
		must(t, fsys.Remove(latin1)) // TestFS opens every name.
		must(t, fsys.Remove("large"))
		must(t, fstest.TestFS(fsys, "tree/small"))
	})
}

// TestRandomAccess compares a file that is written and read at random with a slice. The cache is
// smaller than the file.
func TestRandomAccess(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x := newFixture(t, focifs.CreateOptions{})
		writer, reader := x.open(focifs.Options{CacheBytes: mib}), x.open(focifs.Options{CacheBytes: mib, ReadOnly: true})
		random := rand.New(rand.NewPCG(1, 2))
		want := make([]byte, 10*mib)
		w := openFile(t, writer, "file", os.O_RDWR|os.O_CREATE)
		must(t, w.Truncate(int64(len(want))))
		pick := func() (off, n int) {
			off = random.IntN(len(want))
			return off, min(1+random.IntN(1<<random.IntN(22)), len(want)-off)
		}
		for round := range testmain.Size[byte](4, 8) {
			for i := range byte(12) {
				off, n := pick()
				copy(want[off:], randomBytes(round*12+i, n))
				must(t, errorOf(w.WriteAt(want[off:off+n], int64(off))))
			}
			must(t, w.Sync())
			r := openFile(t, reader, "file", os.O_RDONLY)
			for i := range 24 {
				off, n := pick()
				got := bytes.Repeat([]byte{0xff}, n)
				must(t, errorOf([]*focifs.File{r, w}[i%2].ReadAt(got, int64(off))))
				if !bytes.Equal(got, want[off:off+n]) {
					t.Fatalf("round %d, read %d: the %d bytes at %d are wrong", round, i, n, off)
				}
			}
			must(t, r.Close())
		}
		must(t, w.Close())
		wantContent(t, reader, "file", want)
	})
}

func TestSparseFile(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const size = 8 << 40
		x := newFixture(t, focifs.CreateOptions{})
		fsys := x.open(focifs.Options{})
		f := openFile(t, fsys, "sparse", os.O_RDWR|os.O_CREATE)
		offsets := []int64{0, 1 << 30, size/2 - 2, size - 4}
		for _, off := range offsets {
			must(t, errorOf(f.WriteAt([]byte("data"), off)))
		}
		must(t, errors.Join(f.Close(), fsys.Close()))

		fsys = x.open(focifs.Options{})
		f = openFile(t, fsys, "sparse", os.O_RDWR)
		info, err := f.Stat()
		must(t, err)
		if used := info.Sys().(*focifs.Stat).Used; info.Size() != size || used > mib {
			t.Errorf("the size is %d, of which %d bytes are used", info.Size(), used)
		}
		for _, off := range offsets[1:] {
			got := []byte("????????")
			if _, err := f.ReadAt(got, off-4); string(got) != "\x00\x00\x00\x00data" || err != nil {
				t.Errorf("at %d: %q, %v", off, got, err)
			}
		}
		wantError(t, "ReadFile", errorOf(fsys.ReadFile("sparse")), syscall.EFBIG)
		wantError(t, "a write beyond the largest size", errorOf(f.WriteAt([]byte("x"), 1<<62)), syscall.EFBIG)
		must(t, errors.Join(f.Truncate(2), f.Close()))
		wantContent(t, fsys, "sparse", []byte("da"))
	})
}
