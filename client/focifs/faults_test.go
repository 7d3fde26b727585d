package focifs_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// briefly returns a context that ends soon. It interrupts a call that must wait.
func briefly(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}

// TestNoQuorum checks that calls wait without a quorum, can be interrupted, and continue afterwards.
// It also checks that a writer blocks at the limit of dirty data.
func TestNoQuorum(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const maxDirty = 8 * mib
		x := newFixtureWith(t, 3, focifs.CreateOptions{LeaseTTL: 10 * time.Minute}, nil, "")
		writer, reader := x.open(focifs.Options{MaxDirty: maxDirty}), x.open(focifs.Options{AttrTimeout: time.Hour})
		content := randomBytes(1, testmain.Size(2, 3)*maxDirty)
		must(t, writer.WriteFile("old", content[:mib], 0o644))
		r, w := openFile(t, reader, "old", os.O_RDONLY), openFile(t, writer, "new", os.O_WRONLY|os.O_CREATE)
		must(t, errorOf(w.Write(content[:mib])))
		must(t, errors.Join(x.Stop(0), x.Stop(1)))

		written := mib
		for impatient := w.WithContext(briefly(t)); written < len(content); written += mib {
			if _, err := impatient.Write(content[written : written+mib]); err != nil {
				wantError(t, "write", err, context.DeadlineExceeded)
				break
			}
		}
		if written > maxDirty+fsformat.MaxBlockSize {
			t.Errorf("%d bytes were accepted without a quorum, and the limit is %d", written, maxDirty)
		}
		got := make([]byte, mib)
		wantError(t, "sync", w.WithContext(briefly(t)).Sync(), context.DeadlineExceeded)
		wantError(t, "read", errorOf(r.WithContext(briefly(t)).ReadAt(got, 0)), context.DeadlineExceeded)
		wantError(t, "open", errorOf(reader.WithContext(briefly(t)).Open("old")), context.DeadlineExceeded)

		done := make(chan error, 2)
		go func() { done <- errorOf(r.ReadAt(got, 0)) }()
		go func() { done <- errors.Join(errorOf(w.Write(content[written:])), w.Sync()) }()
		must(t, x.Start(0))
		for range 2 {
			must(t, testwait.Receive(t, patience, "the calls continue", done))
		}
		if !bytes.Equal(got, content[:mib]) {
			t.Error("the read that waited returned wrong bytes")
		}
		must(t, errors.Join(r.Close(), w.Close()))
		wantContent(t, reader, "new", content)
	})
}

func TestQuota(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const quota = 8 * mib
		x := newFixture(t, focifs.CreateOptions{Quota: &client.Quota{Bytes: quota}})
		fsys := x.open(focifs.Options{})
		content := randomBytes(1, mib)
		files := 0
		for ; ; files++ {
			err := errors.Join(fsys.WriteFile(fmt.Sprint(files), content, 0o644), fsys.Sync())
			if err != nil || files > 2*quota/mib {
				wantError(t, fmt.Sprintf("file %d", files), err, syscall.EDQUOT)
				break
			}
		}
		if files < quota/mib/2 {
			t.Fatalf("only %d MiB fit into a quota of %d bytes", files, quota)
		}
		testwait.Until(t, patience, "the space is used up", func() error {
			if space, err := fsys.Space(); err != nil || space.Total != quota || space.Free > quota/2 || space.Used < int64(files)*mib {
				return fmt.Errorf("%+v, %v", space, err)
			}
			return nil
		})
		other := x.open(focifs.Options{})
		wantError(t, "a write of a new mount", other.WriteFile("other", make([]byte, 4*mib), 0o644), syscall.EDQUOT)
		for i := range files {
			wantContent(t, other, fmt.Sprint(i), content)
			must(t, fsys.Remove(fmt.Sprint(i)))
		}
		for _, f := range []*focifs.FS{fsys, other} { // The grace period of 10 minutes must not apply.
			testwait.Until(t, patience, "writes work again", func() error {
				return errors.Join(f.WriteFile("again", bytes.Repeat(content, 2), 0o644), f.Sync())
			})
		}
	})
}

// TestDamage checks that damaged objects give EIO for their own files only.
func TestDamage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x := newFixture(t, focifs.CreateOptions{})
		fsys := x.open(focifs.Options{})
		content := randomBytes(1, 500_000)
		for _, name := range []string{"missing", "short", "intact"} { // in the order of their blocks
			must(t, errors.Join(fsys.WriteFile(name, content, 0o644), fsys.Sync()))
		}
		must(t, errors.Join(fsys.Mkdir("damaged", 0o755), fsys.WriteFile("damaged/file", nil, 0o644)))
		info, err := fsys.Stat("damaged")
		must(t, errors.Join(err, fsys.Close()))

		blocks := x.keys(fsformat.BlockPrefix)
		if len(blocks) != 3 {
			t.Fatalf("the blocks are %q, want three", blocks)
		}
		s, page := x.objects(), fsformat.Ino(info.Sys().(*focifs.Stat).Ino).Page().Key()
		must(t, errorOf(s.Remove(t.Context(), foci.Name{Bucket: bucket, Key: blocks[0]})))
		must(t, errorOf(s.Put(t.Context(), foci.Name{Bucket: bucket, Key: blocks[1]}, bytes.NewReader(content), 100_000, client.PutOptions{})))
		must(t, errorOf(s.Put(t.Context(), foci.Name{Bucket: bucket, Key: page}, strings.NewReader("garbage"), 7, client.PutOptions{})))

		fsys = x.open(focifs.Options{})
		for _, name := range []string{"missing", "short", "damaged/file"} {
			wantError(t, name, errorOf(fsys.ReadFile(name)), syscall.EIO)
		}
		short := openFile(t, fsys, "short", os.O_RDONLY)
		wantError(t, "a read beyond the short block", errorOf(short.ReadAt(make([]byte, 10), 400_000)), syscall.EIO)
		must(t, short.Close())
		wantError(t, "a change in the damaged directory", fsys.Mkdir("damaged/dir", 0o755), syscall.EIO)
		wantContent(t, fsys, "intact", content)
		must(t, errors.Join(fsys.Remove("missing"), fsys.WriteFile("short", content, 0o644), fsys.Sync()))
	})
}
