package volume

import (
	"testing"

	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const mib = 1 << 20

func blockID(n int) fsformat.BlockID { return fsformat.BlockID{Session: 1, Seq: uint64(n)} }

func TestCacheFetchesEachRangeOnce(t *testing.T) {
	c := newBlockCache(mib)
	acquire := func(start, end, wantStart, wantEnd int, wantNew bool) *span {
		t.Helper()
		s, isNew := c.acquire(blockID(0), start, end)
		if s.start != wantStart || s.end != wantEnd || isNew != wantNew {
			t.Fatalf("%d to %d: got %d to %d, new: %v", start, end, s.start, s.end, isNew)
		}
		return s
	}
	middle := acquire(fetchAlign+1, fetchAlign+2, fetchAlign, 2*fetchAlign, true)
	acquire(fetchAlign, mib, fetchAlign, 2*fetchAlign, false)
	acquire(0, mib, 0, fetchAlign, true)
	c.complete(middle, nil, mount.Unavailable)
	acquire(fetchAlign, mib, fetchAlign, mib, true) // A failure is not cached.
}

func TestCacheIsBounded(t *testing.T) {
	c := newBlockCache(4 * mib)
	c.add(blockID(0), make([]byte, mib))
	held, _ := c.acquire(blockID(1), 0, mib)
	for i := 2; i < 20; i++ {
		c.add(blockID(i), make([]byte, 10, mib))
		if _, isNew := c.acquire(blockID(0), 0, 1); isNew {
			t.Fatal("the most recently used block was evicted")
		}
		if bytes, _, _ := c.stats(); bytes > 4*mib {
			t.Fatalf("the cache has %d bytes", bytes)
		}
	}
	if c.blocks.Len() > 4 {
		t.Errorf("the cache has %d blocks", c.blocks.Len())
	}
	// A span that was evicted during its fetch serves its reader, and is not counted.
	c.complete(held, buffer.Tight(mib), mount.OK)
	c.clear()
	if bytes, _, _ := c.stats(); bytes != 0 || held.refs.Load() != 1 {
		t.Errorf("the empty cache has %d bytes, and the span has %d references", bytes, held.refs.Load())
	}
}

func TestStream(t *testing.T) {
	const stripe, read = 4 * mib, 128 << 10
	var s stream
	var ahead, dropped int64
	for i := range int64(1024) {
		off := i * read
		if i > 1 { // The kernel may reorder its reads.
			off = (i ^ 1) * read
		}
		if from, to := s.advance(off, read, stripe, maxWindow); from < to {
			if from < ahead || to > s.next+maxWindow || i > 8 && (from != ahead || to%stripe != 0) {
				t.Fatalf("read %d: the range %d to %d follows %d", i, from, to, ahead)
			}
			ahead = to
		}
		if from, to := s.drop(stripe, 64*mib); from < to {
			if from < 56*mib || to > off {
				t.Fatalf("read %d: the range %d to %d is dropped", i, from, to)
			}
			dropped += to - from
		}
	}
	if ahead < s.next+maxWindow-stripe || dropped < 60*mib {
		t.Errorf("at %d, the stream has read ahead to %d and dropped %d bytes", s.next, ahead, dropped)
	}
	for _, off := range []int64{mib, 900 * mib, 2 * mib, 3 * mib} {
		if from, to := s.advance(off, 4096, stripe, maxWindow); from < to {
			t.Errorf("a random read at %d reads ahead", off)
		}
	}
}
