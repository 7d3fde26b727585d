package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// pattern is the content of one version: every byte follows from its time.
func pattern(at int64, n int) []byte {
	b := make([]byte, n)
	const period = 256
	for i := range min(n, period) {
		b[i] = byte(at*31 + int64(i))
	}
	for filled := period; filled < n; filled *= 2 {
		copy(b[filled:], b[:filled])
	}
	return b
}

// readsVersion reads a version of a key, a little at a time, and checks each byte. It reports
// whether the version was still there.
func readsVersion(b *Backend, key string, v foci.Version, pause func()) (there bool, err error) {
	id := foci.ObjectID(foci.Name{Bucket: "bucket", Key: key})
	rep, c, err := b.Open(&wire.Fetch{ID: id, From: v, To: v, Limit: 1, MaxBytes: foci.MaxPayload})
	if err != nil && foci.KindOf(err) == foci.Gone { // it was dropped between its row and its segment
		return false, nil
	}
	if err != nil || len(rep.Entries) == 0 {
		return false, err
	}
	defer func() { _ = c.Close() }()
	got := make([]byte, 0, c.Size())
	for len(got) < int(c.Size()) {
		var piece [40 << 10]byte
		n, err := c.ReadAt(piece[:min(len(piece), int(c.Size())-len(got))], int64(len(got)))
		got = append(got, piece[:n]...)
		if foci.KindOf(err) == foci.Gone && err != nil {
			return false, nil
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return true, err
		}
		pause()
	}
	if !bytes.Equal(got, pattern(v.Time, len(got))) {
		return true, fmt.Errorf("wrong bytes of %s at %v", key, v)
	}
	return true, nil
}

// churn is a backend whose keys are overwritten while others read them.
type churn struct {
	b          *Backend
	current    [6]atomic.Pointer[foci.Version]
	seen, gone atomic.Int64
}

func (c *churn) put(t *testing.T, i int) {
	t.Helper()
	r := storetest.Record(record.OpPut, fmt.Sprint("k", i%6), int64(1000+i), pattern(int64(1000+i), 10_000+i%3*70_000), nil)
	if _, err := storetest.Put(c.b, r); err != nil {
		t.Error(err)
	}
	c.current[i%6].Store(&r.Version)
}

// read reads the version of a key that is current, or was before it began.
func (c *churn) read(k int, pause time.Duration) error {
	key := fmt.Sprint("k", k)
	before := *c.current[k].Load()
	there, err := readsVersion(c.b, key, before, func() { time.Sleep(pause) })
	switch {
	case err != nil:
		return err
	case there:
		c.seen.Add(1)
	case *c.current[k].Load() == before:
		return fmt.Errorf("the current version %v of %s is not there", before, key)
	default:
		c.gone.Add(1)
	}
	_, rec, err := c.b.Query(foci.ObjectID(foci.Name{Bucket: "bucket", Key: key}), wire.MaxInline)
	if err == nil && rec != nil && !bytes.Equal(rec.Payload, pattern(rec.Version.Time, len(rec.Payload))) {
		err = fmt.Errorf("wrong bytes in the vote on %s", key)
	}
	return err
}

// TestReadersDuringCompaction has readers of current and of old versions while all is
// overwritten, copied and dropped. They see right bytes, or that an old version is gone.
func TestReadersDuringCompaction(t *testing.T) {
	testmain.Slow(t)
	o := compactOptions(vfs.NewCrashable())
	o.SegmentBytes, o.HistoryAge = 512<<10, -1
	c := &churn{b: open(t, o)}
	for i := range 12 {
		c.put(t, i)
	}
	stop := make(chan struct{})
	var readers sync.WaitGroup
	for w := range 4 {
		readers.Go(func() {
			for n := w; ; n++ {
				select {
				case <-stop:
					return
				default:
				}
				if err := c.read(n%6, time.Duration(w)*100*time.Microsecond); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for i := 12; i < testmain.Size(100, 160) && !t.Failed(); i++ {
		if c.put(t, i); i%4 == 0 {
			compactNow(t, c.b)
		}
	}
	close(stop)
	readers.Wait()
	s := c.b.Compaction().Stats()
	if s.Removed < 5 || s.Copied == 0 || c.seen.Load() == 0 {
		t.Errorf("%d read, %d gone: %+v", c.seen.Load(), c.gone.Load(), s)
	}
	t.Logf("%d read, %d gone: %+v", c.seen.Load(), c.gone.Load(), s)
	closeIt(t, c.b)
}

// TestContentFollowsAMove reads the rest of a record that was moved, twice, and then
// dropped: the right bytes, and then that it is gone.
func TestContentFollowsAMove(t *testing.T) {
	t.Parallel()
	o := compactOptions(vfs.NewCrashable())
	o.SegmentBytes, o.HistoryAge = 1<<20, -1
	b := open(t, o)
	put := func(key string, at int64) foci.Version {
		r := storetest.Record(record.OpPut, key, at, pattern(at, 300_000), nil)
		if _, err := storetest.Put(b, r); err != nil {
			t.Fatal(err)
		}
		return r.Version
	}
	at := int64(1000)
	move := func() { // overwrites what shares the segment, and fills others
		for range 4 {
			at++
			put("other", at)
		}
		compactNow(t, b)
	}
	put("other", at)
	v := put("key", at)
	where := func() (loc segment.Loc) {
		id := foci.ObjectID(foci.Name{Bucket: "bucket", Key: "key"})
		p, _, found, err := b.reader.Locate(&id, v)
		if err != nil || !found {
			t.Fatal(found, err)
		}
		return p.Loc
	}
	n, from := 0, where()
	there, err := readsVersion(b, "key", v, func() {
		if n++; n == 2 || n == 4 {
			move()
		}
	})
	if err != nil || !there || where() == from || n < 5 {
		t.Fatalf("read in %d pieces: %v, %v", n, there, err)
	}
	n = 0
	there, err = readsVersion(b, "key", v, func() {
		if n++; n == 2 {
			at++
			put("key", at)
			move()
		}
	})
	if err != nil || there {
		t.Fatalf("after it was dropped: %v, %v", there, err)
	}
	closeIt(t, b)
}
