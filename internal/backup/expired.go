package backup

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// expiry selects the expired records that a backup omits from an unversioned object. Compaction may have dropped some
// of the expired appends, so a cluster with a higher history limit would assemble the remaining records into content
// that never existed.
type expiry struct {
	since foci.Version // since is the version below which the history has expired.
	ended bool         // ended reports that a record with expired content has been saved. From then on no record is omitted, because that would leave a gap.
}

// omits must be called for the records in version order. Voids and records with fencing tokens are always saved.
func (e *expiry) omits(r record.Record) bool {
	e.ended = e.ended || r.Op.IsFenced() || r.Op == record.OpRestore
	return !e.ended && r.Version.Less(e.since) && !r.Op.IsReplicatedHistory()
}

// unexpired returns the records of a complete log that a backup saves.
func (l *log) unexpired() []record.Record {
	hasSince := slices.ContainsFunc(l.records, func(r record.Record) bool { return r.Version == l.since })
	if !hasSince || slices.ContainsFunc(l.records, func(r record.Record) bool { return r.Op.IsVersioned() }) {
		return l.records
	}
	return slices.DeleteFunc(slices.Clone(l.records), (&expiry{since: l.since}).omits)
}

// noteExpired advances p.since to o.since. It ignores a version beyond the end of the listed log,
// because the pass would then save no content.
func (p *pass) noteExpired(o *outline) {
	if n := len(o.entries); n > 0 && !p.versioned && p.since.Less(o.since) && (o.more || !o.entries[n-1].Version.Less(o.since)) {
		p.since = o.since
	}
}
