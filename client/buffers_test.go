package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestReadersKeepTheirBytes: readers pause while others read, give up, are closed
// by another goroutine, and have their requests sent twice, all in the same reused
// buffers. Each gets its own content. With the tag poison free buffers have another one.
func TestReadersKeepTheirBytes(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 3).dial(client.SessionOptions{})
		sizes := []int{100, 20 << 10, 64 << 10, 300 << 10, 4 << 20, twoChunks}
		var contents [][]byte
		for i := range testmain.Size(2, 3) * len(sizes) {
			b := random(sizes[i%len(sizes)], uint64(i))
			contents = append(contents, b)
			put(t, s, fmt.Sprint(i), b)
		}
		hasty := s.With(client.SessionOptions{Stall: 5 * time.Millisecond, Resends: 10}) // asks again, and may fail
		rounds := testmain.Size(6, 40)
		var wg sync.WaitGroup
		for g := range 8 {
			r := rand.New(rand.NewPCG(uint64(g), 1))
			from := s
			if g%2 > 0 {
				from = hasty
			}
			wg.Go(func() {
				for range rounds {
					at := r.IntN(len(contents))
					err := readInPieces(t.Context(), from, r, fmt.Sprint(at), contents[at])
					if err == errOtherBytes || err != nil && from == s {
						t.Errorf("%d bytes: %v", len(contents[at]), err)
					}
				}
			})
		}
		wg.Wait()
	})
}

var errOtherBytes = errors.New("other bytes")

// readInPieces reads an object, all of it or until it gives up, in one of several ways.
func readInPieces(ctx context.Context, s *client.Session, r *rand.Rand, key string, want []byte) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var from io.ReadCloser
	var err error
	switch r.IntN(3) {
	case 0:
		from, err = s.Get(ctx, name(key), client.GetOptions{})
	case 1:
		from, err = s.GetAsync(ctx, name(key), client.GetOptions{}, nil).Result()
	default:
		var obj *client.Object
		if obj, err = s.Open(ctx, name(key), client.OpenOptions{}); err == nil {
			defer obj.Close()
			from = obj.Range(0, -1)
		}
	}
	if err != nil {
		return err
	}
	defer from.Close()
	got := make([]byte, len(want)/2)
	if _, err := io.ReadFull(from, got); err != nil {
		return err
	}
	if !bytes.Equal(got, want[:len(got)]) {
		return errOtherBytes
	}
	time.Sleep(time.Duration(r.IntN(3)) * time.Millisecond) // others read meanwhile
	rest := &comparing{want: want[len(got):]}
	givenUp := r.IntN(3)
	switch givenUp {
	case 0:
		rest.pause = cancel
	case 1:
		rest.pause = func() { _ = from.Close() }
	}
	_, err = from.(io.WriterTo).WriteTo(rest)
	switch {
	case rest.wrong, err == nil && len(rest.want) > 0:
		return errOtherBytes
	case givenUp < 2:
		return nil
	}
	return err
}

// comparing is a writer that compares what it gets, after a pause.
type comparing struct {
	want  []byte
	wrong bool
	pause func()
}

func (c *comparing) Write(p []byte) (int, error) {
	if c.pause != nil {
		c.pause()
		time.Sleep(time.Millisecond) // others take what was freed too early
	}
	n := min(len(p), len(c.want))
	c.wrong = c.wrong || !bytes.Equal(p, c.want[:n])
	c.want = c.want[n:]
	return len(p), nil
}

// TestLongGetsAllocateLittle: three nodes and a client in one process read long contents in
// memory that they have had before.
func TestLongGetsAllocateLittle(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		if buffer.Poisoned {
			t.Skip("measures the binary without poison")
		}
		s := newCluster(t, 3).dial(client.SessionOptions{})
		for _, size := range []int{64 << 10, foci.MaxPayload} {
			key := fmt.Sprint(size)
			put(t, s, key, random(size, 1))
			read := func() {
				r, err := s.Get(t.Context(), name(key), client.GetOptions{})
				if err != nil {
					t.Fatal(err)
				}
				if n, err := r.WriteTo(io.Discard); err != nil || n != int64(size) {
					t.Fatalf("%d bytes, %v", n, err)
				}
				_ = r.Close()
			}
			least := allocated(testmain.Size[uint64](5, 100), read)
			t.Logf("a get of %d bytes allocates %d", size, least)
			if most := uint64(size/8 + 16<<10); least > most {
				t.Errorf("a get of %d bytes allocates %d, want at most %d", size, least, most)
			}
		}
	})
}

// TestLongPutsAllocateLittle: content that can be read only once, as that of an S3 request, is
// buffered in memory that is used again, in one record and in chunks.
func TestLongPutsAllocateLittle(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		if buffer.Poisoned {
			t.Skip("measures the binary without poison")
		}
		s := newCluster(t, 1).dial(client.SessionOptions{})
		for _, size := range []int{foci.MaxPayload, 2 * foci.MaxPayload} {
			content := random(size, 1)
			least := allocated(1, func() {
				if _, err := s.Put(t.Context(), name("key"), bytes.NewBuffer(content), int64(size), client.PutOptions{}); err != nil {
					t.Fatal(err)
				}
			})
			if most := uint64(size / 4); least > most {
				t.Errorf("a put of %d bytes allocates %d, want at most %d", size, least, most)
			}
		}
	})
}

// allocated returns the bytes that a call of do allocates, on average over so many times.
func allocated(times uint64, do func()) uint64 {
	least := uint64(1 << 62) // of some tries: other things run in the process
	for range 5 {
		var before, after runtime.MemStats
		do()
		runtime.ReadMemStats(&before)
		for range times {
			do()
		}
		runtime.ReadMemStats(&after)
		least = min(least, (after.TotalAlloc-before.TotalAlloc)/times)
	}
	return least
}
