package lifecycle

import (
	"net/url"
	"slices"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// rule is a lifecycle rule at a point in time. It decides what has expired, and does no I/O.
type rule struct {
	*s3xml.LifecycleRule
	now time.Time
}

// due reports whether a number of days has passed, counted from the next midnight UTC. It returns false if days is
// zero. It divides instead of multiplying, because the number of days could overflow a time.Duration.
func (r rule) due(since time.Time, days int) bool {
	const day = 24 * time.Hour
	midnight := since.Add(day - 1).Truncate(day)
	return days > 0 && int(r.now.Sub(midnight)/day) >= days
}

// selects reports whether a version meets the size and tag conditions of the rule's filter. A delete
// marker has size zero and no tags.
func (r rule) selects(size int64, meta []byte) bool {
	return r.selectsSize(objmeta.ContentSize(size, meta)) && (len(r.Filter.Tags) == 0 || r.selectsTags(objmeta.Decode(meta).Tags))
}

// selectsTags reports whether URL-encoded tags meet the tag conditions of the rule's filter.
func (r rule) selectsTags(text string) bool {
	if len(r.Filter.Tags) == 0 {
		return true
	}
	tags, err := url.ParseQuery(text)
	return err == nil && !slices.ContainsFunc(r.Filter.Tags, func(t s3xml.Tag) bool {
		return !tags.Has(t.Key) || tags.Get(t.Key) != t.Value
	})
}

// selectsSize reports whether a size meets the size conditions of the rule's filter.
func (r rule) selectsSize(size int64) bool {
	f := &r.Filter
	return !slices.ContainsFunc(f.LargerThan, func(bound int64) bool { return size <= bound }) &&
		!slices.ContainsFunc(f.SmallerThan, func(bound int64) bool { return size >= bound })
}

// expiresObjects reports whether the rule can expire any current object.
func (r rule) expiresObjects() bool {
	return r.ExpireDays > 0 || !r.ExpireDate.IsZero() && !r.now.Before(r.ExpireDate)
}

// expiresVersions reports whether the rule can expire any noncurrent version or delete marker.
func (r rule) expiresVersions() bool {
	return r.ExpiresNoncurrent() || r.ExpireMarkers || r.ExpireDays > 0
}

// outlived reports whether a noncurrent version with the given successor is old enough to expire.
func (r rule) outlived(successor *client.ObjectVersion) bool {
	if r.NoncurrentDays == 0 {
		return r.ExpiresNoncurrent()
	}
	return r.due(time.Unix(0, successor.Written.Time), r.NoncurrentDays)
}

// expired reports whether the rule expires a current object. The age counts from the last append, if there is one.
func (r rule) expired(info *client.Info) bool {
	if !r.expiresObjects() {
		return false
	}
	created := objmeta.Of(info).Created(info)
	due := r.due(created, r.ExpireDays) || !r.ExpireDate.IsZero() && created.Before(r.now)
	return due && r.selects(info.Size, info.Meta)
}

// sieve separates versions into those that a rule deletes and those that it keeps, in constant memory. Call add with
// the versions of one key, newest first, and then call endKey.
type sieve struct {
	rule
	// drop receives each expired version. The successor argument is valid only during the call. It is nil for a delete
	// marker that is the only version of its key.
	drop func(v, successor *client.ObjectVersion)
	// keep receives all other versions, in order.
	keep func(v *client.ObjectVersion)

	seen     int                  // seen is the number of versions of the key so far.
	previous client.ObjectVersion // previous is the version that add received last.
}

// add takes the key's next older version.
func (s *sieve) add(v *client.ObjectVersion) {
	if s.holdsMarker() {
		s.keep(&s.previous)
	}
	newer, successor := s.seen, s.previous
	s.seen, s.previous = s.seen+1, *v
	switch {
	case s.holdsMarker():
	case newer > s.KeepNoncurrent && s.outlived(&successor) && s.selects(v.Size, v.Meta):
		s.drop(v, &successor)
	default:
		s.keep(v)
	}
}

// holdsMarker reports whether the sieve is holding back a delete marker, which is the key's only version so far. That
// marker expires unless an older version follows.
func (s *sieve) holdsMarker() bool {
	return s.seen == 1 && s.previous.DeleteMarker && s.selects(0, nil) &&
		(s.ExpireMarkers || s.due(time.Unix(0, s.previous.Written.Time), s.ExpireDays))
}

// endKey tells the sieve that it has received all versions of a key.
func (s *sieve) endKey() {
	if s.holdsMarker() {
		s.drop(&s.previous, nil)
	}
	s.seen = 0
}
