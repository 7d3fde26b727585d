package store

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/foci-store/foci/internal/base/usage"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// BenchmarkSweep measures the processor time of compaction for each record of a log: of
// small objects that were all removed, and of those that were overwritten at random.
//
//	go test ./internal/storage/store -run - -bench Sweep -benchtime 1x
func BenchmarkSweep(b *testing.B) {
	const keys = 100_000
	b.Run("removed", func(b *testing.B) {
		sweeps(b, 2*keys, func(i int) record.Record {
			op, content := record.OpPut, make([]byte, 1000)
			if i >= keys {
				op, content = record.OpRemove, nil
			}
			return storetest.Record(op, fmt.Sprint("key", i%keys), int64(1+i), content, nil)
		})
	})
	b.Run("overwritten", func(b *testing.B) {
		rng := rand.New(rand.NewPCG(1, 1))
		sweeps(b, 3*keys, func(i int) record.Record {
			return storetest.Record(record.OpPut, fmt.Sprint("key", rng.IntN(keys)), int64(1+i), make([]byte, 1000), nil)
		})
	})
}

func sweeps(b *testing.B, records int, next func(i int) record.Record) {
	for range b.N {
		o := testOptions(nil)
		o.Dir, o.SegmentBytes, o.MemTableBytes, o.CacheBytes = b.TempDir(), 32*mib, 0, 0
		o.CompactRate, o.HistoryAge = -1, -1
		s := open(b, o)
		i := 0
		putMany(b, s, records, func() record.Record {
			i++
			return next(i - 1)
		})
		began := usage.Processor()
		if err := s.Compaction().Run(); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(float64((usage.Processor()-began).Microseconds())/float64(records), "cpu-µs/record")
		_ = s.Close()
	}
}
