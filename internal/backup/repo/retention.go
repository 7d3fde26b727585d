package repo

import (
	"slices"

	"github.com/foci-store/foci/internal/core/schedule"
)

// Expired takes a result of [List] and returns the IDs of the backups that a schedule may remove: first the finished
// backups, and then the drafts. It selects only backups whose Manifest.Schedule equals the owner argument, and it reads
// no clock. With a zero retention, it selects only drafts.
//
// Several processes may act on outdated listings at once, as happens when a node has lost the schedule's lock. They
// never remove the last good backup, because each selected backup has a later backup that replaces it. A draft may have
// been committed since the listing, so a draft also needs a later backup that replaces it. For an abandoned draft, a
// later draft can be enough.
func Expired(all []Backup, owner string, r schedule.Retention) []string {
	own := slices.DeleteFunc(slices.Clone(all), func(b Backup) bool { return owner == "" || b.Manifest == nil || b.Manifest.Schedule != owner })
	covers := func(m, other *Manifest) bool { return m.hasBucketsOf(other) && m.lacksNoMoreThan(other) }
	var finished, drafts []string
	for i, b := range own {
		isReplaced := slices.ContainsFunc(own[i+1:], func(later Backup) bool { return later.IsSound() && covers(later.Manifest, b.Manifest) })
		switch {
		case b.Complete && isReplaced && !isRetained(own, i, r, covers):
			finished = append(finished, b.ID)
		case b.Complete:
		case b.Manifest.Abandoned && slices.ContainsFunc(own[i+1:], func(later Backup) bool { return !later.Manifest.Tentative }):
			drafts = append(drafts, b.ID) // The newest draft stays, because the next backup continues from it.
		case slices.ContainsFunc(own[i+1:], func(later Backup) bool {
			return later.IsSound() && !later.Manifest.Incomplete && later.Manifest.hasBucketsOf(b.Manifest)
		}):
			drafts = append(drafts, b.ID)
		}
	}
	return append(finished, drafts...)
}

// IsSound reports whether a backup has finished and has no known damage.
func (b *Backup) IsSound() bool { return b.Complete && b.Manifest != nil && !b.Marked }

// isRetained reports whether a retention keeps the finished backup all[i]. The rules count only the backups that are at
// least as good as that backup, so damaged and incomplete backups never displace a good one. A damaged backup is still
// retained, because one damaged file can affect all backups, and the rest of their content is intact.
func isRetained(all []Backup, i int, r schedule.Retention, covers func(m, other *Manifest) bool) bool {
	var times []int64
	at := 0
	for k, other := range all {
		if k == i {
			at = len(times)
		}
		if k == i || other.Complete && other.Manifest != nil && (!other.Marked || all[i].Marked) && covers(other.Manifest, all[i].Manifest) {
			times = append(times, other.Manifest.Began.UnixNano())
		}
	}
	return r.Keeps(times)[at]
}

// hasBucketsOf reports whether a backup selects every bucket that another backup selects.
func (m *Manifest) hasBucketsOf(other *Manifest) bool {
	isMissing := func(bucket string) bool { return !slices.Contains(m.Buckets, bucket) }
	return len(m.Buckets) == 0 || len(other.Buckets) > 0 && !slices.ContainsFunc(other.Buckets, isMissing)
}
