package diskcache

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci/internal/base/buffer"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func content(seed, size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(b) // never fails
	return b
}

// hungDisk has every key, but reads and writes only after released is closed.
type hungDisk struct {
	released chan struct{}
	reads    atomic.Int64
}

func (*hungDisk) prepare() (string, error) { return "/cache", nil }

func (d *hungDisk) read(_ *Key, start, end int) (*buffer.Buffer, error) {
	d.reads.Add(1)
	<-d.released
	return buffer.New(end - start), nil
}

func (d *hungDisk) write(context.Context, *Key, int, []byte) (occupancy, error) {
	<-d.released
	return occupancy{}, nil
}

func TestHungDiskDelaysOnlyOneRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &hungDisk{released: make(chan struct{})}
		c, err := open(d, Options{})
		must(t, err)
		began, data := time.Now(), make([]byte, MaxEntry)
		for range MaxQueued/MaxEntry + 3 {
			if c.Get(Key{}, 0, 1, SlotSize) != nil {
				t.Fatal("a hung disk gave a hit")
			}
			c.Put(Key{}, 0, data)
		}
		if s := c.Stats(); time.Since(began) != defaultPatience || d.reads.Load() != 1 || s.Timeouts != 1 || s.DroppedBytes != 3*MaxEntry {
			t.Errorf("after %v and %d reads of the disk: %+v", time.Since(began), d.reads.Load(), s)
		}
		if err := c.Store(t.Context(), Key{}, 0, data); err != errSlow {
			t.Errorf("Store: %v, want %v", err, errSlow)
		}
		c.Close()
		close(d.released)
		synctest.Wait()
		if c.Get(Key{}, 0, 1, SlotSize) == nil {
			t.Error("the disk has recovered, but is not used")
		}
	})
}

func TestPermitExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests, denied := 0, errors.New("denied")
		var refusal error
		p := NewPermit(time.Now(), func(context.Context) error {
			requests++
			return refusal
		})
		for i, step := range []struct {
			after    time.Duration
			refusal  error
			requests int
		}{{permitLifetime - 1, nil, 0}, {1, nil, 1}, {permitLifetime - 1, nil, 1}, {1, denied, 2}, {0, denied, 3}, {0, nil, 4}} {
			time.Sleep(step.after)
			refusal = step.refusal
			if err := p.Check(t.Context()); requests != step.requests || err != step.refusal {
				t.Fatalf("step %d: %v after %d requests", i, err, requests)
			}
		}
	})
}

func TestKeysKeepTheirPartsApart(t *testing.T) {
	if NewKey("ab", "c") == NewKey("a", "bc") || NewKey("a") == NewKey("a", "") {
		t.Error("different parts give the same key")
	}
}

// FuzzEntry overwrites and truncates an entry. The verified part must be a prefix of the original content.
func FuzzEntry(f *testing.F) {
	f.Add(uint(0), []byte{0xff, 0xff, 0xff, 0xff}, uint(1<<20))
	f.Add(uint(slotStride+3), []byte{1}, uint(slotStride+50))
	key, want := NewKey("entry"), content(1, SlotSize+100)
	original := newSlots(0, want)
	original.seal(&key)
	f.Fuzz(func(t *testing.T, at uint, patch []byte, size uint) {
		file := bytes.Join(original.vectors(), nil)
		copy(file[at%uint(len(file)):], patch)
		file = file[:min(size, uint(len(file)))]
		s := newSlots(0, make([]byte, contentIn(int64(len(file)))))
		for _, v := range s.vectors() {
			file = file[copy(v, file):]
		}
		if n, _ := s.verify(&key); !bytes.Equal(s.data[:n], want[:n]) {
			t.Errorf("%d bytes are accepted, but are wrong", n)
		}
	})
}

func FuzzUsage(f *testing.F) {
	f.Add((&usage{bytes: [shards]int64{3: 4096}, next: 7}).encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if u, ok := decodeUsage(b); ok && !bytes.Equal(u.encode(), b) {
			t.Errorf("%x decodes to %v", b, u)
		}
	})
}
