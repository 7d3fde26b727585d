package focifs_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/authtest"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/oldfs"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

// TestTwoMounts uses mounts that would cache for an hour, so only revalidation can make it pass.
func TestTwoMounts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x := newFixtureWith(t, 3, focifs.CreateOptions{}, nil, "")
		a, b := x.open(focifs.Options{AttrTimeout: time.Hour}), x.open(focifs.Options{AttrTimeout: time.Hour})
		for i := range byte(6) { // Opening a file shows what the other mount has closed.
			content := randomBytes(i, 10<<(2*i))
			must(t, a.WriteFile("file", content, 0o644))
			wantContent(t, b, "file", content)
			a, b = b, a
		}
		testReplacedDirectory(t, a, b)
		testAppend(t, a, b)
		testLocks(t, a, b)
	})
}

func testReplacedDirectory(t *testing.T, a, b *focifs.FS) {
	must(t, errors.Join(a.MkdirAll("site/live/css", 0o755), a.WriteFile("site/live/css/main", []byte("old"), 0o644)))
	wantContent(t, b, "site/live/css/main", []byte("old"))
	must(t, errors.Join(a.MkdirAll("site/next/css", 0o755), a.WriteFile("site/next/css/main", []byte("new"), 0o644)))
	must(t, a.Exchange("site/live", "site/next"))
	wantContent(t, b, "site/live/css/main", []byte("new"))

	must(t, a.Exchange("site/live", "site/next"))
	must(t, b.Remove("site/live/css/main"))
	wantContent(t, a, "site/next/css/main", []byte("new"))
	wantError(t, "the removed file", errorOf(a.Open("site/live/css/main")), fs.ErrNotExist)

	// A creation must not fail because its cached path leads to a removed directory.
	for _, create := range []func() error{
		func() error { return b.WriteFile("site/live/css/new", nil, 0o644) },
		func() error { return b.Mkdir("site/live/css/new", 0o755) },
	} {
		must(t, errors.Join(a.RemoveAll("site/live"), a.MkdirAll("site/live/css", 0o755)))
		must(t, create())
		must(t, errorOf(a.ReadDir("site/live/css")))
		must(t, errorOf(a.Stat("site/live/css/new")))
	}
}

func testAppend(t *testing.T, a, b *focifs.FS) {
	const lines = 50
	var group errgroup.Group
	for i, fsys := range []*focifs.FS{a, b, a, b} {
		group.Go(func() error {
			f, err := fsys.OpenFile("log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
			if err != nil {
				return err
			}
			for line := 0; line < lines && err == nil; line++ {
				_, err = fmt.Fprintf(f, "%d-%d\n", i, line)
			}
			return errors.Join(err, f.Close())
		})
	}
	must(t, group.Wait())
	log, err := a.ReadFile("log")
	must(t, err)
	if got := slices.Compact(slices.Sorted(strings.Lines(string(log)))); len(got) != 4*lines {
		t.Errorf("the log has %d different lines, want %d", len(got), 4*lines)
	}
}

func testLocks(t *testing.T, a, b *focifs.FS) {
	first, second := openFile(t, a, "locked", os.O_RDWR|os.O_CREATE), openFile(t, b, "locked", os.O_RDWR)
	try := func(l focifs.Lock, want bool) {
		t.Helper()
		if got, err := second.TryLock(l); got != want || err != nil {
			t.Fatalf("TryLock(%+v) = %v, %v, want %v", l, got, err, want)
		}
	}
	must(t, errors.Join(first.Lock(focifs.Lock{Length: 10}), first.Lock(focifs.Lock{Flock: true, Shared: true})))
	try(focifs.Lock{Start: 9, Shared: true}, false)
	try(focifs.Lock{Start: 10}, true)
	try(focifs.Lock{Flock: true}, false)
	try(focifs.Lock{Flock: true, Shared: true}, true)
	wantError(t, "a range with Flock", first.Lock(focifs.Lock{Flock: true, Length: 1}), syscall.EINVAL)

	brief, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	wantError(t, "an interrupted wait", second.WithContext(brief).Lock(focifs.Lock{}), context.DeadlineExceeded)

	locked := make(chan error, 1)
	go func() { locked <- second.Lock(focifs.Lock{}) }()
	must(t, errors.Join(errorOf(first.WriteString("under the lock")), first.Unlock(focifs.Lock{})))
	must(t, testwait.Receive(t, patience, "the lock", locked))
	got := make([]byte, len("under the lock"))
	if _, err := second.ReadAt(got, 0); string(got) != "under the lock" {
		t.Errorf("the new holder reads %q, %v", got, err)
	}

	_ = second.WithContext(brief).Close() // The context has ended, and the locks must still be released.
	must(t, errors.Join(first.Lock(focifs.Lock{}), first.Lock(focifs.Lock{Flock: true}), first.Close()))
}

// TestCrashedMount checks that another mount takes over and finds everything that was synced.
func TestCrashedMount(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x := newFixture(t, focifs.CreateOptions{})
		c := x.dial("")
		crashed, err := focifs.Open(t.Context(), c, bucket, focifs.Options{})
		must(t, err)
		content := randomBytes(1, 100_000)
		must(t, errors.Join(crashed.WriteFile("synced", content, 0o644), crashed.Sync(), c.Close()))
		err = testwait.Return(t, patience, "a sync without a client", func() error { return errors.Join(crashed.Mkdir("late", 0o755), crashed.Sync()) })
		wantError(t, "a sync without a client", err, fs.ErrClosed)
		if err := crashed.Close(); err == nil {
			t.Error("Close did not report that changes may be lost")
		}
		fsys := x.open(focifs.Options{})
		wantContent(t, fsys, "synced", content)
		must(t, fsys.Mkdir("late", 0o755))
	})
}

// A read-only FS sees only the changes that are in the journal.
func TestChangesAreDurableOnReturn(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x := newFixture(t, focifs.CreateOptions{})
		writer, reader := x.open(focifs.Options{}), x.open(focifs.Options{ReadOnly: true})
		must(t, writer.WriteFile("temporary", []byte("content"), 0o644))
		wantContent(t, reader, "temporary", []byte("content"))
		must(t, writer.Rename("temporary", "file"))
		wantContent(t, reader, "file", []byte("content"))
		must(t, writer.Symlink("file", "link"))
		wantContent(t, reader, "link", []byte("content"))

		_, err := focifs.Open(t.Context(), x.admin, bucket, focifs.Options{WriteBack: true, SyncClose: true})
		wantError(t, "contradicting options", err, foci.Invalid)
	})
}

func TestReadOnlyCredential(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		key := auth.Key{1}
		ca := authtest.Authority(t, key)
		x := newFixtureWith(t, usualNodes, focifs.CreateOptions{}, func(_ int, c *node.Config) { c.Auth = auth.WithKey(key) }, authtest.File(t, ca, "admin", rights.Full().String()))
		writer := x.openWith(x.dial(authtest.File(t, ca, "writer", bucket+"=rw")), focifs.Options{})
		content := randomBytes(1, 100_000)
		must(t, errors.Join(writer.WriteFile("file", content, 0o644), writer.Sync()))

		c := x.dial(authtest.File(t, ca, "reader", bucket+"=r"))
		_, err := focifs.Open(t.Context(), c, bucket, focifs.Options{})
		if foci.KindOf(err) != foci.Denied || !strings.Contains(err.Error(), "read-only") {
			t.Errorf("opening for writing: %v, want an error that suggests read-only", err)
		}
		reader := x.openWith(c, focifs.Options{ReadOnly: true})
		wantContent(t, reader, "file", content)
		wantError(t, "mkdir", reader.Mkdir("dir", 0o755), syscall.EROFS)
		wantError(t, "open for writing", errorOf(reader.OpenFile("file", os.O_RDWR, 0)), syscall.EROFS)

		held, waiting := openFile(t, writer, "file", os.O_RDWR), openFile(t, reader, "file", os.O_RDONLY)
		must(t, errors.Join(held.Lock(focifs.Lock{}), held.Sync()))
		if granted, err := waiting.TryLock(focifs.Lock{Shared: true}); granted || err != nil {
			t.Errorf("a shared lock during the exclusive lock: got %v, %v", granted, err)
		}
		must(t, errors.Join(held.Close(), waiting.Lock(focifs.Lock{Shared: true})))

		if space, err := reader.Space(); err != nil || space.Free <= 0 || space.Total != space.Used+space.Free {
			t.Errorf("the space is %+v, %v", space, err)
		}

		_, err = focifs.Open(t.Context(), x.dial(authtest.File(t, ca, "stranger", "other=rw")), bucket, focifs.Options{ReadOnly: true})
		wantError(t, "opening without any right", err, foci.Denied)
	})
}

func TestMaxStale(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, format := range []int{1, 2} {
			x := startFixture(t, usualNodes, nil, "")
			must(t, oldfs.Create(t.Context(), x.admin, bucket, format, volume.CreateOptions{Mode: 0o777}))
			writer := x.open(focifs.Options{})
			must(t, writer.WriteFile("file", []byte("old"), 0o644))
			stale, current := x.open(focifs.Options{ReadOnly: true, MaxStale: time.Hour}), x.open(focifs.Options{ReadOnly: true})
			wantContent(t, stale, "file", []byte("old"))
			wantContent(t, current, "file", []byte("old"))
			must(t, writer.WriteFile("file", []byte("new"), 0o644))
			wantContent(t, stale, "file", []byte("old"))
			wantContent(t, current, "file", []byte("new"))
		}
	})
}
