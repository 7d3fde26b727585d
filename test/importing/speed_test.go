package importing

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
)

var (
	smallObjects = flag.Int("small", 1000, "number of objects of 4 KiB for TestSpeed")
	largeObjects = flag.Int("large", 4, "number of objects of 32 MiB for TestSpeed")
)

// TestSpeed compares foci import with rclone copy, at the same concurrency and with rclone's default. The programs
// take turns, and each run copies into a new bucket. The test prints the median times.
func TestSpeed(t *testing.T) {
	if os.Getenv("FOCI_IMPORT_SPEED") == "" {
		t.Skip("this measurement needs an idle machine: set FOCI_IMPORT_SPEED=1")
	}
	w := startWorld(t)
	w.addStore(t, "direct", w.minio.URL)
	for _, c := range []struct {
		bucket      string
		count, size int
	}{{"small", *smallObjects, 4 << 10}, {"large", *largeObjects, 32 << 20}} {
		s, data := w.scenario(t, c.bucket), random(c.size)
		s.from.create(false)
		for i := range c.count {
			s.from.putWith(fmt.Sprintf("%02d/%d", i%30, i), data, minio.PutObjectOptions{DisableContentSha256: true})
		}
		programs := []struct {
			name  string
			copy  func(to string)
			times []time.Duration
		}{
			{name: "foci import", copy: func(to string) { w.foci(t, "import", "direct/"+c.bucket, to) }},
			{name: "rclone copy --transfers 16", copy: func(to string) { w.rclone(t, "copy", "--transfers=16", "minio:"+c.bucket, "foci:"+to) }},
			{name: "rclone copy", copy: func(to string) { w.rclone(t, "copy", "minio:"+c.bucket, "foci:"+to) }},
		}
		for round := range 3 {
			for i := range programs {
				began := time.Now()
				programs[i].copy(fmt.Sprintf("%s-%d-%d", c.bucket, round, i))
				programs[i].times = append(programs[i].times, time.Since(began).Round(10*time.Millisecond))
			}
		}
		for _, p := range programs {
			slices.Sort(p.times)
			t.Logf("%d objects of %d KiB, %s: %v (all runs: %v)", c.count, c.size>>10, p.name, p.times[1], p.times)
		}
	}
}
