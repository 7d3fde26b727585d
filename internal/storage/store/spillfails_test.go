package store

import (
	"path"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestIndexThatCannotWrite queues records behind an index whose disk hangs and then returns I/O
// errors. Every put gets a response, and Close and Open do not wait for the
// disk. What was acknowledged is there after a restart, on that disk or a sound one.
// The test is serial, because a busy CPU would look like a blocked index.
func TestIndexThatCannotWrite(t *testing.T) {
	testmain.Slow(t)
	disk, fails := vfs.NewCrashable(), make(chan struct{})
	var broken atomic.Bool
	o := fullOptions(vfs.WithErrors(disk, func(op vfs.Op) error {
		if broken.Load() && path.Base(op.Path) == "spill" && op.Kind == errorfs.OpFileWrite {
			<-fails
			return syscall.EIO
		}
		return nil
	}))
	b := open(t, o)
	broken.Store(true)
	const records = 5000
	heard := make(chan outcome, records)
	for i := range records {
		b.Put(&wire.Store{Record: small(i)}, func(_ bool, err error) { heard <- outcome{i, err} })
	}
	last, since := -1, time.Now()
	testwait.True(t, time.Minute, "the index to take no more", func() bool {
		if n := len(heard); n != last {
			last, since = n, time.Now()
		}
		return last > 0 && time.Since(since) > 100*time.Millisecond
	})
	if last == records {
		t.Fatal("the index has taken all records")
	}
	close(fails)
	m := storetest.NewModel()
	late := time.After(storetest.Patience)
	for i := range records {
		select {
		case r := <-heard:
			if r.err != nil {
				wantKind(t, r.err, foci.ReadOnly)
			} else if _, err := m.Add(small(r.i)); err != nil {
				t.Fatal(err)
			}
		case <-late:
			t.Errorf("%d of %d records are answered", i, records)
		}
		if t.Failed() {
			break
		}
	}
	closesSoon(t, b)
	b = open(t, o) // serves reads
	holds(t, b, m)
	refuses(t, b, small(records))
	closesSoon(t, b)
	b = open(t, testOptions(disk))
	holds(t, b, m)
	closeIt(t, b)
}

// closesSoon fails if Close waits for the disk.
func closesSoon(t *testing.T, b *Backend) {
	t.Helper()
	closed := make(chan error, 1)
	go func() { closed <- b.Close() }()
	select {
	case err := <-closed:
		if err != nil {
			t.Fatal(err)
		}
	case <-time.After(storetest.Patience):
		t.Fatal("Close waits")
	}
}

// outcome is what the caller of a put has heard.
type outcome struct {
	i   int
	err error
}
