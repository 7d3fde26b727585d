package reads

import (
	"bytes"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
)

// VersionSet returns a page of an object's version set, as specified by [wire.VersionSet]. The caller
// sets rep.Epoch.
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (a *API) VersionSet(m *wire.VersionSet) (rep wire.VersionSetReply, err error) {
	if err := a.reader.Enter(); err != nil {
		return rep, err
	}
	defer a.reader.Leave()
	if m.SkipsEmpty && !m.Inserts {
		if s, _, err := a.reader.Index().Object(&m.ID); err != nil || s.Versions.Kept == 0 {
			return wire.VersionSetReply{Floor: s.Versions.Floor}, err
		}
	}
	headers := openVersionHeaders(a.reader.Index(), m)
	defer headers.close()
	rep, ok := headers.setRows()
	if !ok {
		rep, err = a.setRows(m)
	}
	if err == nil && m.Inserts {
		err = a.confirmDestroyed()
	}
	if err != nil {
		return wire.VersionSetReply{}, err
	}
	meta := 0
	for i := range rep.Rows {
		if meta > wire.MaxListedMeta {
			rep.Rows, rep.More = rep.Rows[:i], true
			break
		}
		row := &rep.Rows[i]
		if !headers.describe(a.codec, row) {
			err = reader.RetryIfMoved(func() error { return a.describeVersion(&m.ID, row) })
		}
		if err != nil {
			return wire.VersionSetReply{}, err
		}
		meta += len(row.Meta) + len(row.Entry.Encryption)
	}
	return rep, nil
}

// pageLimit returns the maximum number of rows in the response to m.
func pageLimit(m *wire.VersionSet) int {
	if m.Limit == 0 || m.Limit > wire.MaxVersionRows {
		return wire.MaxVersionRows
	}
	return int(m.Limit)
}

// setRows returns the floor and the requested rows, without their records.
func (a *API) setRows(m *wire.VersionSet) (rep wire.VersionSetReply, err error) {
	s, _, err := a.reader.Index().Object(&m.ID)
	if rep.Floor = s.Versions.Floor; err != nil || s.Versions.Kept+s.Versions.Erased == 0 {
		return rep, err
	}
	limit := pageLimit(m)
	add := func(v foci.Version, row versionset.Row) bool {
		if row == (versionset.Row{}) || !m.Before.IsZero() && !v.Less(m.Before) {
			return true
		}
		if rep.More = len(rep.Rows) == limit; !rep.More {
			rep.Rows = append(rep.Rows, wire.VersionRow{ID: v, Erased: row.Erased, At: row.At})
		}
		return !rep.More
	}
	switch {
	case !m.Only.IsZero():
		var row versionset.Row
		row, err = a.reader.Index().SetRow(&m.ID, m.Only)
		add(m.Only, row)
	case m.Before.IsZero():
		err = a.reader.Index().SetRows(&m.ID, rep.Floor, index.AboveAllVersions, add)
	default:
		err = a.reader.Index().SetRows(&m.ID, rep.Floor, m.Before, add)
	}
	if err != nil {
		return rep, err
	}
	// Read the floor again. If the floor has risen, the scan may have missed the rows below it.
	if s, _, err = a.reader.Index().Object(&m.ID); rep.Floor.Less(s.Versions.Floor) {
		rep.Floor = s.Versions.Floor
		if i := slices.IndexFunc(rep.Rows, func(r wire.VersionRow) bool { return !rep.Floor.Less(r.ID) }); i >= 0 {
			rep.Rows, rep.More = rep.Rows[:i], false
		}
	}
	return rep, err
}

// describeVersion adds the entry and metadata of a row's record, if the log has that record.
func (a *API) describeVersion(id *foci.ID, row *wire.VersionRow) error {
	if row.Erased {
		return nil
	}
	at, _, found, err := a.reader.Locate(id, row.At)
	if err != nil || !found || !index.HoldsVersion(&at, row.ID) {
		return err
	}
	h, err := a.openHeader(id, &at)
	if err == nil {
		row.Present, row.Entry, row.Meta = true, at.Entry.Full(), bytes.Clone(h.Meta)
		row.Entry.Encryption = h.Encryption
	}
	return err
}

// isDeadRecord reports whether a record is an erased version or an obsolete fact. Such a record remains only until
// compaction drops it. s is the row of the record's object.
func (a *API) isDeadRecord(id *foci.ID, s *index.Summary, at *index.Placed) (bool, error) {
	if v := at.Entry.Version; at.About.IsZero() || !v.Less(s.ReplicaState.Base) || v == s.Versions.Last {
		return false, nil
	}
	if !s.Versions.Floor.Less(at.About) {
		return index.IsDead(at, s.Versions.Floor, versionset.Row{}), nil
	}
	row, err := a.reader.Index().SetRow(id, at.About)
	return err == nil && index.IsDead(at, s.Versions.Floor, row), err
}
