package quota

import (
	"cmp"
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
)

const (
	// MaxAge is the maximum age of the usage figures that are used to decide whether to accept a write to a prefix. A
	// prefix can therefore exceed its quota by the writes of this period.
	MaxAge = 5 * time.Second
	// ReportTime is how long after a write a node keeps reporting that write to the other nodes. It exceeds MaxAge by
	// the time that a write and a poll may take.
	ReportTime = 2 * MaxAge
)

const raisePrefix = "foci quota set"

// PrefixLimit is the quota of a prefix. A zero field means no limit.
type PrefixLimit struct{ Bytes, Objects, Buckets int64 }

// CheckBuckets returns an error like that of [Limit.Check] unless the prefix may get one more bucket. The argument
// named "others" is the number of the prefix's other buckets. The argument named "removed" is the number of removed
// buckets that still have an entry in the layout. Removed buckets count, because a tenant could otherwise fill the
// layout by creating and removing buckets. Pass 0 if the new bucket reuses such an entry.
func (l PrefixLimit) CheckBuckets(prefix string, others, removed int64) error {
	if mutant.On(mutant.RemovedEntriesFree) {
		removed = 0
	}
	if l.Buckets == 0 || others+removed < l.Buckets {
		return nil
	}
	msg := fmt.Sprintf("the prefix %s has reached its quota of %d buckets: it has %d", prefix, l.Buckets, others+removed)
	if others >= l.Buckets {
		return refusal(msg, "remove a bucket", raisePrefix)
	}
	msg += fmt.Sprintf(", including %d removed ones, which count until a day after their last object was deleted", removed)
	return refusal(msg, "reuse the name of a removed bucket, wait", raisePrefix)
}

// Bucket describes one bucket name. A removed bucket may still have chunks.
type Bucket struct {
	record.Usage
	Exists      bool
	HasEntry    bool // HasEntry reports that the layout lists the bucket, even if the bucket is removed.
	IsEstimated bool // IsEstimated reports that the usage is extrapolated, because no group is complete.
	IsUnknown   bool // IsUnknown reports that no backend has responded.
}

// Buckets holds the buckets of a prefix by name.
type Buckets map[string]Bucket

// Total is the usage of a prefix.
type Total struct {
	Buckets        int64
	Removed        int64 // Removed is the number of removed buckets that still have an entry in the layout.
	Objects, Bytes int64 // Objects and Bytes include the noncurrent versions.
	Uploads        int64 // Uploads is a lower bound on the size of the unfinished uploads.
	Chunks         int64 // Chunks is the size of all chunks, which is an upper bound on the size of the unfinished uploads.
	IsEstimated    bool
}

// Total adds the buckets up. It computes the uploads of each bucket separately, because copied objects lower the result
// (see NeedsParts), and must not cancel out the uploads of another bucket.
func (all Buckets) Total() (t Total) {
	for _, b := range all {
		if b.Exists {
			t.Buckets++
		} else if b.HasEntry {
			t.Removed++
		}
		t.Objects, t.Bytes = t.Objects+b.Objects+b.Versions, t.Bytes+b.Bytes+b.VersionBytes
		t.Uploads, t.Chunks, t.IsEstimated = t.Uploads+b.UploadBytes(), t.Chunks+b.ChunkBytes, t.IsEstimated || b.IsEstimated
	}
	return t
}

// NeedsParts reports whether unfinished uploads that the counters miss could take the prefix to its limit. The counters
// compute the uploads as the chunks minus the manifest records. A copied object adds a manifest record but no chunks, which
// makes that result too low. Only a listing of the uploads' parts finds the missing bytes.
func (t Total) NeedsParts(l PrefixLimit) bool {
	return l.Bytes > 0 && t.Chunks > t.Uploads && t.Bytes+t.Chunks > l.Bytes/2
}

// UnlistedParts estimates the size of the parts, for use when listing them has failed. It treats all chunks beyond the
// objects' size as uploads, because a tenant could otherwise hide parts behind uploads that take too long to list.
func (t Total) UnlistedParts() int64 { return max(0, t.Chunks-t.Bytes) }

// Account is a node's estimate of a prefix's usage. The zero value has no figures. The caller refreshes the figures as follows:
//
//  1. Call [Account.BeginRefresh].
//  2. Collect the counters of all buckets, and list the parts if [Total.NeedsParts] demands it.
//  3. Call [Account.Refresh], unless step 2 has failed.
//
// A prefix without writes needs no refresh. The caller polls all nodes for the prefixes with recent writes, and calls
// [Account.Confirm] for the other prefixes. Idle tenants therefore cost no reads, and their next write does not wait.
type Account struct {
	buckets Buckets // buckets is nil until the first refresh.
	total   Total
	began   time.Duration // began is the latest time at which the usage figures are known to have been accurate.
	// added holds the costs of the writes that each backend has accepted since the last successful refresh began. The
	// field named "later" holds the costs since the last BeginRefresh, and replaces the added field when that refresh
	// succeeds.
	added, later map[foci.BackendID]record.Usage
}

// BeginRefresh notes that the next figures will include the writes so far.
func (a *Account) BeginRefresh() { a.later = nil }

// Refresh replaces the figures. The argument parts is the size of the listed parts, or 0.
func (a *Account) Refresh(began time.Duration, buckets Buckets, parts int64) {
	for name, b := range buckets {
		if b.IsUnknown {
			b.Usage = a.buckets[name].Usage
			buckets[name] = b
		}
	}
	*a = Account{buckets: buckets, total: buckets.Total(), began: began, added: a.later}
	a.total.Uploads = max(a.total.Uploads, parts)
}

// Confirm notes that no node has seen a write during the [ReportTime] before a poll that began at the given time. Outdated
// figures stay outdated, because they may lack an earlier write.
func (a *Account) Confirm(polled time.Duration) {
	if a.IsFresh(polled) && !a.total.IsEstimated {
		a.began = max(a.began, polled)
	}
}

// IsFresh reports whether the figures are recent enough to decide on a write.
func (a *Account) IsFresh(now time.Duration) bool { return a.buckets != nil && now-a.began <= MaxAge }

// Check is like [Limit.Check]. It also returns [ErrOutdated] if the figures are old. If the number of buckets is
// limited, it returns that error for a bucket's first object too. If the figures are still old after the write has
// waited for a refresh, Check fails with Busy.
func (a *Account) Check(now time.Duration, prefix string, l PrefixLimit, w Write) error {
	added := a.added[w.Backend]
	used := record.Usage{Objects: a.total.Objects, Bytes: a.total.Bytes, ChunkBytes: a.total.Uploads}.Plus(added)
	if w.IsCopy { // The record may complete an upload with a copied part, and that upload must not count twice.
		used.ChunkBytes = max(0, used.ChunkBytes-w.Cost.Bytes)
	}
	err := Limit{l.Bytes, l.Objects}.check("the prefix "+prefix, raisePrefix, used, w.cost())
	isNew := l.Buckets > 0 && !a.buckets[w.Bucket].Exists
	if isNew && err == nil {
		removed := a.total.Removed
		if a.buckets[w.Bucket].HasEntry {
			removed = 0
		}
		err = l.CheckBuckets(prefix, a.total.Buckets, removed)
	}
	// A slow put can bring a removed bucket back. If the prefix is already above its limit, treat the bucket as new.
	// Otherwise such puts could raise the number of buckets without bound.
	mayBeNew := isNew || w.IsFirst && l.Buckets > 0 && a.total.Buckets > l.Buckets
	switch {
	case w.IsAdmitted:
		return nil
	case err == nil && w.Cost.Objects+w.Cost.Bytes+w.Cost.ChunkBytes == 0:
		return nil
	case !w.HasWaited && (err != nil || mayBeNew && w.Cost.Objects > 0 || !a.IsFresh(now)):
		return ErrOutdated
	case !a.IsFresh(now): // Old figures would let the prefix grow without a bound.
		return &foci.Error{Kind: foci.Busy, Msg: "the usage of the prefix " + prefix + " is unknown, because too few disks have reported it", RetryAfter: time.Second}
	}
	return err
}

// cost returns the write's cost. The manifest record of a copy costs as much as inline content.
func (w Write) cost() record.Usage {
	if w.IsCopy {
		w.Cost.HeadBytes = 0
	}
	return w.Cost
}

// Add counts a write that has passed every quota check. If the write fails, the next refresh corrects the estimate.
func (a *Account) Add(w Write) {
	for _, costs := range []*map[foci.BackendID]record.Usage{&a.added, &a.later} {
		if *costs == nil {
			*costs = map[foci.BackendID]record.Usage{}
		}
		(*costs)[w.Backend] = (*costs)[w.Backend].Plus(w.cost())
	}
}

// LimitFor returns the part of the prefix's quota that is left for one bucket after the usage of the other buckets.
// Each limit that is set stays at least 1, because 0 means no limit.
func (a *Account) LimitFor(bucket string, l PrefixLimit) (left Limit) {
	own := Buckets{bucket: a.buckets[bucket]}.Total()
	if l.Bytes > 0 {
		left.Bytes = max(1, l.Bytes-(a.total.Bytes+a.total.Uploads)+own.Bytes+own.Uploads)
	}
	if l.Objects > 0 {
		left.Objects = max(1, l.Objects-a.total.Objects+own.Objects)
	}
	return left
}

// Min returns the stricter value of each limit.
func (l Limit) Min(o Limit) Limit {
	stricter := func(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }
	return Limit{stricter(l.Bytes, o.Bytes), stricter(l.Objects, o.Objects)}
}
