package store

import (
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/core/objectlock"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// complianceDates holds the latest end date of compliance retention for each bucket of lock records. It covers only the
// records that the backend has stored since it was opened.
type complianceDates struct {
	mu    sync.Mutex
	until map[string]time.Time
}

// watch wraps the callback of a write, so that a compliance retention is noted before it is acknowledged.
func (d *complianceDates) watch(r *record.Record, done func(bool, error)) func(bool, error) {
	if !rights.IsLocks(r.Name.Bucket) || !r.Shard.IsFull() {
		return done
	}
	var decoded objectlock.Record
	if decoded.Decode(codec.NewReader(r.Payload)); decoded.Lock.Mode != record.Compliance {
		return done
	}
	bucket, date := strings.Clone(r.Name.Bucket), decoded.Lock.Date()
	return func(dup bool, err error) {
		if err == nil {
			d.raise(bucket, date)
		}
		done(dup, err)
	}
}

func (d *complianceDates) raise(bucket string, date time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.until == nil {
		d.until = make(map[string]time.Time)
	}
	if date.After(d.until[bucket]) {
		d.until[bucket] = date
	}
}

// RecentCompliance returns the latest end date of compliance retention for a bucket's versions. It considers only the
// locks that the backend has stored since it was opened. The result therefore covers any lock that arrived too late for
// an earlier scan of the backend.
func (b *Backend) RecentCompliance(bucket string) time.Time {
	b.compliance.mu.Lock()
	defer b.compliance.mu.Unlock()
	return b.compliance.until[rights.LocksOf(bucket)]
}
