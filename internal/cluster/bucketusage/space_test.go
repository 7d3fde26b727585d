package bucketusage

import (
	"testing"

	"github.com/foci-store/foci"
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

func TestLimitedDisksDoNotShareTheirSpace(t *testing.T) {
	disk := wire.DiskSpace{ID: 1, Total: 1000, Free: 1000}
	got := estimate([]diskReport{{disk: disk, limited: foci.BackendID{1}, share: 1}, {disk: disk, limited: foci.BackendID{2}, share: 1}})
	if got.Free != 1000*contentShare {
		t.Errorf("got %+v, want the space of one limit", got)
	}
}

func TestEstimateOfPendingSpace(t *testing.T) {
	backend := func(disk, free uint64, garbage, shrinking float64) diskReport {
		return diskReport{disk: wire.DiskSpace{ID: disk, Total: 1000, Free: free}, share: 0.25, garbage: garbage, shrinking: shrinking}
	}
	for name, c := range map[string]struct {
		reports       []diskReport
		free, pending float64
	}{
		"full copies fill the disks": {[]diskReport{backend(1, 0, 500, 300), backend(2, 100, 200, 400)}, 0, 2800},
		"one disk is really full":    {[]diskReport{backend(1, 0, 500, 300), backend(2, 0, 0, 0)}, 0, 0},
		"two backends on a disk":     {[]diskReport{backend(1, 100, 200, 0), backend(1, 100, 100, 0)}, 200, 600},
		"more than the disk":         {[]diskReport{backend(1, 500, 900, 0)}, 2000, 2000},
		"a backend is down":          {withoutShrinking([]diskReport{backend(1, 0, 100, 700)}), 0, 400},
	} {
		got := estimate(c.reports)
		if d, e := got.Free-int64(c.free*contentShare), got.Pending-int64(c.pending*contentShare); d*d > 1 || e*e > 4 {
			t.Errorf("%s: %+v, want %v of %v and %v", name, got, contentShare, c.free, c.pending)
		}
	}
}
