package soak

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// The limits of the garbage, for the whole cluster. A cluster that frees nothing exceeds each limit within an hour.
const (
	maxDiskBytes    = 1 << 30
	maxIndexObjects = 8000 // maxIndexObjects counts every replica, but excludes the permanent records.
	maxTombstones   = 800  // maxTombstones applies to each bucket, and counts each deleted key once.
	// maxUploadAges is the number of upload ages after which an abandoned upload must have been freed.
	maxUploadAges = 4
)

// totals are sums over the processes and the backends of the nodes.
type totals struct {
	cpu                  time.Duration
	renewals, tombstones int64
	compactedBytes       int64
	logBytes, liveBytes  int64
	indexObjects         int64
	scrubs, fewestScrubs int64 // fewestScrubs is the count of the disk with the fewest scrubs.
}

func (s *soak) totalsOf(o *observations) totals {
	sum := totals{fewestScrubs: math.MaxInt64}
	for r, report := range o.reports {
		sum.cpu += report.Processor
		sum.renewals += o.certificates[r].count - 1
		sum.tombstones += int64(report.Destroyed)
		for _, b := range report.Backends {
			sum.compactedBytes += int64(b.Freed)
		}
	}
	for _, d := range s.disks {
		sum.scrubs, sum.fewestScrubs = sum.scrubs+o.scrubs[d.dir].count, min(sum.fewestScrubs, o.scrubs[d.dir].count)
		if b := o.view.backend(d); b != nil {
			sum.logBytes, sum.liveBytes = sum.logBytes+int64(b.LogBytes), sum.liveBytes+int64(b.LiveBytes)
			sum.indexObjects += int64(b.Objects)
		}
	}
	return sum
}

func (s *soak) printProgress() {
	o := s.monitor.observed()
	if o.view.layout == nil {
		return
	}
	tombstones, _ := s.heldTombstones("") // A failed listing only makes the line incomplete.
	sum, elder := s.totalsOf(&o), o.usage[s.elder.name]
	succeeded, failed := s.load.operations()
	s.logf("progress: %d operations (%d failed), epoch %d, %d backups, %d scrubs, %d renewals, %d tombstones destroyed; "+
		"logs %d MiB (%d live), %d index objects (%d permanent), tombstones %v; "+
		"%s has %d MiB and %d files; the nodes use %.2f cores",
		succeeded, failed, o.view.layout.Epoch, o.backups.count, sum.scrubs, sum.renewals, sum.tombstones,
		sum.logBytes>>20, sum.liveBytes>>20, sum.indexObjects, s.permanentRecords(), tombstones,
		s.elder.name, elder.memory>>20, elder.files, sum.cpu.Seconds()/time.Since(s.began).Seconds())
}

// heldUploads returns the number of abandoned uploads that the cluster still stores.
func (s *soak) heldUploads() (int64, error) {
	u, err := s.client.Session(client.SessionOptions{}).Usage(s.t.Context(), uploadsBucket)
	if err == nil && u.Estimated {
		err = fmt.Errorf("the usage of the bucket %s is only an estimate", uploadsBucket)
	}
	return u.ChunkBytes / abandonedSize, err
}

// heldTombstones returns the number of tombstones with a key prefix in each bucket that destroys them.
func (s *soak) heldTombstones(prefix string) (map[string]int64, error) {
	held := map[string]int64{}
	for _, bucket := range []string{replicatedBucket, codedBucket, versionedBucket, fileSystem} {
		for item, err := range s.client.Session(client.SessionOptions{}).List(s.t.Context(), bucket, client.ListOptions{Prefix: prefix, Removed: true}) {
			if err != nil {
				return held, err
			}
			if item.Removed {
				held[bucket]++
			}
		}
	}
	return held, nil
}

// permanentRecords estimates the small records that Foci never removes, counting every replica. A freed upload leaves its
// emptied chunk and its reference record. A deleted version under object lock leaves its lock record and its erasure.
func (s *soak) permanentRecords() int64 {
	puts := func(worker string) int64 { return s.load.progress[worker]() / 2 }
	uploads := 3 * 2 * s.load.abandoned.Load()
	chunked := 6 * 2 * (puts(codedBucket) + puts(versionedBucket)) / chunkedEvery
	locks := 3 * (puts(lockedBucket) + puts(lockedBucket)/versionsPerKey)
	return uploads + chunked + locks
}

// checkGarbage fails if the cluster stores more than the limits allow. Every disk must be mounted.
func (s *soak) checkGarbage() error {
	var used int64
	for _, d := range s.disks {
		bytes, err := d.used()
		if err != nil {
			return err
		}
		used += bytes
	}
	held, errUploads := s.heldUploads()
	tombstones, errTombstones := s.heldTombstones("")
	if err := errors.Join(errUploads, errTombstones); err != nil {
		return err
	}
	for bucket, n := range tombstones {
		if n > maxTombstones {
			return fmt.Errorf("the bucket %s has %d tombstones, want at most %d", bucket, n, maxTombstones)
		}
	}
	o := s.monitor.observed()
	objects, maxHeld := s.totalsOf(&o).indexObjects-s.permanentRecords(), int64(maxUploadAges*uploadAge/s.uploadInterval())
	if used > maxDiskBytes || objects > maxIndexObjects || held > maxHeld {
		return fmt.Errorf("the disks hold %d MiB, %d index objects and %d abandoned uploads, want at most %d, %d and %d",
			used>>20, objects, held, maxDiskBytes>>20, maxIndexObjects, maxHeld)
	}
	s.peakDiskBytes, s.peakIndexObjects = max(s.peakDiskBytes, used), max(s.peakIndexObjects, objects)
	return nil
}

// probeCount is the number of tombstones that writeProbes writes into a bucket. Every disk gets some of them.
const probeCount = 64

// writeProbes writes the tombstones that awaitCollection waits for. It removes keys that never existed. The tombstone of
// a real object would stay until the segments with the object's older records have enough garbage to be compacted.
func (s *soak) writeProbes() {
	for _, bucket := range []string{replicatedBucket, codedBucket} {
		for i := range probeCount {
			_, err := s.client.Session(client.SessionOptions{Timeout: patience}).Remove(s.t.Context(), foci.Name{Bucket: bucket, Key: fmt.Sprint("probes/", i)})
			must(s.t, err)
		}
	}
}

// awaitCollection checks that garbage collection works on all disks after the faults. Unlike checkGarbage, it needs no
// estimate. Only a long run waits for the abandoned uploads, which are freed only after uploadAge.
func (s *soak) awaitCollection() {
	s.await("the garbage of the stopped workload is gone", func(*view) error {
		tombstones, errTombstones := s.heldTombstones("probes/")
		uploads, errUploads := s.heldUploads()
		if err := errors.Join(errTombstones, errUploads); err != nil {
			return err
		}
		if len(tombstones) > 0 || s.duration > 0 && uploads > 0 {
			return fmt.Errorf("the cluster holds the tombstones %v and %d abandoned uploads", tombstones, uploads)
		}
		return nil
	})
}

// count is the evidence that periodic work has run.
type count struct {
	what      string
	got, want int64
}

func (s *soak) counts() ([]count, error) {
	abandoned := s.load.abandoned.Load() // A later count would mistake new uploads for freed uploads.
	held, err := s.heldUploads()
	var expired int64
	for _, text := range s.readLogs() {
		expired += int64(bytes.Count(text, []byte("closing a channel because its certificate is no longer valid")))
	}
	o := s.monitor.observed()
	sum := s.totalsOf(&o)
	return []count{
		{"tombstones destroyed", sum.tombstones, s.passes(tombstoneAge)},
		{"abandoned uploads freed", abandoned - held, s.passes(s.uploadInterval())},
		{"scrubs of the least scrubbed disk", sum.fewestScrubs, s.passes(scrubPeriod)},
		{"complete backups", o.backups.count, s.passes(s.backupPeriod)},
		{"renewals of the nodes' certificates", sum.renewals, nodeCount * s.passes(certificateLifetime)},
		{"renewals of the client's certificate", o.credential.count - 1, s.passes(certificateLifetime)},
		{"channels closed for an expired certificate", expired, s.passes(2 * certificateLifetime)},
		{"MiB of segments compacted", sum.compactedBytes >> 20, s.passes(time.Minute)},
	}, err
}

// awaitCounts waits until every period has passed often enough, and prints the counts.
func (s *soak) awaitCounts() {
	var all []count
	s.await("every period has passed often enough", func(*view) (err error) {
		all, err = s.counts()
		for _, c := range all {
			if err == nil && c.got < c.want {
				err = fmt.Errorf("%s: %d, want at least %d", c.what, c.got, c.want)
			}
		}
		return err
	})
	for _, c := range all {
		s.logf("summary: %s: %d (required: %d)", c.what, c.got, c.want)
	}
}

func (s *soak) printSummary() {
	o := s.monitor.observed()
	succeeded, failed := s.load.operations()
	s.logf("summary: seed %d, %d operations (%d failed), epoch %d", s.seed, succeeded, failed, o.view.layout.Epoch)
	for _, f := range allFaults {
		if times := s.recoveries[f.name]; len(times) > 0 {
			var longest time.Duration
			for _, d := range times {
				longest = max(longest, d)
			}
			s.logf("summary: %s: %d times, the longest took %v", f.name, len(times), longest.Round(time.Second))
		}
	}
	s.logf("summary: the largest process had %d MiB of memory, and the most open files were %d", o.peak.memory>>20, o.peak.files)
	s.logf("summary: between faults, the disks held at most %d MiB and %d index objects besides the permanent records", s.peakDiskBytes>>20, s.peakIndexObjects)
	s.logf("summary: the nodes used %v of CPU time", s.totalsOf(&o).cpu.Round(time.Second))
}
