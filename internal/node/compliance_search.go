package node

import (
	"cmp"
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/objectlock"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	searchPatience = 3 * time.Second // searchPatience is how long a request waits for a search.
	// searchKept is how long the result of a slower search stays available for a repeated request.
	searchKept    = 5 * time.Minute
	maxLockRecord = 1 << 10
)

// complianceSearch is a search of one bucket's lock records on this node.
type complianceSearch struct {
	done chan struct{} // done is closed when the locked field is set.
	// locked reports, for each backend that was searched, whether it has a compliance lock.
	locked map[*store.Backend]bool
}

// searchCompliance reports whether this node's backends know a version of the bucket under compliance retention. The
// search of a large bucket outlasts the timeout of a request, so the search continues in the background.
func (ls *layoutService) searchCompliance(bucket string) status.Compliance {
	if !ls.isLocked(bucket) {
		return status.Compliance{}
	}
	entry, running := ls.searches.LoadOrStore(bucket, &complianceSearch{done: make(chan struct{})})
	s, began := entry.(*complianceSearch), time.Now()
	if !running {
		ls.tasks.Go(func() {
			defer close(s.done)
			if s.locked = ls.readLockRecords(bucket); time.Since(began) < searchPatience {
				ls.searches.Delete(bucket)
			} else {
				time.AfterFunc(searchKept, func() { ls.searches.Delete(bucket) })
			}
		})
	}
	select {
	case <-s.done:
		return ls.currentCompliance(bucket, s.locked)
	case <-time.After(searchPatience):
		return status.Compliance{Searching: true}
	}
}

// currentCompliance combines the result of a search with the locks that were stored since the search began.
// A backend that has failed or was reopened since then does not count as clear.
func (ls *layoutService) currentCompliance(bucket string, locked map[*store.Backend]bool) (result status.Compliance) {
	for id, b := range ls.backends.list() {
		switch found, searched := locked[b.Backend]; {
		case found, b.RecentCompliance(bucket).After(time.Now()):
			return status.Compliance{Found: true}
		case searched && ls.isSearchable(b):
			result.Clear = append(result.Clear, id)
		}
	}
	return result
}

func (ls *layoutService) isSearchable(b servedBackend) bool {
	return cmp.Or(ls.failureOf(b), ls.backends.detector.Refusal(b.ID())) == nil
}

// readLockRecords searches the backends until it finds a compliance lock.
func (ls *layoutService) readLockRecords(bucket string) map[*store.Backend]bool {
	locked := make(map[*store.Backend]bool)
	for id, b := range ls.backends.list() {
		if !ls.isSearchable(b) {
			continue
		}
		found, err := holdsComplianceLock(ls.running, b.Backend, bucket, time.Now())
		if err != nil {
			ls.log.Warn("cannot search a backend for compliance retention", "backend", id.Short(), "bucket", bucket, "err", err)
		} else if locked[b.Backend] = found; found {
			break
		}
	}
	return locked
}

// holdsComplianceLock reports whether a backend has a lock record whose compliance retention has not ended.
// Such a retention is never shortened, so even an outdated lock record proves that the version is locked.
func holdsComplianceLock(ctx context.Context, b *store.Backend, bucket string, now time.Time) (bool, error) {
	for q := (wire.List{Bucket: rights.LocksOf(bucket)}); ctx.Err() == nil; {
		page, err := b.List(&q)
		if err != nil || len(page.Keys) == 0 {
			return false, err
		}
		for i := range page.Keys {
			q.After = page.Keys[i].Key
			lock, err := storedLock(b, foci.Name{Bucket: q.Bucket, Key: q.After})
			if err != nil || lock.Mode == record.Compliance && lock.Date().After(now) {
				return err == nil, err
			}
		}
	}
	return false, context.Cause(ctx)
}

// storedLock returns the lock in a backend's replica of a lock record.
func storedLock(b *store.Backend, name foci.Name) (record.Lock, error) {
	state, stored, err := b.Query(foci.ObjectID(name), maxLockRecord)
	if err != nil || !state.Exists() {
		return record.Lock{}, err
	}
	if stored != nil {
		var decoded objectlock.Record
		r := codec.NewReader(stored.Payload)
		if decoded.Decode(r); !r.Bad() {
			return decoded.Lock, nil
		}
	}
	return record.Lock{}, foci.Errorf(foci.Corrupt, "lock record %s cannot be read", name.Key)
}
