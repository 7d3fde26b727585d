package claims

import (
	"math"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
)

var errUnfreed = foci.Errorf(foci.Busy, "the upload's first chunk has not been freed yet")

// NewRemove returns a machine that removes the record of a dead upload, and leaves any other record alone. The chunks
// argument is the version of the upload's chunks, and age is the time within which an upload must be completed. By the
// caller's clock, the upload must already be older than age. The result reports whether the machine has found a dead
// record.
//
// The record's tombstone puts the upload behind the fence, and after the tombstone is destroyed, the watermark has the
// same effect. The machine fails with Busy if the first chunk has content, and needs a response from every group.
func NewRemove(cfg quorum.Config, u Upload, chunks foci.Version, age time.Duration) *Machine[bool] {
	m := newMachine[bool](cfg, u)
	fence := foci.Version{Time: chunks.Time + int64(age), Nonce: math.MaxUint64}
	if mutant.On(mutant.RemovedByClock) {
		fence = foci.Version{}
	}
	m.start = func(now time.Duration) quorum.Out {
		return m.read(now, func(now time.Duration, s *snapshot) quorum.Out {
			if !s.IsDead() {
				return m.finish(false)
			}
			return m.ifFreed(now, func(now time.Duration) quorum.Out {
				return m.Remove(now, s.stored, fence, func(time.Duration) quorum.Out { return m.finish(true) }, m.start)
			})
		})
	}
	return m
}

// ifFreed continues with next once no replica has the content of the first chunk.
func (o *operation) ifFreed(now time.Duration, next func(time.Duration) quorum.Out) quorum.Out {
	cfg := o.Config
	cfg.Level = foci.All
	r := quorum.NewRead(cfg, o.upload.firstChunk(), 0)
	return o.Begin(now, r, func(now time.Duration) quorum.Out {
		switch found, err := r.Result(); {
		case err != nil:
			return o.Fail(err)
		case found.ReplicaState.Size > 0 && !mutant.On(mutant.RemovedUnfreed):
			return o.Fail(errUnfreed)
		}
		return next(now)
	})
}
