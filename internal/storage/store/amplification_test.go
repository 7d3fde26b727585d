package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/compactor"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// overwrites puts keys at random, n times, through some writers.
func overwrites(t testing.TB, b *Backend, rng *rand.Rand, keys, n, size int, at *int64) {
	t.Helper()
	putMany(t, b, n, func() record.Record {
		*at++
		return storetest.Record(record.OpPut, fmt.Sprint("key", rng.IntN(keys)), *at, make([]byte, size), nil)
	})
}

// putMany puts n records, some at a time.
func putMany(t testing.TB, b *Backend, n int, next func() record.Record) {
	t.Helper()
	var wg sync.WaitGroup
	slots := make(chan struct{}, 64)
	for range n {
		r := next()
		slots <- struct{}{}
		wg.Add(1)
		b.Put(&wire.Store{Record: r}, func(_ bool, err error) {
			if err != nil {
				t.Error(err)
			}
			<-slots
			wg.Done()
		})
	}
	wg.Wait()
}

// TestWriteAmplification overwrites random keys until it has written several times the live data, and compacts
// meanwhile. Each byte may be written at most 2.5 times, and the log may take at most 1.6 times the live data.
func TestWriteAmplification(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("-short: it measures one goroutine")
	}
	const size = 1000
	keys, rounds, most, log := testmain.Size(500, 2000), testmain.Size(60, 120), 2.5, 1.6 // a round overwrites a twentieth of the keys
	o := compactOptions(vfs.NewCrashable())
	o.SegmentBytes, o.CompactGarbage = int64(keys)*(128<<10)/2000, 0
	b := open(t, o)
	defer closeIt(t, b)
	rng, at := rand.New(rand.NewPCG(1, 1)), int64(1000)
	overwrites(t, b, rng, keys, 3*keys, size, &at)
	compactNow(t, b)
	before, worst := b.Compaction().Stats(), 0.0
	for range rounds {
		overwrites(t, b, rng, keys, keys/20, size, &at)
		s := b.Compaction().Stats()
		worst = max(worst, float64(s.Log)/float64(s.Live))
		compactNow(t, b)
	}
	s := b.Compaction().Stats()
	written := float64(rounds * keys / 20 * (size + 120))
	amplified := 1 + float64(s.Copied-before.Copied)/written
	t.Logf("write amplification %.2f, at most %.2f times what lives", amplified, worst)
	if amplified > most || worst > log {
		t.Errorf("write amplification %.2f, want at most %.1f; the log took %.2f times what lives, want at most %.1f", amplified, most, worst, log)
	}
}

// BenchmarkCompaction measures how long puts take while compaction gives back the space
// of a store with 60 % garbage, and how much it writes for that.
//
//	go test ./internal/storage/store -run - -bench Compaction -benchtime 1x
func BenchmarkCompaction(b *testing.B) {
	for range b.N {
		quiet, _ := measuredPuts(b, false)
		busy, s := measuredPuts(b, true)
		b.ReportMetric(float64(quiet.Microseconds())/1000, "p99-ms")
		b.ReportMetric(float64(busy.Microseconds())/1000, "p99-ms-compacting")
		b.ReportMetric(float64(busy)/float64(quiet), "p99-ratio")
		b.ReportMetric(float64(s.Copied)/(1<<20), "MiB-copied")
		b.ReportMetric(float64(s.Freed)/(1<<20), "MiB-freed")
	}
}

// measuredPuts is the time within which 99 of 100 puts were done.
func measuredPuts(b *testing.B, compact bool) (p99 time.Duration, s compactor.Stats) {
	b.StopTimer()
	o := testOptions(nil)
	o.Dir, o.SegmentBytes, o.MemTableBytes, o.CacheBytes, o.CompactRate = b.TempDir(), 16*mib, 0, 0, 0
	o.NoCompaction = true
	s1 := open(b, o)
	defer func() { _ = s1.Close() }()
	const keys = 40_000
	rng, at := rand.New(rand.NewPCG(1, 1)), int64(1000)
	overwrites(b, s1, rng, keys, keys*5/2, 1000, &at) // about 60 % of it are garbage
	b.StartTimer()
	if compact {
		if err := s1.Compaction().Request(); err != nil {
			b.Fatal(err)
		}
	}
	var mu sync.Mutex
	var took []time.Duration
	var wg sync.WaitGroup
	end := time.Now().Add(10 * time.Second)
	for w := range 16 {
		wg.Go(func() {
			for i := 0; time.Now().Before(end); i++ {
				r := storetest.Record(record.OpPut, fmt.Sprint("new", w, "/", i), int64(1+i), make([]byte, 1000), nil)
				began := time.Now()
				if _, err := storetest.Put(s1, r); err != nil {
					b.Error(err)
					return
				}
				mu.Lock()
				took = append(took, time.Since(began))
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	slices.Sort(took)
	return took[len(took)*99/100], s1.Compaction().Stats()
}
