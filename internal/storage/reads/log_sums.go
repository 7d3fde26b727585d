package reads

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
)

// needsHistory reports whether a backend that takes over an object needs any of the records below the object's base.
// The argument s is the object's row. The new owner does not need the former content of a freed chunk, or plain puts,
// appends and removes that have all expired. It does need an expired manifest record, because the collector finds the
// chunks to free through that record.
func (a *API) needsHistory(id *foci.ID, s *index.Summary) (bool, error) {
	if s.ReplicaState.BaseOp == record.OpChunk {
		return false, nil
	}
	if s.HasVersions() {
		return true, nil
	}
	expired, err := a.history.HasExpiredEntirely(id, s)
	if err != nil || !expired {
		return err == nil, err
	}
	needed := false
	err = a.reader.Index().Versions(id, foci.Version{}, func(at index.Placed) bool {
		e := &at.Entry
		needed = e.Op.IsReplicatedHistory() || e.Op.IsFenced() || e.Manifest && e.Version.Less(s.ReplicaState.Base)
		return !needed
	})
	return needed && err == nil, err
}

// LogSums is like [API.Histories], but passes a sum for each object. The sum is the result of [API.LogSum] if a new
// owner would need the object's history, and zero otherwise.
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (a *API) LogSums(set uint32, from, to foci.ID, fn func(id foci.ID, sum record.Sum) bool) error {
	if err := a.reader.Enter(); err != nil {
		return err
	}
	defer a.reader.Leave()
	var failed error
	err := a.reader.Index().Objects(from, to, func(id foci.ID, s *index.Summary) bool {
		var sum record.Sum
		if s.Set == set && s.Total > uint64(s.ReplicaState.Count) {
			sum, failed = a.neededLogSum(id, s)
		}
		return failed == nil && fn(id, sum)
	})
	return cmp.Or(failed, err)
}

func (a *API) neededLogSum(id foci.ID, s *index.Summary) (record.Sum, error) {
	if needed, err := a.needsHistory(&id, s); !needed {
		return record.Sum{}, err
	}
	return a.logSum(&id, s)
}

// LogSum returns a hash of the versions of an object's records, except for erased versions and obsolete facts. If the
// sums of two backends are equal, both backends have the same records. The field Hi is never zero. LogSum reads only
// the index.
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (a *API) LogSum(id foci.ID) (record.Sum, error) {
	if err := a.reader.Enter(); err != nil {
		return record.Sum{}, err
	}
	defer a.reader.Leave()
	s, _, err := a.reader.Index().Object(&id)
	if err != nil {
		return record.Sum{}, err
	}
	return a.logSum(&id, &s)
}

func (a *API) logSum(id *foci.ID, s *index.Summary) (record.Sum, error) {
	hash := sha256.New()
	add := func(v foci.Version) {
		b := v.Bytes()
		hash.Write(b[:])
	}
	add(s.ReplicaState.Newest) // An object with one record has no version rows.
	var failed error
	err := a.reader.Index().Versions(id, foci.Version{}, func(at index.Placed) bool {
		var isDead bool
		if isDead, failed = a.isDeadRecord(id, s, &at); !isDead {
			add(at.Entry.Version)
		}
		return failed == nil
	})
	b := hash.Sum(nil)
	return record.Sum{Lo: binary.LittleEndian.Uint64(b), Hi: binary.LittleEndian.Uint64(b[8:]) | 1}, cmp.Or(failed, err)
}
