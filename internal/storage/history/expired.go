package history

import (
	"cmp"
	"math"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
)

// maxExpired limits the manifest records that one call of ExpiredManifests returns.
const maxExpired = 1 << 12

// Expired describes an object's manifest records, except those that hold its current content or one of its versions.
type Expired struct {
	Name      foci.Name      // Name is set if the object has a manifest record that lies below its base and is not a version.
	Manifests []foci.Version // Manifests lists the expired manifest records that have not been released.
	Retained  int            // Retained is the number of manifest records that the history limit keeps.
	Undecided bool           // Undecided reports that a manifest record may or may not be a version.
	Due       int64          // Due is the earliest time at which another manifest record expires without a write, or 0.
}

// retain counts a manifest record that the history limit keeps. The manifest record was replaced at the given time, and
// expires when the given age has passed since then. If that age has already passed, the record is kept only because it
// is one of the newest versions. It then expires after a further write.
func (x *Expired) retain(replaced int64, age time.Duration, now int64) {
	x.Retained++
	if replaced < math.MaxInt64-int64(age) && replaced+int64(age) >= now {
		x.Due = min(cmp.Or(x.Due, math.MaxInt64), replaced+int64(age))
	}
}

// ExpiredManifests finds an object's expired manifest records. The backend keeps such a record only until the call of
// [ManifestTracker.Release].
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (hp *Policy) ExpiredManifests(id foci.ID) (x Expired, err error) {
	if err := hp.reader.Enter(); err != nil {
		return x, err
	}
	defer hp.reader.Leave()
	err = reader.RetryIfMoved(func() error {
		x = Expired{}
		return hp.findExpired(&id, &x)
	})
	return x, err
}

func (hp *Policy) findExpired(id *foci.ID, x *Expired) error {
	s, ok, err := hp.reader.Index().Object(id)
	if err != nil || !ok || s.Total == 1 {
		return err
	}
	now := hp.opts.Now() // read before the cutoff, so that x.Due covers a manifest record that expires in between
	// The cutoff may need a read of the log, and most objects have no manifest record that depends on the cutoff.
	cutoffOf := sync.OnceValues(func() (foci.Version, error) { return hp.ExpiredBelow(id) })
	waiting := 0 // unversioned manifest records whose next base the scan has not reached
	failed := hp.reader.Index().Versions(id, foci.Version{}, func(at index.Placed) bool {
		e := &at.Entry
		for ; waiting > 0 && e.Op.IsBase(); waiting-- {
			x.retain(e.Version.Time, hp.historyLimitOf(x.Name.Bucket).Age, now)
		}
		if !e.Version.Less(s.ReplicaState.Base) {
			return false
		}
		if !e.Manifest || hp.manifests.isReleased(id, e.Version) {
			return true
		}
		var cutoff foci.Version
		var row versionset.Row
		if index.InVersionSet(e.Op) {
			row, err = hp.reader.Index().SetRow(id, at.About)
		} else {
			cutoff, err = cutoffOf()
		}
		if err != nil || row.At == e.Version { // A noncurrent version never expires.
			return err == nil
		}
		var r *record.Record
		if r, err = hp.reader.IndexedHeader(id, at.Loc); err != nil {
			return false
		}
		switch x.Name = r.Name; {
		case index.InVersionSet(e.Op):
			err = hp.classifyManifest(r, &s, now, x)
		case e.Version.Less(cutoff):
			x.Manifests = append(x.Manifests, e.Version)
		default:
			waiting++
		}
		return err == nil && len(x.Manifests) < maxExpired
	})
	if len(x.Manifests) == maxExpired {
		x.Due = now
	}
	return cmp.Or(failed, err)
}

// classifyManifest adds a versioned manifest record to x.
func (hp *Policy) classifyManifest(r *record.Record, s *index.Summary, now int64, x *Expired) error {
	log := &logView{hp.reader, &r.ID, s}
	need, err := hp.classify(r, log)
	if err != nil || need == versionset.Needed {
		return err
	}
	kept, err := hp.KeepsVersioned(r, s, now)
	switch {
	case err != nil:
		return err
	case !kept:
		x.Manifests = append(x.Manifests, r.Version)
	case need == versionset.Undecided:
		x.Undecided = true
	case need == versionset.Superseded:
		replaced, err := log.replacedAt(r)
		x.retain(replaced, hp.historyLimitOf(r.Name.Bucket).Age, now)
		return err
	}
	return nil
}

// HistoryEnd returns the time by which the history of every object removed so far will have expired. It ignores the
// buckets whose history limit is longer than the given age. It assumes that an object was removed at the moment when
// the backend started.
func (hp *Policy) HistoryEnd(longest time.Duration) int64 {
	var age time.Duration
	consider := func(r compaction.HistoryLimit) {
		if r.Age <= longest {
			age = max(age, r.Age)
		}
	}
	consider(hp.HistoryLimit())
	for _, r := range hp.opts.Buckets().HistoryLimits() {
		consider(r)
	}
	return hp.manifests.lastRemoval.Load() + int64(age)
}
