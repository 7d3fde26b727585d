package bucketusage

import (
	"testing"

	"github.com/foci-store/foci/internal/protocol/wire"
)

func TestEstimateFollowsTheFirstFullDisk(t *testing.T) {
	backend := func(disk, free uint64, share float64) diskReport {
		return diskReport{disk: wire.DiskSpace{ID: disk, Total: 6000, Free: free}, share: share}
	}
	for name, c := range map[string]struct {
		reports     []diskReport
		total, free float64
	}{
		"three disks":              {[]diskReport{backend(1, 900, 1), backend(2, 300, 1), backend(3, 600, 1)}, 6000, 300},
		"three replicas on a disk": {[]diskReport{backend(1, 900, 1), backend(1, 900, 1), backend(1, 900, 1)}, 2000, 300},
		"unequal shares":           {[]diskReport{backend(1, 100, 0.25), backend(2, 600, 0.75)}, 8000, 400},
		"one full disk":            {[]diskReport{backend(1, 0, 0.5), backend(2, 600, 0.5)}, 12000, 0},
	} {
		got := estimate(c.reports)
		if d, e := got.Total-int64(c.total*contentShare), got.Free-int64(c.free*contentShare); d*d > 1 || e*e > 1 {
			t.Errorf("%s: %+v, want %v of %v and %v", name, got, contentShare, c.total, c.free)
		}
	}
}
