package console

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"runtime"
	"runtime/metrics"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testcluster"
)

// newBenchCluster is like newCluster in real time.
func newBenchCluster(b *testing.B, n int) *testCluster {
	return &testCluster{testcluster.StartInRealTime(b, withKey(testcluster.Config{Tables: testcluster.Nodes(n)}))}
}

var folderKeys = flag.Int("keys", 1_000_000, "number of keys in the bucket of BenchmarkFolder")

// BenchmarkFolder opens folders of a large bucket on three nodes. Half of the keys are in one folder, and
// the others are spread over 1,000 folders. Besides the mean, it reports the slowest page.
func BenchmarkFolder(b *testing.B) {
	f := newBenchCluster(b, 3).console(b, "*=rw")
	f.putObjects(b, *folderKeys, "x", func(i int) objectRef {
		if i%2 == 0 {
			return refOf("large", fmt.Sprintf("flat/%08d", i))
		}
		return refOf("large", fmt.Sprintf("tree/%04d/%08d", i/2%1000, i))
	})
	for _, c := range []struct {
		name string
		q    folderQuery
	}{
		{"top", folderQuery{}},
		{"objects", folderQuery{Prefix: "flat/"}},
		{"objects-middle", folderQuery{Prefix: "flat/", After: fmt.Sprintf("flat/%08d", *folderKeys/2)}},
		{"folders", folderQuery{Prefix: "tree/"}},
	} {
		c.q.Bucket = "large"
		b.Run(c.name, func(b *testing.B) {
			var slowest time.Duration
			for b.Loop() {
				began := time.Now()
				f.get(b, c.q.URL()).want(b, http.StatusOK, `id="objects"`)
				slowest = max(slowest, time.Since(began))
			}
			b.ReportMetric(slowest.Seconds()*1000, "max-ms")
		})
	}
}

// BenchmarkUpload uploads files of two sizes, and reports the largest live heap during each upload. The heap
// includes that of the node, which runs in the same process.
func BenchmarkUpload(b *testing.B) {
	f := newBenchCluster(b, 1).console(b, "*=rw")
	for _, size := range []int64{256 << 20, 2 << 30} {
		b.Run(fmt.Sprintf("%dMiB", size>>20), func(b *testing.B) {
			b.SetBytes(size)
			runtime.GC()
			content := &heapWatcher{Reader: rand.NewChaCha8([32]byte{})}
			for b.Loop() {
				req, _ := http.NewRequest("POST", f.url(uploadURL(refOf("large", "file"))+"&replace=1"), io.LimitReader(content, size))
				req.ContentLength = size
				req.Header.Set(csrfHeader, f.site.guard.csrf)
				resp, err := f.http.Do(req)
				if err != nil {
					b.Fatal(err)
				}
				reply, _ := io.ReadAll(resp.Body)
				_ = resp.Body.Close()
				response{Status: resp.StatusCode, Body: string(reply)}.want(b, http.StatusOK, `"outcome":"stored"`)
			}
			b.ReportMetric(float64(content.peak)/(1<<20), "peak-heap-MiB")
		})
	}
}

// heapWatcher samples the size of the live heap at each read.
type heapWatcher struct {
	io.Reader
	peak uint64
}

func (h *heapWatcher) Read(p []byte) (int, error) {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	h.peak = max(h.peak, sample[0].Value.Uint64())
	return h.Reader.Read(p)
}
