package store

import (
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/feed"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Locate answers a [wire.Locate]. The caller sets Epoch.
//
// Kinds of errors: NotReady, Corrupt (damaged index), Closed.
func (b *Backend) Locate(m *wire.Locate) (*wire.Located, error) {
	if err := b.enterUse(); err != nil {
		return nil, err
	}
	defer b.leaveUse()
	reply, o := &wire.Located{Records: make([]wire.Presence, len(m.Records))}, locatedObject{reader: &b.reader}
	if m.Settled.Birth == b.dir.Birth() {
		o.settled = posAt(m.Settled.Base)
	}
	for i := range m.Records {
		var err error
		o.id = m.Records[i].ObjectID(m.Bucket)
		if o.row, _, err = b.index.Object(&o.id); err == nil {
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
	reader  *reader
	settled segment.Pos
	id      foci.ID
	row     index.Summary
}

func (o *locatedObject) State() record.ReplicaState {
	state := o.row.ReplicaState
	state.Watermark = o.reader.visible.watermark(o.id)
	return state
}

func (o *locatedObject) Floor() foci.Version { return o.row.Versions.Floor }

func (o *locatedObject) Row(id foci.Version) (versionset.Row, error) {
	return o.reader.index.SetRow(&o.id, id)
}

func (o *locatedObject) Presence(v foci.Version) (wire.Presence, error) {
	arrival, found, err := o.reader.arrival(&o.id, v, o.settled)
	switch {
	case err != nil || !found:
		return wire.Absent, err
	case arrival.Less(o.settled):
		return wire.Settled, nil
	}
	return wire.Present, nil
}

// arrival returns the position at which a record arrived. If the record lies before the argument enough, or if its head is
// unreadable, arrival returns the record's current position, which may be later.
func (rd *reader) arrival(id *foci.ID, v foci.Version, enough segment.Pos) (p segment.Pos, found bool, err error) {
	err = retryIfMoved(func() (err error) {
		var at index.Placed
		if at, _, found, err = rd.locate(id, v); err != nil || !found {
			return err
		}
		if p = at.Loc.Start(); p.Less(enough) {
			return nil
		}
		h, err := rd.head(id, at.Loc)
		if err == nil {
			p = h.Arrival(at.Loc.Segment)
		} else if !errors.Is(err, segment.ErrRemoved) {
			return nil
		}
		return err
	})
	return p, found, err
}

// latestArrival returns the latest arrival among the given records. It skips missing records.
func (rd *reader) latestArrival(ids []foci.ID, versions []foci.Version) (latest segment.Pos, err error) {
	if err := rd.enterUse(); err != nil {
		return latest, err
	}
	defer rd.leaveUse()
	for i := range ids {
		p, found, err := rd.arrival(&ids[i], versions[i], latest)
		if err != nil {
			return latest, err
		}
		if found {
			latest = laterOf(latest, p)
		}
	}
	return latest, nil
}
