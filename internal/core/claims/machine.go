package claims

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/casrecord"
	"github.com/foci-store/foci/internal/core/quorum"
)

// Machine runs one operation on the claims of an upload, with a result of type T.
type Machine[T any] struct {
	operation
	start  casrecord.Step
	result T
}

func newMachine[T any](cfg quorum.Config, u Upload) *Machine[T] {
	cfg.Level, cfg.Shared = foci.Quorum, false
	base := casrecord.Operation{Config: cfg, Contention: "other objects that share this content keep changing"}
	return &Machine[T]{operation: operation{Operation: base, upload: u}}
}

// Start implements [quorum.Machine].
func (m *Machine[T]) Start(now time.Duration) quorum.Out { return m.start(now) }

// Result returns the result after Out.Done.
func (m *Machine[T]) Result() (T, error) { return m.result, m.Err() }

func (m *Machine[T]) finish(result T) quorum.Out {
	m.result = result
	return m.End()
}

// operation holds the stages that the machines are built from.
type operation struct {
	casrecord.Operation
	upload Upload
}

// snapshot is a reference record as a read returned it.
type snapshot struct {
	Record
	stored casrecord.Stored
}

// read reads the reference record from a quorum.
func (o *operation) read(now time.Duration, next func(time.Duration, *snapshot) quorum.Out) quorum.Out {
	return o.Read(now, o.upload.RecordName(), func(now time.Duration, s casrecord.Stored, payload []byte) quorum.Out {
		if s.Missing() {
			return next(now, &snapshot{implied(), s})
		}
		rec, err := ParseRecord(payload)
		if err != nil {
			return o.Fail(err)
		}
		return next(now, &snapshot{rec, s})
	})
}

// write stores the changed record s. See [casrecord.Operation.Write].
func (o *operation) write(now time.Duration, s *snapshot, next, again casrecord.Step) quorum.Out {
	return o.Write(now, s.stored, nil, s.Append(nil), next, again)
}

// NewRead returns a machine that reads an upload's reference record. If the record is missing, the
// result has the one claim of the origin.
func NewRead(cfg quorum.Config, u Upload) *Machine[Record] {
	m := newMachine[Record](cfg, u)
	m.start = func(now time.Duration) quorum.Out {
		return m.read(now, func(_ time.Duration, s *snapshot) quorum.Out { return m.finish(s.Record) })
	}
	return m
}
