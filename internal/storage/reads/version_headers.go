package reads

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/atrest"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// headersPerRow limits how many header rows are read for one page of a version set. The maximum is headersPerRow times
// the page's row limit. A version normally has two header rows: one for itself and one for its fact. For a larger set,
// lookups by ID cost less.
const headersPerRow = 8

// versionHeaders serves a page of a version set from rows that lie in name order. A listing of versions requests the sets
// of neighboring keys, so it reads these rows sequentially. A nil *versionHeaders has no rows.
//
// Its methods ignore errors, because the caller then uses the object's other rows and the log.
type versionHeaders struct {
	index *index.Index
	rows  *index.Headers
	name  foci.Name
	m     *wire.VersionSet
}

// openVersionHeaders returns nil unless m names its object and requests a page. A deletion's request, which sets SkipsEmpty,
// expects at most one row, so a lookup by ID costs less.
func openVersionHeaders(x *index.Index, m *wire.VersionSet) *versionHeaders {
	if !x.HasDetails() || !m.Only.IsZero() || m.SkipsEmpty {
		return nil
	}
	bucket, ok := m.Within(m.ID)
	if !ok || m.Preimage[len(bucket)] != 0 {
		return nil
	}
	name := foci.Name{Bucket: bucket, Key: string(m.Preimage[len(bucket)+1:])}
	rows, err := x.Headers(bucket, name.Key, name.Key)
	if err != nil {
		return nil
	}
	return &versionHeaders{index: x, rows: rows, name: name, m: m}
}

func (v *versionHeaders) close() {
	if v != nil {
		_ = v.rows.Close()
	}
}

// setRows is like [API.setRows]. It derives the set from the header rows, and succeeds only if the digest of that set
// matches the digest in the listing row. A missing or outdated header row therefore cannot change the response.
func (v *versionHeaders) setRows() (rep wire.VersionSetReply, ok bool) {
	if v == nil {
		return rep, false
	}
	limit := pageLimit(v.m)
	want, ok, _ := v.index.ListedVersions(v.name)
	if !ok || 2*want.Kept+want.Erased > uint64(headersPerRow*limit) {
		return rep, false
	}
	var log []record.Record
	if !want.Floor.IsZero() {
		log = append(log, record.Erasure{ID: want.Floor, AndOlder: true}.Record(v.m.ID, v.name))
	}
	err := v.rows.Each(v.name, func(rec *segment.Record) bool {
		if !rec.Op.IsFact() {
			rec.Meta = nil
		}
		log = append(log, rec.Record)
		return want.Floor.Time <= rec.Version.Time && len(log) <= headersPerRow*limit
	})
	slices.SortFunc(log, func(a, b record.Record) int { return a.Version.Compare(b.Version) })
	set := versionset.Of(log)
	if err != nil || set.Sum() != want.Sum {
		return rep, false
	}
	rep = *set.Answer(&wire.VersionSet{Before: v.m.Before, Limit: uint32(limit)})
	for i, row := range rep.Rows {
		rep.Rows[i] = wire.VersionRow{ID: row.ID, Erased: row.Erased, At: row.At}
	}
	return rep, true
}

// describe is like [API.describeVersion], and reports whether it has succeeded.
func (v *versionHeaders) describe(codec atrest.Codec, row *wire.VersionRow) bool {
	if v == nil || row.Erased {
		return false
	}
	h, _ := v.rows.Find(&v.m.ID, v.name, record.OpVersion, row.At)
	if h == nil {
		return false
	}
	at := index.Place(&h.Record.Record, segment.Loc{})
	if _, err := codec.DecryptHeader(h); err != nil || !index.HoldsVersion(&at, row.ID) {
		return false
	}
	row.Present, row.Entry, row.Meta = true, h.Full(), h.Meta
	return true
}
