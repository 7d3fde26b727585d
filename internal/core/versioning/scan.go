package versioning

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Range selects rows of a version set.
type Range struct {
	Before foci.Version // Before selects the IDs that are lower than Before. Zero selects all IDs.
	Only   foci.Version // Only, if not zero, selects just this ID.
	Limit  int          // rows to request from each replica; 0 means [wire.MaxVersionRows]

	skipsEmpty bool // skipsEmpty is the value of [wire.VersionSet.SkipsEmpty].
}

// Page is a part of an object's version set, merged from a quorum.
type Page struct {
	Versions []Version    // newest first, including erased versions above Floor
	Floor    foci.Version // all versions up to this ID are erased
	Next     foci.Version // the Range.Before of the next page, or zero on the last page

	partial []record.Erasure // erasures that some replica of the quorum lacks
	epoch   foci.Epoch       // epoch is the epoch in which the replicas responded.
}

// IsErased reports whether the page shows a version to be erased.
func (p *Page) IsErased(id foci.Version) bool {
	return !p.Floor.Less(id) || slices.ContainsFunc(p.Versions, func(v Version) bool { return v.ID == id && v.Erased })
}

// Live returns the newest version on the page that is not erased, or nil.
func (p *Page) Live() *Version {
	if i := slices.IndexFunc(p.Versions, func(v Version) bool { return !v.Erased }); i >= 0 {
		return &p.Versions[i]
	}
	return nil
}

// NewScan returns a machine that reads one page of an object's version set. It writes nothing, so
// a deletion whose outcome is unknown may show in one scan and not in the next.
func NewScan(cfg quorum.Config, n foci.Name, r Range) *Machine[Page] {
	m := newMachine[Page](cfg, n)
	m.start = func(now time.Duration) quorum.Out { return m.scan(now, r, m.finish) }
	return m
}

func (o *operation) scan(now time.Duration, r Range, next stepWith[Page]) quorum.Out {
	return o.scanWithout(now, r, nil, next)
}

// scanWithout scans a page. The argument named "missing" lists the records that no group had in an earlier attempt.
func (o *operation) scanWithout(now time.Duration, r Range, missing []foci.Version, next stepWith[Page]) quorum.Out {
	limit := uint32(min(max(r.Limit, 0), wire.MaxVersionRows))
	poll := quorum.NewVersionPoll(o.cfg, wire.VersionSet{ID: o.id, Before: r.Before, Only: r.Only, Limit: limit, SkipsEmpty: r.skipsEmpty})
	return o.Begin(now, poll, func(now time.Duration) quorum.Out {
		replies, err := poll.Result()
		if err != nil {
			return o.fail(err)
		}
		page, err := Merge(replies, r)
		if err != nil {
			return o.fail(err)
		}
		page.epoch = o.cfg.Plan.Epoch
		return o.complete(now, &page, missing, func(now time.Duration, gone []foci.Version) quorum.Out {
			if len(gone) == len(missing) {
				return next(now, page)
			}
			// The versions were probably erased or stored again in the meantime.
			return o.restart(now, func(now time.Duration) quorum.Out { return o.scanWithout(now, r, gone, next) })
		})
	})
}

// complete fetches the records that no replica of the quorum described. This happens if one replica has a version's
// fact and another has its record. If no group has a record, complete appends the record to the list named "missing",
// and passes that list to the next step.
func (o *operation) complete(now time.Duration, page *Page, missing []foci.Version, next stepWith[[]foci.Version]) quorum.Out {
	i := slices.IndexFunc(page.Versions, func(v Version) bool { return v.Missing && !slices.Contains(missing, v.Entry.Version) })
	if i < 0 {
		return next(now, missing)
	}
	v := &page.Versions[i]
	return o.fetchEntry(now, v.Entry.Version, quorum.HoldsVersion(v.ID), func(now time.Duration, e record.Entry, meta []byte) quorum.Out {
		if err := v.describe(e, meta); err != nil {
			return o.fail(err)
		}
		v.Missing = false
		return o.complete(now, page, missing, next)
	}, func(now time.Duration) quorum.Out {
		return o.complete(now, page, append(missing, v.Entry.Version), next)
	})
}

// settledScan scans a page, and first stores on a quorum the erasures that only some replicas have.
// A change must not rely on an erasure that a later quorum may miss.
func (o *operation) settledScan(now time.Duration, r Range, next stepWith[Page]) quorum.Out {
	again := func(now time.Duration) quorum.Out { return o.settledScan(now, r, next) }
	return o.scan(now, r, func(now time.Duration, page Page) quorum.Out { return o.writeBack(now, page, next, again) })
}

func (o *operation) writeBack(now time.Duration, page Page, next stepWith[Page], again step) quorum.Out {
	if len(page.partial) == 0 {
		return next(now, page)
	}
	erasure := page.partial[0]
	page.partial = page.partial[1:]
	if erasure == (record.Erasure{ID: o.erased}) { // The slowest replica usually lacks an erasure that was just acknowledged.
		return o.writeBack(now, page, next, again)
	}
	return o.spread(now, erasure, page.epoch, func(now time.Duration) quorum.Out { return o.writeBack(now, page, next, again) }, again)
}

// Merge returns the union of the replicas' responses, down to the end of the shortest page.
func Merge(replies []*wire.VersionSetReply, r Range) (page Page, err error) {
	var rows []*wire.VersionRow
	for _, m := range replies {
		if page.Floor.Less(m.Floor) {
			page.Floor = m.Floor
		}
		if last := len(m.Rows) - 1; m.More && page.Next.Less(m.Rows[last].ID) {
			page.Next = m.Rows[last].ID
		}
		for i := range m.Rows {
			rows = append(rows, &m.Rows[i])
		}
	}
	if slices.ContainsFunc(replies, func(m *wire.VersionSetReply) bool { return m.Floor != page.Floor }) {
		page.partial = append(page.partial, record.Erasure{ID: page.Floor, AndOlder: true})
	}
	slices.SortFunc(rows, func(a, b *wire.VersionRow) int { return b.ID.Compare(a.ID) })
	for len(rows) > 0 && page.Floor.Less(rows[0].ID) && !rows[0].ID.Less(page.Next) {
		id, n := rows[0].ID, 1
		if !r.Only.IsZero() && id != r.Only || !r.Before.IsZero() && !id.Less(r.Before) {
			return page, foci.Errorf(foci.Protocol, "version %v was listed but not requested", id)
		}
		for n < len(rows) && rows[n].ID == id {
			n++
		}
		if err := page.add(rows[:n], len(replies)); err != nil {
			return page, err
		}
		rows = rows[n:]
	}
	if !page.Floor.Less(page.Next) {
		page.Next = foci.Version{}
	}
	return page, nil
}

// add merges the rows that the replicas have for one ID.
func (p *Page) add(rows []*wire.VersionRow, replicas int) (err error) {
	best, erased := rows[0], 0
	for _, row := range rows {
		switch {
		case row.Erased:
			erased++
		case best.At.Less(row.At), best.At == row.At && row.Present:
			best = row
		}
	}
	v := Version{ID: best.ID, Erased: erased > 0}
	switch {
	case erased == replicas:
	case erased > 0:
		p.partial = append(p.partial, record.Erasure{ID: v.ID})
	case best.Present:
		err = v.describe(best.Entry, best.Meta)
	default:
		v.Missing, v.Entry.Version = true, best.At
	}
	p.Versions = append(p.Versions, v)
	return err
}
