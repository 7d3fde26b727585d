package reads

import (
	"bytes"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
)

// Salvage reads the log of an object that has a damaged record, so that another backend can copy the object. It returns records in
// their stored forms with their complete payloads, and obeys f.From, f.To, f.Limit and f.MaxBytes. It differs from [API.Fetch] in these ways:
//
//  1. It omits the [Expired] records, as if compaction had dropped them.
//  2. It rebuilds damaged removes and facts, which the index describes completely.
//  3. It returns a loss marker for each other record that is damaged; see [record.Record.LossMarker].
//
// The response lacks the object's name if [API.FindName] does not return the name.
//
// Kinds of errors: NotReady (also if the disk fails all reads), Corrupt (damaged index), Closed.
func (a *API) Salvage(f *wire.Fetch) (rep wire.FetchReply, body []byte, err error) {
	if err := a.reader.Enter(); err != nil {
		return rep, nil, err
	}
	defer a.reader.Leave()
	err = reader.RetryIfMoved(func() error {
		s := salvage{API: a, f: f}
		err := s.run()
		rep, body = s.rep, s.body
		return err
	})
	return rep, body, err
}

// salvage builds the response of [API.Salvage].
type salvage struct {
	*API
	f    *wire.Fetch
	rep  wire.FetchReply
	body []byte
}

func (s *salvage) run() error {
	id := &s.f.ID
	seen, err := s.reader.LookupRow(id, false)
	if err != nil {
		return err
	}
	if s.rep.Name, err = s.findName(id); err != nil {
		return err
	}
	cutoff, err := s.expiredBelow(id)
	if err != nil {
		return err
	}
	for from, more := s.f.From, true; more && !s.rep.More; {
		var places []index.Placed
		places, more, err = s.logEntries(&wire.Fetch{ID: *id, From: from, To: s.f.To})
		more = more && len(places) > 0
		for i := 0; i < len(places) && err == nil && !s.rep.More; i++ {
			from = places[i].Entry.Version.Next()
			err = s.add(&seen.Row, &places[i], cutoff)
		}
		if err != nil {
			return err
		}
	}
	s.rep.Since, err = s.history.DroppedBelow(s.f)
	if reader.ShowsDamage(err) { // No header is intact, so the history limit is unknown.
		s.rep.Since, err = seen.Row.ReplicaState.Base, nil
	}
	return err
}

// add adds a record unless it is expired. It sets rep.More if the record does not fit.
func (s *salvage) add(row *index.Summary, at *index.Placed, cutoff foci.Version) error {
	need, err := s.needOf(&s.f.ID, row, at, cutoff)
	if err != nil || need == Expired {
		return err
	}
	if len(s.rep.Entries) >= int(s.f.Limit) || len(s.body)+int(at.Entry.Length) > int(s.f.MaxBytes) {
		s.rep.More = true
		return nil
	}
	r, err := s.read(at)
	if err != nil || r == nil {
		return err
	}
	if len(s.body)+len(r.Payload) > int(s.f.MaxBytes) { // Check again: a loss marker can be longer than the payload that it replaces.
		s.rep.More = true
		return nil
	}
	s.rep.Entries = append(s.rep.Entries, wire.FetchedEntry{Entry: r.Entry, Bytes: r.Length, Meta: bytes.Clone(r.Meta)})
	s.body = append(s.body, r.Payload...)
	return nil
}

// read returns a record, or as much of a damaged record as is known. It returns nil for a damaged record that no replica needs.
func (s *salvage) read(at *index.Placed) (*record.Record, error) {
	id := &s.f.ID
	h, err := s.reader.Read(id, at.Loc, nil)
	if err == nil {
		err = s.codec.OpenForm(h)
	}
	if err == nil {
		return &h.Record.Record, nil
	}
	if !s.damage.report(id, at.Entry.Version, at.Loc, err) {
		return nil, err
	}
	if err := s.checkDisk(at); err != nil {
		return nil, err
	}
	h, err = s.openHeader(id, at)
	if err == nil {
		lossMarker := h.LossMarker()
		return &lossMarker, nil
	}
	if !reader.ShowsDamage(err) {
		return nil, err
	}
	return s.fromIndex(at)
}

// fromIndex is [salvage.read] for a record whose header is damaged.
func (s *salvage) fromIndex(at *index.Placed) (*record.Record, error) {
	r := record.Record{Entry: at.Entry, ID: s.f.ID, Name: s.rep.Name}
	switch {
	case r.Op == record.OpRemove && r.Check() == nil:
		return &r, nil
	case r.Op.IsFact() && r.Name.Bucket != "":
		return s.rebuildFact(at)
	}
	lossMarker := r.HeaderlessLossMarker(at.About)
	return &lossMarker, nil
}

// rebuildFact returns the fact that an index entry describes. It returns nil for a Keep fact that a later fact has made obsolete.
func (s *salvage) rebuildFact(at *index.Placed) (*record.Record, error) {
	id, name := s.f.ID, s.rep.Name
	row, err := s.reader.Index().SetRow(&id, at.About)
	if err != nil {
		return nil, err
	}
	for _, fact := range []record.Record{
		record.Keep{ID: at.About, At: row.At}.Record(id, name),
		record.Erasure{ID: at.About}.Record(id, name),
		record.Erasure{ID: at.About, AndOlder: true}.Record(id, name),
	} {
		if fact.Same(&at.Entry) {
			return &fact, nil
		}
	}
	return nil, nil
}

// checkDisk is called after a failed read, and fails if the disk serves no reads at all. A disconnected disk may come
// back with all its records, so loss markers must not take their place.
func (s *salvage) checkDisk(at *index.Placed) error {
	files := s.reader.Files()
	err := files.Probe(at.Loc.Segment)
	if err != nil { // The damage may extend to the start of the record's segment.
		err = files.Probe(s.reader.Visible().Segment())
	}
	if err != nil {
		return &foci.Error{
			Kind: foci.NotReady, Msg: "the disk does not serve any reads: " + err.Error(),
			Fix: "reconnect the disk, or give it up with foci backend lost",
		}
	}
	return nil
}
