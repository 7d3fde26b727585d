package quorum

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// EncryptionQuery finds out how an object's current content is encrypted, so that a writer can give new content the same
// encryption. It is the first phase of an append. Unlike a read, it needs neither the right to read nor the object's
// key, and it accounts for encrypted appends to plain content.
type EncryptionQuery struct {
	op
	query versionQuery
}

// NewEncryptionQuery returns the machine for one object.
func NewEncryptionQuery(cfg Config, id foci.ID) *EncryptionQuery {
	return &EncryptionQuery{op: op{cfg: cfg}, query: versionQuery{id: id, intent: wire.ForWrite, appends: true}}
}

// Start implements [Machine].
func (q *EncryptionQuery) Start(now time.Duration) Out {
	q.query.start(&q.op, now, q.cfg.Plan.Groups)
	return q.output()
}

// Answer implements [Machine].
func (q *EncryptionQuery) Answer(now time.Duration, request RequestID, a Answer) Out {
	g, current := q.observe(request, &a)
	if !current || q.done || q.awaiting != 0 || q.stale(&a) {
		return q.output()
	}
	if enough, err := q.query.answer(&q.op, now, g, &a); enough || err != nil {
		q.finish(err)
	}
	return q.output()
}

// Wake implements [Machine].
func (q *EncryptionQuery) Wake(now time.Duration) Out {
	q.query.wake(&q.op, now)
	return q.output()
}

// Replan implements [Machine].
func (q *EncryptionQuery) Replan(now time.Duration, p Plan) Out {
	if q.replan(p) {
		q.query.start(&q.op, now, p.Groups)
	}
	return q.output()
}

// Result returns the content's encryption label after Out.Done. The label is empty for plain content and for a missing
// object. The result mayExist is false if no responding replica has content.
func (q *EncryptionQuery) Result() (label record.Encryption, mayExist bool, err error) {
	mayExist = slices.ContainsFunc(q.query.states, func(s state) bool { return s.reply.ReplicaState.Exists() })
	return q.query.encryption(), mayExist, q.err
}

func (q *EncryptionQuery) output() Out {
	q.wakeAt(q.query.next(&q.op))
	return q.take()
}
