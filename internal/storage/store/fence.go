package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
)

// addFenced completes a Prepare response with the records below the base that a proposer must see.
// Such records arrive only through a range transfer or a repair; see [promise.Fenced].
//
//   - Below an unversioned base, it adds the newest versioned record, which the object row names.
//   - Below a base that was not written by a compare-and-set, it adds the newest record that has
//     fencing tokens. addFenced reads the history only for such a base, and that history is short.
func (b *Backend) addFenced(id foci.ID, rep *wire.PrepareReply) error {
	base := &rep.ReplicaState
	if base.BaseOp == 0 || base.BaseOp.IsVersioned() {
		return nil
	}
	versioned, fenced, err := fencedBelow(b.reader, &id, base)
	for _, v := range [...]foci.Version{fenced, versioned} {
		if err != nil || v.IsZero() {
			continue
		}
		var log wire.FetchReply
		if log, _, err = b.Fetch(&wire.Fetch{ID: id, From: v, To: v, Limit: 1}, nil); err == nil {
			rep.AddFenced(log.Entries)
		}
	}
	return err
}

// fencedBelow returns the newest versioned record below an unversioned base, and the newest record
// with fencing tokens between the two. A result is zero if there is no such record.
func fencedBelow(rd *reader.Reader, id *foci.ID, base *record.ReplicaState) (versioned, fenced foci.Version, err error) {
	if err := rd.Enter(); err != nil {
		return versioned, fenced, err
	}
	defer rd.Leave()
	s, _, err := rd.Index().Object(id)
	if s.Versions.Last.Less(base.Base) {
		versioned = s.Versions.Last
	}
	if err != nil || base.BaseOp.IsBallot() || s.Total == 1 {
		return versioned, fenced, err
	}
	err = rd.Index().Versions(id, versioned.Next(), func(p index.Placed) bool {
		older := p.Entry.Version.Less(base.Base)
		if older && p.Entry.Op.IsFenced() {
			fenced = p.Entry.Version
		}
		return older
	})
	return versioned, fenced, err
}
