package changelog

import (
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/feed"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Locate responds to a [wire.Locate]. birth is the backend's disk generation. The caller must have called Enter on rd.
func Locate(rd *reader.Reader, birth foci.Birth, m *wire.Locate) (*wire.Located, error) {
	reply, o := &wire.Located{Records: make([]wire.Presence, len(m.Records))}, locatedObject{reader: rd}
	if m.Settled.Birth == birth {
		o.settled = posAt(m.Settled.Base)
	}
	for i := range m.Records {
		var err error
		o.id = m.Records[i].ObjectID(m.Bucket)
		if o.row, _, err = rd.Index().Object(&o.id); err == nil {
			reply.Records[i], err = feed.Locate(&m.Records[i], &o)
		}
		if err != nil {
			return nil, err
		}
	}
	return reply, nil
}

// locatedObject implements [feed.Replica].
type locatedObject struct {
	reader  *reader.Reader
	settled segment.Pos
	id      foci.ID
	row     index.Summary
}

func (o *locatedObject) State() record.ReplicaState {
	state := o.row.ReplicaState
	state.Watermark = o.reader.Visible().Watermark(o.id)
	return state
}

func (o *locatedObject) Floor() foci.Version { return o.row.Versions.Floor }

func (o *locatedObject) Row(id foci.Version) (versionset.Row, error) {
	return o.reader.Index().SetRow(&o.id, id)
}

func (o *locatedObject) Presence(v foci.Version) (wire.Presence, error) {
	arrival, found, err := ArrivalOf(o.reader, &o.id, v, o.settled)
	switch {
	case err != nil || !found:
		return wire.Absent, err
	case arrival.Less(o.settled):
		return wire.Settled, nil
	}
	return wire.Present, nil
}

// ArrivalOf returns the log position at which a record was first stored. In two cases it returns the record's current
// position instead, which may be later: if the current position is before the position in the enough argument, or if
// the record's header is unreadable.
func ArrivalOf(rd *reader.Reader, id *foci.ID, v foci.Version, enough segment.Pos) (p segment.Pos, found bool, err error) {
	err = reader.RetryIfMoved(func() (err error) {
		var at index.Placed
		if at, _, found, err = rd.Locate(id, v); err != nil || !found {
			return err
		}
		if p = at.Loc.Start(); p.Less(enough) {
			return nil
		}
		h, err := rd.Header(id, at.Loc)
		if err == nil {
			p = h.Arrival(at.Loc.Segment)
		} else if !errors.Is(err, segment.ErrRemoved) {
			return nil
		}
		return err
	})
	return p, found, err
}

// LatestArrival returns the latest arrival among the given records. It skips missing records.
func LatestArrival(rd *reader.Reader, ids []foci.ID, versions []foci.Version) (latest segment.Pos, err error) {
	if err := rd.Enter(); err != nil {
		return latest, err
	}
	defer rd.Leave()
	for i := range ids {
		p, found, err := ArrivalOf(rd, &ids[i], versions[i], latest)
		if err != nil {
			return latest, err
		}
		if found {
			latest = segment.Later(latest, p)
		}
	}
	return latest, nil
}
