package volume

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/mount"
)

const (
	// minPollPause is the shortest time between two polls.
	minPollPause = 100 * time.Millisecond
	// busyPollPause is the time between two polls while the file system changes. It is also
	// how long [Volume.Space] reuses a result.
	busyPollPause = time.Second
	// idlePollPause is the time between two polls of an idle volume.
	idlePollPause = 30 * time.Second
	// pollTimeout limits one poll.
	pollTimeout = 10 * time.Second
	// firstPollWait is how long Open waits for the first poll.
	firstPollWait = time.Second
)

// Space is the capacity of a file system, in bytes of one replica.
type Space struct {
	// Total is the bucket's quota, or the sum of Used and Free if that is less.
	Total int64
	// Free is how much may still be written, given the quota and the disks. It includes the space that the nodes
	// of a coded file system are about to free.
	Free int64
	// Used is the size of the bucket's objects. It includes deleted files that are still in the trash.
	Used int64
}

// spacePoller keeps an estimate of the space, so that the machine can refuse a write early. Otherwise the machine would
// accept data that the cluster later refuses.
type spacePoller struct {
	v       *Volume
	changed chan struct{} // changed reports that the usage has changed.
	urgent  chan struct{} // urgent asks for a poll as soon as possible.

	mu     sync.Mutex // guards the fields below
	space  Space
	at     time.Time     // at is when the last successful poll ended, or zero.
	err    error         // err is the error of the last poll.
	polled chan struct{} // polled is closed when the next poll ends.
}

func newSpacePoller(v *Volume) *spacePoller {
	p := &spacePoller{v: v, changed: make(chan struct{}, 1), urgent: make(chan struct{}, 1), polled: make(chan struct{})}
	if !v.readOnly {
		p.request()
	}
	return p
}

func (p *spacePoller) request() { wait.Signal(p.urgent) }

// loop polls until the volume stops. A read-only volume polls only on request.
func (p *spacePoller) loop() {
	ctx := p.v.ctx
	var due <-chan time.Time
	for changed, pause := p.changed, time.Duration(0); ; {
		select {
		case <-ctx.Done():
			return
		case <-changed:
			changed, due = nil, time.After(pause)
			continue
		case <-p.urgent:
		case <-due:
		}
		if pause = busyPollPause; p.poll() {
			pause = 0
		}
		if changed = p.changed; !p.v.readOnly {
			due = time.After(idlePollPause)
		}
		if p.v.sleep(ctx, minPollPause) != nil {
			return
		}
	}
}

// poll measures the space and passes it to the machine. It reports whether space is low.
func (p *spacePoller) poll() (low bool) {
	store := p.v.store
	ctx, cancel := context.WithTimeout(p.v.ctx, pollTimeout)
	defer cancel()
	before := store.stored.Load()
	space, report, err := measure(ctx, store.metadata, store.bucket)
	if err == nil && !p.v.readOnly {
		p.v.update(func(m *mount.Machine) {
			// The counters may lack the blocks that were stored during the poll.
			m.SetSpace(lessStored(report, int64(store.stored.Load()-before)))
		})
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err = err; err == nil {
		p.space, p.at = space, time.Now()
	}
	close(p.polled)
	p.polled = make(chan struct{})
	return err == nil && report.Free < mount.LowSpace
}

// lessStored subtracts stored bytes from a report: first from its free space, and then from its pending space.
func lessStored(r mount.SpaceReport, bytes int64) mount.SpaceReport {
	fromFree := min(bytes, r.Free)
	r.Free -= fromFree
	r.Pending = max(r.Pending-(bytes-fromFree), 0)
	return r
}

// measure returns the space of a bucket, for users and for the machine.
func measure(ctx context.Context, s *client.Session, bucket string) (Space, mount.SpaceReport, error) {
	if s == nil { // The volume is offline.
		return Space{}, mount.SpaceReport{}, mount.EOPNOTSUPP
	}
	usage, err := s.Usage(ctx, bucket)
	if err != nil {
		return Space{}, mount.SpaceReport{}, err
	}
	disks, err := s.FreeSpace(ctx, bucket)
	if err != nil {
		return Space{}, mount.SpaceReport{}, err
	}
	quota, err := s.EffectiveQuota(ctx, bucket)
	if err != nil {
		return Space{}, mount.SpaceReport{}, err
	}
	space, report := spaceOf(usage, disks, &quota)
	report.Coded = s.Client().Bucket(bucket).Erasure != nil
	return space, report, nil
}

// spaceOf combines the space of the disks with a quota, which may be nil.
func spaceOf(usage client.Usage, disks client.Space, quota *client.Quota) (Space, mount.SpaceReport) {
	used, diskFree := usage.TotalBytes(), disks.Free+disks.Pending
	space := Space{Total: used + min(diskFree, math.MaxInt64-used), Free: diskFree, Used: used}
	report := mount.SpaceReport{Full: mount.ENOSPC}
	if quota != nil && quota.Objects > 0 && usage.TotalObjects() >= quota.Objects {
		space.Free, report = 0, mount.SpaceReport{Full: mount.EDQUOT, Quota: used}
	}
	if quota != nil && quota.Bytes > 0 && quota.Bytes <= space.Total {
		space.Total, space.Free = quota.Bytes, min(max(quota.Bytes-used, 0), space.Free)
		report = mount.SpaceReport{Full: mount.EDQUOT, Quota: quota.Bytes, Excess: max(used-quota.Bytes, 0)}
	}
	if space.Free == 0 && diskFree == 0 {
		report = mount.SpaceReport{Full: mount.ENOSPC} // The disks have the stricter limit for saved pages.
	}
	report.Free = min(space.Free, disks.Free)
	report.Pending = space.Free - report.Free
	return space, report
}

// awaitFirst waits briefly for the first poll, so that a full file system refuses its first write.
func (p *spacePoller) awaitFirst(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, firstPollWait)
	defer cancel()
	_, _ = p.v.Space(ctx) // Without an estimate, the replicas still enforce the limits.
}

// Space returns the capacity of the file system. The result is normally at most about a second old. If the cluster does
// not respond, Space returns the last known result, or waits if it has none.
func (v *Volume) Space(ctx context.Context) (Space, error) {
	p := v.space
	for waited := false; v.ctx.Err() == nil; waited = true {
		p.mu.Lock()
		space, at, err, polled := p.space, p.at, p.err, p.polled
		p.mu.Unlock()
		switch {
		case !at.IsZero() && (waited || time.Since(at) < busyPollPause):
			return space, nil
		case waited && foci.KindOf(err) == foci.Denied:
			return Space{}, err
		}
		p.request()
		select {
		case <-polled:
		case <-v.ctx.Done():
		case <-ctx.Done():
			return Space{}, ctx.Err()
		}
	}
	return Space{}, context.Cause(v.ctx)
}
