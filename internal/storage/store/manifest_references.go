package store

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
)

// Reference is the result of [Garbage.References].
type Reference struct {
	Base       foci.Version // Base is the object's base before its manifest records were examined, or zero.
	Referenced bool
}

// ReferencesUpload reports whether a retained record of an object references an upload. Records that
// compaction may drop are ignored; see [compaction.HistoryLimit] and [versionset.Classify].
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (g *Garbage) ReferencesUpload(id foci.ID, upload foci.UploadID) (referenced bool, err error) {
	if err := g.reader.Enter(); err != nil {
		return false, err
	}
	defer g.reader.Leave()
	ref, err := g.reference(&id, upload, true)
	return ref.Referenced, err
}

// UsesUpload is like ReferencesUpload, but it ignores unversioned history.
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (g *Garbage) UsesUpload(id foci.ID, upload foci.UploadID) (used bool, err error) {
	if err := g.reader.Enter(); err != nil {
		return false, err
	}
	defer g.reader.Leave()
	ref, err := g.reference(&id, upload, false)
	return ref.Referenced, err
}

// References is like ReferencesUpload. If it finds no reference while the log may hold records that the
// index lacks, it fails with ReadOnly.
//
// Kinds of errors: ReadOnly, NotReady, Corrupt, Closed.
func (g *Garbage) References(id foci.ID, upload foci.UploadID) (Reference, error) {
	if err := g.reader.Enter(); err != nil {
		return Reference{}, err
	}
	defer g.reader.Leave()
	refusal := g.health.WriteRefusal()
	if refusal == nil && g.manifests.HasLate() {
		refusal = g.health.IndexFull()
	}
	ref, err := g.reference(&id, upload, true)
	if err == nil && !ref.Referenced {
		err = refusal
	}
	return ref, err
}

func (g *Garbage) reference(id *foci.ID, upload foci.UploadID, withHistory bool) (ref Reference, err error) {
	err = reader.RetryIfMoved(func() error {
		s, ok, err := g.reader.Index().Object(id)
		if ref = (Reference{Base: s.ReplicaState.Base}); err != nil || !ok {
			return err
		}
		versions, err := g.manifestsOf(id, upload)
		if err != nil || len(versions) == 0 {
			return err
		}
		cutoff := ref.Base
		if withHistory {
			cutoff, err = g.history.ExpiredBelow(id)
		}
		for i := len(versions) - 1; i >= 0 && err == nil && !ref.Referenced; i-- {
			ref.Referenced, err = g.isKept(id, versions[i], cutoff)
		}
		return err
	})
	return ref, err
}

// isKept reports whether a record exists and must be kept.
func (g *Garbage) isKept(id *foci.ID, v, cutoff foci.Version) (bool, error) {
	at, seen, found, err := g.reader.Locate(id, v)
	if err != nil || !found {
		return false, err
	}
	return g.history.KeepsRecord(id, &seen.Row, &at, cutoff)
}

// Manifests returns the payload of a manifest record, or nil if the record is gone. A damaged manifest record counts as
// gone once it has expired. Otherwise neither its segment nor its chunks could ever be freed.
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (g *Garbage) Manifests(id foci.ID, v foci.Version) (manifests record.ManifestList, err error) {
	if err := g.reader.Enter(); err != nil {
		return nil, err
	}
	defer g.reader.Leave()
	return g.readManifests(&id, v)
}

func (g *Garbage) readManifests(id *foci.ID, v foci.Version) (manifests record.ManifestList, err error) {
	err = reader.RetryIfMoved(func() error {
		at, _, found, err := g.reader.Locate(id, v)
		if err != nil || !found {
			return err
		}
		r, err := g.reader.Read(id, at.Loc, nil)
		if err == nil {
			manifests, err = record.DecodeManifestList(r.Payload)
		}
		if reader.ShowsDamage(err) && g.hasExpired(id, v) {
			return nil
		}
		return err
	})
	return manifests, err
}

// hasExpired reports whether a record is known to be beyond the history limit.
func (g *Garbage) hasExpired(id *foci.ID, v foci.Version) bool {
	cutoff, err := g.history.ExpiredBelow(id)
	if err != nil {
		return false
	}
	isKept, err := g.isKept(id, v, cutoff)
	return err == nil && !isKept
}

// manifestsOf returns the versions of an object's manifest records that reference an upload, kept or not.
func (g *Garbage) manifestsOf(id *foci.ID, upload foci.UploadID) (versions []foci.Version, err error) {
	writes, now := g.manifests.Writes(id), g.opts.Now() // read before the scan, so that a later manifest record invalidates the listing
	if l := g.listings.get(id, writes, now); l != nil {
		return l.find(upload), nil
	}
	l := &manifestListing{id: *id, writes: writes, used: now}
	fits, rows := true, 0
	add := func(at index.Placed) bool {
		var manifests record.ManifestList
		if rows++; at.Entry.Manifest {
			manifests, err = g.readManifests(id, at.Entry.Version)
		}
		for i := range manifests {
			if manifests[i].Upload == upload {
				versions = append(versions, at.Entry.Version)
			}
			if fits = fits && len(l.uses) < maxListed; fits {
				l.uses = append(l.uses, uploadUse{manifests[i].Upload, at.Entry.Version})
			}
		}
		return err == nil
	}
	failed := g.eachRecord(id, add)
	if err = cmp.Or(failed, err); err == nil && fits && rows+len(l.uses) >= minListed {
		slices.SortFunc(l.uses, func(a, b uploadUse) int { return a.compare(b.upload) })
		g.listings.put(l)
	}
	return versions, err
}

// eachRecord calls yield for the records of an object. It may repeat a record.
func (g *Garbage) eachRecord(id *foci.ID, yield func(index.Placed) bool) error {
	// An object with one record has no version rows. Compaction may reduce the object to one record, and
	// a write may add a second one, so the object's row is read both before and after the version rows.
	more := true
	visit := func(at index.Placed) bool {
		more = yield(at)
		return more
	}
	sole := func() error {
		s, ok, err := g.reader.Index().Object(id)
		if err == nil && ok && more && s.Sole {
			visit(s.Placed)
		}
		return err
	}
	err := sole()
	if err == nil && more {
		err = g.reader.Index().Versions(id, foci.Version{}, visit)
	}
	return cmp.Or(err, sole())
}

const (
	minListed   = 64          // least number of records and manifests for which an object's listing is cached
	maxListed   = 1 << 20     // limit on the manifests of all cached listings; 32 MiB
	maxListings = 16          // limit on the cached listings
	listingIdle = time.Minute // time after which an unused listing is dropped
)

// manifestListing says which manifest records of an object reference which uploads. Without it, every request about an
// object with many versions or parts would read all of its manifest records.
type manifestListing struct {
	id     foci.ID
	writes uint64      // the object's result of [history.ManifestTracker.Writes]
	used   int64       // time of the last use; guarded by manifestListings.mu
	uses   []uploadUse // sorted by upload
}

type uploadUse struct {
	upload  foci.UploadID
	version foci.Version
}

func (u uploadUse) compare(upload foci.UploadID) int { return bytes.Compare(u.upload[:], upload[:]) }

func (l *manifestListing) find(upload foci.UploadID) (versions []foci.Version) {
	i, _ := slices.BinarySearchFunc(l.uses, upload, uploadUse.compare)
	for ; i < len(l.uses) && l.uses[i].upload == upload; i++ {
		versions = append(versions, l.uses[i].version)
	}
	return versions
}

// manifestListings caches the most recently built listings.
type manifestListings struct {
	mu  sync.Mutex
	all []*manifestListing // oldest first
}

func (c *manifestListings) get(id *foci.ID, writes uint64, now int64) *manifestListing {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.all {
		if l.id == *id && l.writes == writes {
			l.used = now
			return l
		}
	}
	return nil
}

func (c *manifestListings) put(l *manifestListing) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = append(slices.DeleteFunc(c.all, func(old *manifestListing) bool { return old.id == l.id }), l)
	total := 0
	for i, old := range slices.Backward(c.all) {
		if total += len(old.uses); total > maxListed || len(c.all)-i > maxListings {
			c.all = slices.Delete(c.all, 0, i+1)
			return
		}
	}
}

func (c *manifestListings) trim(now int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = slices.DeleteFunc(c.all, func(l *manifestListing) bool { return now-l.used > int64(listingIdle) })
}
