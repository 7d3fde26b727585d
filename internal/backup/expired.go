package backup

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// isExpired reports whether a backup omits a record of an unversioned object whose history is complete only
// from the given version. Compaction may have dropped some of the earlier appends, so a cluster with a longer
// retention would serve the remaining records as content that never existed.
func isExpired(r *record.Record, since foci.Version) bool {
	return r.Version.Less(since) && (r.Op == record.OpPut || r.Op == record.OpAppend)
}

// unexpired returns the records of a complete log that a backup saves.
func (l *log) unexpired() []record.Record {
	hasSince := slices.ContainsFunc(l.records, func(r record.Record) bool { return r.Version == l.since })
	if !hasSince || slices.ContainsFunc(l.records, func(r record.Record) bool { return r.Op.IsVersioned() }) {
		return l.records
	}
	return slices.DeleteFunc(slices.Clone(l.records), func(r record.Record) bool { return isExpired(&r, l.since) })
}

// noteExpired advances p.since to o.since. It ignores a version beyond the end of the listed log,
// because the pass would then save no content.
func (p *pass) noteExpired(o *outline) {
	if n := len(o.entries); n > 0 && !p.versioned && p.since.Less(o.since) && (o.more || !o.entries[n-1].Version.Less(o.since)) {
		p.since = o.since
	}
}
