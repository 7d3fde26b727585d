package soak

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/bucketcheck"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// slowWait is the interval at which a wait prints its reason.
const slowWait = 30 * time.Second

var errNoView = errors.New("the monitor has not read the status yet")

// await waits until check accepts a view that is newer than the call. It calls check once for each view. It ends the
// test if check finds a violation, or if another goroutine has failed the test.
func (s *soak) await(what string, check func(*view) error) {
	s.t.Helper()
	checked, err := time.Now(), errNoView
	reported := checked
	testwait.Until(s.t, patience, what, func() error {
		for _, c := range s.load.churns {
			must(s.t, c.Wrong())
		}
		if s.t.Failed() {
			s.t.FailNow()
		}
		if v := s.monitor.observed().view; v.began.After(checked) {
			checked, err = v.began, check(&v)
		}
		if isViolation(err) {
			s.t.Fatalf("%s: %v", what, err)
		}
		if err != nil && time.Since(reported) > slowWait {
			reported = time.Now()
			s.logf("  still waiting until %s: %v", what, err)
		}
		return err
	})
}

// backend returns the report of the backend on a disk, or nil.
func (v *view) backend(d *disk) *report.BackendReport {
	for _, n := range v.nodes {
		if n.Node == nil {
			continue
		}
		for _, b := range slices.Concat(n.Node.Backends, n.Vacant) {
			if b.Dir == d.dir {
				return &b
			}
		}
	}
	return nil
}

// owns reports whether the layout gives token ranges to a disk.
func (v *view) owns(d *disk) bool {
	all := v.layout.Backends
	i := slices.IndexFunc(all, func(b topology.LayoutBackend) bool { return b.Dir == d.dir })
	return i >= 0 && slices.ContainsFunc(all, func(b topology.LayoutBackend) bool {
		return (b.ID == all[i].ID || b.Disk == all[i].ID) && b.Share > 0
	})
}

// serves returns an error unless the backend on a disk reports that it is in order.
func (v *view) serves(d *disk) error {
	b := v.backend(d)
	switch {
	case b == nil:
		return fmt.Errorf("no node reports the disk %s", d.name)
	case b.Disk != "" || b.NotReady != "" || b.ReadOnly != "" || b.Failing != "":
		return fmt.Errorf("the disk %s does not serve: %q", d.name, []string{b.Disk, b.NotReady, b.ReadOnly, b.Failing})
	case b.Damaged > 0 || b.IndexWrong != "" || b.Unconfirmed > 0:
		return fmt.Errorf("the disk %s has %d damaged records, %d unconfirmed objects and the index error %q", d.name, b.Damaged, b.Unconfirmed, b.IndexWrong)
	}
	return nil
}

// usesAllBut returns an error unless the data is on all disks except the absent disks, and every keeper is up.
func (s *soak) usesAllBut(v *view, absent []*disk) error {
	if len(v.layout.Moves) > 0 {
		return fmt.Errorf("data is moving: %+v", v.layout.Moves)
	}
	for _, d := range s.disks {
		isPresent := !slices.Contains(absent, d)
		if v.owns(d) != isPresent {
			return fmt.Errorf("the disk %s is present: %t, but owns ranges: %t; its report is %+v", d.name, isPresent, !isPresent, v.backend(d))
		}
		if err := v.serves(d); isPresent && err != nil {
			return err
		}
	}
	if keepers := v.layout.Keepers; len(keepers) != 3 || slices.ContainsFunc(keepers, func(k topology.KeeperStatus) bool { return !k.Up || !k.Joined }) {
		return fmt.Errorf("the keepers are %+v", keepers)
	}
	return nil
}

// awaitRedundancy waits until the cluster has full redundancy without the absent disks, and then compares it with the models.
func (s *soak) awaitRedundancy(absent ...*disk) {
	s.t.Helper()
	s.await("the cluster uses exactly the working disks", func(v *view) error { return s.usesAllBut(v, absent) })
	began := time.Now()
	// The census comes before the reads, which would repair replicas.
	for _, bucket := range []string{replicatedBucket, codedBucket, versionedBucket, lockedBucket, fileSystem} {
		s.awaitCensus(bucket)
	}
	s.compareLedgers(s.client)
	s.logf("  redundancy is complete on %d disks; the checks took %v", len(s.disks)-len(absent), time.Since(began).Round(time.Second))
}

// awaitCensus waits until every group has its copy or shard of each version in a bucket. A write in progress has not
// reached every group, so the wait ends when each version has been complete in at least one census.
func (s *soak) awaitCensus(bucket string) {
	s.t.Helper()
	var incomplete map[string]bucketcheck.Result
	census := func(*view) error {
		found := map[string]bucketcheck.Result{}
		sum, err := bucketcheck.Run(s.t.Context(), s.observer, bucketcheck.Options{Bucket: bucket, Timeout: time.Minute}, func(r bucketcheck.Result) error {
			id := r.Key + " " + string(r.Version)
			if _, ok := incomplete[id]; (ok || incomplete == nil) && (r.State != bucketcheck.Healthy || r.Lacking > 0) {
				found[id] = r
			}
			return nil
		})
		switch {
		case err != nil:
			return err
		case len(sum.Unavailable) > 0 || sum.Partial || len(sum.Versions) == 0:
			return fmt.Errorf("the census is incomplete: %+v", sum)
		}
		if incomplete = found; len(found) > 0 {
			return fmt.Errorf("these versions lack copies or shards: %+v", slices.Collect(maps.Values(found)))
		}
		return nil
	}
	if census(nil) != nil {
		s.await("every group has its part of the bucket "+bucket, census)
	}
}

// compareLedgers compares the items in a cluster with the models. It repeats a comparison that has timed out.
func (s *soak) compareLedgers(cl *client.Client) {
	s.t.Helper()
	for _, l := range s.load.ledgers {
		testwait.Until(s.t, patience, "the items of "+l.name+" can be read", func() error {
			err := l.compare(s.t.Context(), cl)
			if isViolation(err) {
				s.t.Fatalf("%s: %v", l.name, err)
			}
			return err
		})
	}
}

// awaitProgress waits until each worker has completed the given number of further operations.
func (s *soak) awaitProgress(operations int64) {
	s.t.Helper()
	before := map[string]int64{}
	for name, count := range s.load.progress {
		before[name] = count()
	}
	s.await("every worker makes progress", func(*view) error {
		for name, count := range s.load.progress {
			if done := count() - before[name]; done < operations {
				return fmt.Errorf("the worker %s has completed %d operations, want %d", name, done, operations)
			}
		}
		return nil
	})
}

// awaitPermanentItems waits until the ledgers have had the time to add their permanent items.
func (s *soak) awaitPermanentItems() {
	s.t.Helper()
	s.awaitProgress(int64(permanentItems * s.pace / s.uploadInterval()))
}
