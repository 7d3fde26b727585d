package layout

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// MaxCreating is the maximum number of buckets being created at once.
const MaxCreating = 64

// Bucket is a bucket that an administrator created explicitly, or that has versioning or a quota. Any
// other bucket uses the default groups.
type Bucket struct {
	Groups    []foci.Group `json:"groups"`
	Retention *Retention   `json:"retention,omitempty"` // nil: each node applies its own setting
	// PastRetention is nil unless the retention has grown or has replaced the nodes' settings.
	PastRetention *PastRetention `json:"past_retention,omitempty"`
	// Since is the epoch at which the bucket was created with its own groups or retention, or 0.
	Since foci.Epoch `json:"since,omitempty"`
	// Removed hides the bucket from listings unless it has objects. A removed
	// bucket keeps its groups, so that late records and tombstones can still be
	// found.
	Removed bool `json:"removed,omitempty"`
	// Creating is set while new groups or a new retention are pending. The bucket
	// can be neither read nor written during that time.
	Creating *Creating `json:"creating,omitempty"`

	// Versioning says whether writes keep the versions that they replace.
	Versioning record.Versioning `json:"versioning,omitempty"`
	// Migrating is set while the versions that release 0.3.0 stored outside the objects' logs are
	// being imported.
	Migrating bool  `json:"migrating,omitempty"`
	Quota     Quota `json:"quota,omitzero"`
	// Encryption names the master key under which the replicas encrypt all new records, or is empty.
	Encryption string `json:"encryption,omitempty"`

	// FileSystem marks a bucket whose objects only a file system may change. Releases before protocol 4
	// reject the field, and print its JSON name as the cause.
	FileSystem bool `json:"needs_release_with_file_systems,omitempty"`
	// FileSystemFormat is 2 if the file system may have format 2, and 0 otherwise. With format 2, the replicas refuse
	// the clients that do not support [feature.Recovery].
	FileSystemFormat uint8 `json:"file_system_format,omitempty"`

	// ObjectLock stays enabled until the bucket is removed.
	ObjectLock record.BucketLock `json:"object_lock,omitzero"`

	// Erasure is nil in a replicated bucket.
	Erasure *Erasure `json:"erasure,omitempty"`
}

// Retention is how much history of each object of a bucket is kept.
type Retention struct {
	Versions int           `json:"versions"` // number of earlier puts or removes to keep, with their appends
	Age      time.Duration `json:"age_ns"`   // minimum time to keep a replaced version
}

// Creating holds the pending settings of a bucket that is being created.
type Creating struct {
	Epoch     foci.Epoch   `json:"epoch"` // the epoch at which creation began
	Groups    []foci.Group `json:"groups"`
	Retention *Retention   `json:"retention,omitempty"`

	FileSystem bool `json:"needs_release_with_file_systems,omitempty"`

	Erasure record.Code `json:"erasure,omitzero"` // Erasure is zero for a replicated bucket.
}

func (b Bucket) clone() Bucket {
	b.Groups = slices.Clone(b.Groups)
	if b.Retention != nil {
		r := *b.Retention
		b.Retention = &r
	}
	if b.Creating != nil {
		c := *b.Creating
		c.Groups = slices.Clone(c.Groups)
		b.Creating = &c
	}
	return b
}

// CreateBucket returns a layout in which the creation of a bucket has begun. If
// groups is empty, the bucket keeps its current groups. If neither groups nor
// retention change, the bucket is created immediately.
//
// Otherwise the bucket enters the Creating state. Every request with an older
// epoch becomes stale, for any bucket, so that no owner with this layout stores
// or reads an object of the bucket. [Layout.DecideBucket] ends that state.
func (l *Layout) CreateBucket(name string, groups []foci.Group, r *Retention) (*Layout, error) {
	next := l.next()
	existing, known := next.Buckets[name]
	where := "bucket " + foci.Clip(name)
	switch {
	case rights.IsReserved(name):
		return nil, refuse(foci.Invalid, where, "names with this prefix are reserved for the cluster's own use", "use another name")
	case existing.Creating != nil:
		return nil, refuse(foci.Busy, where, "the bucket is already being created", "run foci bucket stat to see what the creation is waiting for, or foci bucket rm to cancel the creation")
	case known && !existing.Removed:
		return nil, refuse(foci.Invalid, where, "the bucket already exists, on groups "+GroupList(existing.Groups), "use another name, or first remove the bucket with foci bucket rm")
	case !known && len(next.Buckets) >= MaxBuckets:
		return nil, refuse(foci.TooLarge, where, "the layout has "+strconv.Itoa(MaxBuckets)+" buckets including removed ones, which is the limit", "do not create the bucket explicitly: storing its first object creates it")
	}
	have := next.configuredGroups(name)
	if r := l.Regroup; r != nil && (r.Bucket == name || r.Bucket == "" && sameGroups(groups, l.DefaultGroups)) {
		return nil, r.refusal(where) // The bucket would follow the change and leave the requested groups.
	}
	if len(groups) == 0 {
		groups = have
	}
	groups = slices.Sorted(slices.Values(groups))
	b := Bucket{Groups: slices.Clone(have), Retention: existing.Retention, PastRetention: existing.PastRetention, Since: existing.Since, Erasure: existing.Erasure}
	if !sameGroups(groups, have) || !sameRetention(r, existing.Retention) {
		if len(next.CreatingBuckets()) >= MaxCreating {
			return nil, refuse(foci.Busy, where, strconv.Itoa(MaxCreating)+" other buckets are being created", "try again when they have been created")
		}
		b.Removed = existing.Removed
		b.Creating = &Creating{Epoch: next.Epoch, Groups: groups, Retention: r}
		next.switchWholeRing()
	}
	next.setBucket(name, b)
	return next.validated()
}

// DecideBucket ends the creation of a bucket. If the empty argument is true, enough owners
// have confirmed that the bucket is empty, and the pending settings take
// effect. Otherwise the bucket reverts to its earlier state.
func (l *Layout) DecideBucket(name string, empty bool) (*Layout, error) {
	next := l.next()
	b := next.Buckets[name]
	c := b.Creating
	switch {
	case c == nil:
		return nil, refuse(foci.Invalid, "bucket "+foci.Clip(name), "the bucket is not being created", "foci bucket ls lists the buckets")
	case empty:
		next.Buckets[name] = Bucket{Groups: c.Groups, Retention: c.Retention, Since: next.Epoch, FileSystem: c.FileSystem}
		if p := (Placement{c.Erasure, c.Groups}); p.IsCoded() {
			scheme, err := l.newScheme(p)
			if err != nil {
				return nil, err
			}
			next.setScheme(name, scheme)
		} else if b.Erasure != nil {
			next.switchWholeRing()
		}
	case b.Removed:
		b.Creating = nil
		next.Buckets[name] = b
	default:
		delete(next.Buckets, name)
	}
	return next.validated()
}

// RemoveBucket removes a bucket from the list of created buckets, or cancels
// its creation. The caller has checked that the bucket is empty. An object
// written in the meantime is kept, and the bucket then stays listed. The bucket
// loses its versioning state, its quota, its default encryption and its file system mark. It keeps its
// erasure coding, because such an object may be stored as shards.
func (l *Layout) RemoveBucket(name string) (*Layout, error) {
	next := l.next()
	b, known := next.Buckets[name]
	if b.Versioning != record.VersioningOff || b.FileSystem || b.Encryption != "" {
		next.switchWholeRing() // clients plan their writes by these settings
	}
	b.clearSettings()
	switch {
	case b.Creating != nil:
		return l.DecideBucket(name, false)
	case l.Regroup != nil && l.Regroup.Bucket == name:
		return nil, l.Regroup.refusal("bucket " + foci.Clip(name))
	case !known || b.Removed:
		return nil, refuse(foci.NotFound, "bucket "+foci.Clip(name), "there is no such bucket", "foci bucket ls lists the buckets")
	case b.Since == 0 && b.Retention == nil && b.Erasure == nil && sameGroups(b.Groups, l.DefaultGroups):
		delete(next.Buckets, name) // the bucket has only default settings
	default:
		b.Removed = true
		next.Buckets[name] = b
	}
	return next.validated()
}

func (l *Layout) setBucket(name string, b Bucket) {
	if l.Buckets == nil {
		l.Buckets = make(map[string]Bucket)
	}
	l.Buckets[name] = b
}

// CreatingBuckets lists the buckets that are being created.
func (l *Layout) CreatingBuckets() (names []string) {
	for name, b := range l.Buckets {
		if b.Creating != nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// PlannedBy returns the epoch that the requests of an operation on a bucket must carry.
// Normally this is the layout's epoch, and created is true.
//
// While the bucket is being created, PlannedBy returns the epoch from before the creation
// began, and created is false. Replicas reject requests with that epoch as stale, which makes
// the operation wait for a newer layout.
func (l *Layout) PlannedBy(bucket string) (e foci.Epoch, created bool) {
	if c := l.Buckets[bucket].Creating; c != nil {
		return c.Epoch - 1, false
	}
	return l.Epoch, true
}

// PlanFor returns the plan for an operation on a bucket.
func (l *Layout) PlanFor(bucket string, e foci.Epoch, groups []foci.Group) quorum.Plan {
	b := l.Buckets[bucket]
	return quorum.Plan{
		Epoch: e, Groups: groups, Versioning: b.Versioning, Migrating: b.Migrating, FileSystem: b.FileSystem,
		Locked: b.ObjectLock.Enabled, DefaultKey: b.Encryption, Merging: l.InStep(bucket), Unsettled: l.Unsettled(bucket), Stepping: l.isStepping(bucket),
		Erasure: l.SchemeOf(bucket),
	}
}

// AsOf returns the layout's epoch.
func (s *Snapshot) AsOf() foci.Epoch { return s.Epoch }

// Retentions returns the retention of each bucket that sets one. The caller
// must not modify the map.
func (s *Snapshot) Retentions() map[string]compaction.Retention { return s.retentions }

// VersioningOf returns the versioning state of a bucket.
func (s *Snapshot) VersioningOf(bucket string) record.Versioning { return s.Buckets[bucket].Versioning }

func (l *Layout) retentions() (all map[string]compaction.Retention) {
	for name, b := range l.Buckets {
		r := fileSystemRetention
		if b.Retention != nil {
			r = compaction.Retention{Versions: b.Retention.Versions, Age: b.Retention.Age}
		} else if !b.FileSystem {
			continue
		}
		if all == nil {
			all = make(map[string]compaction.Retention)
		}
		all[name] = r
	}
	return all
}

// uploadMark is the number of bytes of an upload ID that MarkUpload sets.
const uploadMark = 4

// MarkUpload stamps a new upload ID with the bucket's Since epoch. The upload's
// chunks are stored in the bucket's current groups, so an object must not refer to those chunks
// after the bucket has been recreated.
func (l *Layout) MarkUpload(bucket string, u *foci.UploadID) {
	if since := l.Buckets[bucket].Since; since != 0 {
		binary.BigEndian.PutUint32(u[:uploadMark], uint32(since))
	}
}

// HasUpload reports whether the upload's chunks are stored in the bucket's current groups.
func (l *Layout) HasUpload(bucket string, u foci.UploadID) bool {
	since := l.Buckets[bucket].Since
	return since == 0 || binary.BigEndian.Uint32(u[:uploadMark]) == uint32(since)
}

// checkBuckets validates all buckets.
func (l *Layout) checkBuckets(groups map[foci.Group]bool) error {
	if len(l.Buckets) > MaxBuckets {
		return foci.Errorf(foci.TooLarge, "%d buckets, want at most %d", len(l.Buckets), MaxBuckets)
	}
	creating := 0
	for _, name := range slices.Sorted(maps.Keys(l.Buckets)) { // sorted, so that the error is always the same
		if err := foci.ValidateBucket(name); err != nil {
			return err
		}
		b := l.Buckets[name]
		err := checkGroups("bucket "+name, b.Groups, groups)
		if err == nil {
			err = b.Retention.check()
		}
		if c := b.Creating; c != nil && err == nil {
			creating++
			if err = checkGroups("bucket "+name, c.Groups, groups); err == nil {
				err = c.Retention.check()
			}
			if err == nil && (c.Epoch == 0 || c.Epoch > l.Epoch || c.Epoch <= b.Since) {
				err = foci.Errorf(foci.Invalid, "bucket %s: being created since epoch %d, but the layout has epoch %d", name, c.Epoch, l.Epoch)
			}
		}
		if err == nil {
			err = cmp.Or(l.checkSettings(name, &b), l.checkObjectLock(name, &b), l.checkPastRetention(name, &b), l.checkErasure(name, &b))
		}
		if err == nil && b.Since > l.Epoch {
			err = foci.Errorf(foci.Invalid, "bucket %s: created at epoch %d, but the layout has epoch %d", name, b.Since, l.Epoch)
		}
		if err != nil {
			return err
		}
	}
	if creating > MaxCreating {
		return foci.Errorf(foci.TooLarge, "%d buckets are being created, want at most %d", creating, MaxCreating)
	}
	return l.checkSets()
}

func (r *Retention) check() error {
	if r != nil && (r.Versions < 0 || r.Versions > compaction.MaxVersions || r.Age < 0) {
		return foci.Errorf(foci.Invalid, "retention of %d versions and %v: want 0 to %d versions and an age that is not negative", r.Versions, r.Age, compaction.MaxVersions)
	}
	return nil
}

func sameGroups(a, b []foci.Group) bool {
	return slices.Equal(a, b) || len(a) == len(b) && slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

func sameRetention(a, b *Retention) bool { return a == b || a != nil && b != nil && *a == *b }

// GroupList formats groups for display, for example "1,2,3".
func GroupList(groups []foci.Group) string {
	all := make([]string, len(groups))
	for i, g := range groups {
		all[i] = strconv.Itoa(int(g))
	}
	return strings.Join(all, ",")
}
