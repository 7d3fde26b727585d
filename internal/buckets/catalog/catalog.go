// Package catalog is a gateway's view of the buckets: which buckets exist, which settings they have, and which
// version a version ID selects. It caches existence and settings for a second. It knows nothing about a
// request, and it authorizes nothing.
package catalog

import (
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/ttlcache"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/fsexport"
)

// The sizes of the caches.
const (
	maxBuckets  = 10_000
	maxSettings = 20_000
	maxVerified = 1000
)

// Catalog reads, changes and caches the state of buckets. It is safe for concurrent use.
type Catalog struct {
	session  *client.Session
	now      func() time.Time
	buckets  *ttlcache.Map[struct{}] // buckets caches the buckets that are known to exist.
	seen     *ttlcache.Map[string]   // seen caches one recently seen key per bucket.
	settings *ttlcache.Map[any]      // settings caches parsed bucket settings.
	// verified caches the results of [Catalog.StoredEncryption].
	verified *ttlcache.Map[client.Encryption]

	listings ttlcache.Fresh[[]client.Bucket] // listings shares the pages of [Catalog.Buckets].

	exports *fsexport.Pool // exports is nil unless the catalog reads exports.

	// lacks, if not nil, reports whether a bucket is known not to have a setting; see [Catalog.SkipReads].
	lacks func(prefix, bucket string) bool

	// masterKeys has the names of the master keys that are known to exist.
	masterKeys sync.Map
}

// New returns a catalog whose caches expire by the given clock.
func New(session *client.Session, now func() time.Time) *Catalog {
	return &Catalog{
		session:  session,
		now:      now,
		buckets:  ttlcache.New[struct{}](maxBuckets, bucketCacheTime),
		seen:     ttlcache.New[string](maxBuckets, seenCacheTime),
		settings: ttlcache.New[any](maxSettings, bucketCacheTime),
		verified: ttlcache.New[client.Encryption](maxVerified, time.Hour),
	}
}

// SkipReads makes a new catalog report a setting as absent, without a read, if the lacks function returns true for the
// setting's key prefix and bucket. It is for a short-lived catalog whose user has just listed the settings.
func (c *Catalog) SkipReads(lacks func(prefix, bucket string) bool) { c.lacks = lacks }

// withWitnesses returns a catalog whose reads may use witnesses, for filling the caches of c. It shares the caches
// of buckets and settings with c.
func (c *Catalog) withWitnesses() *Catalog {
	return &Catalog{
		session: peer.With(c.session, peer.Options{Witnesses: true}), now: c.now,
		buckets: c.buckets, seen: c.seen, settings: c.settings, verified: c.verified, exports: c.exports, lacks: c.lacks,
	}
}

// NoteWrite remembers an object that was written, so that [Catalog.HasBucket] can avoid a listing.
func (c *Catalog) NoteWrite(n foci.Name) { c.seen.Set(n.Bucket, strings.Clone(n.Key), c.now()) }

// Forget drops one setting of a bucket from the cache.
func (c *Catalog) Forget(bucket string, d *Document) { c.settings.Forget(d.Prefix + bucket) }
