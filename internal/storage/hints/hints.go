package hints

import (
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Hint records that another group may lack some of this backend's transactions of an object (hinted handoff). Delivery
// compares the two replicas and copies the missing transactions.
type Hint struct {
	Group foci.Group
	ID    foci.ID
}

// GivenHint is a hint and the peer whose quota it is charged to.
type GivenHint struct {
	Hint
	By share.Who
}

// LastHint returns a key that sorts after all hints for a group.
func LastHint(g foci.Group) Hint {
	k := Hint{Group: g}
	for i := range k.ID {
		k.ID[i] = 0xff
	}
	return k
}

// Store stores a backend's hints. The hints are rows in the index; the Store holds their in-memory state. If a stored
// hint arrives again during its delivery, the Store ensures that the hint is not lost. If the hint arrives again at any
// other time, nothing is written.
type Store struct {
	id  foci.BackendID
	log Log

	mu      sync.Mutex  // guards the fields below
	pool    *share.Pool // counts stored and pending hints per sender
	refused uint64      // hints rejected by the quota
	active  map[Hint]*activeHint
	missed  map[Hint]foci.Version // oldest missed version; without an entry, any transaction may be missing
}

// activeHint is the state of a hint that is being stored, looked up, delivered or deleted. Only
// one of these operations runs on a hint at a time.
type activeHint struct {
	delivering    bool          // the hint is being delivered
	arrivedAgain  bool          // the hint arrived again during delivery
	waiting       []func(error) // callers that are waiting for the hint to become durable
	sender        share.Who     // sender of the first waiting call
	rowSender     share.Who     // sender that the index row names
	missed        object.Missed // versions reported by the waiting calls, or by calls during delivery
	deliveredFrom foci.Version  // oldest version that the current delivery covers
}

// New returns the store of the given backend, which holds at most maxHints hints.
func New(id foci.BackendID, log Log, maxHints int) *Store {
	return &Store{id: id, log: log, pool: share.New(int64(maxHints)), active: map[Hint]*activeHint{}, missed: map[Hint]foci.Version{}}
}

// SetQuotas replaces the quotas with the result of [Count]. Call it before the backend accepts writes.
func (h *Store) SetQuotas(pool *share.Pool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pool = pool
}

// Stats returns the number of stored hints, and the number of hints that a quota has rejected.
func (h *Store) Stats() (n int, refused uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return int(h.pool.Used()), h.refused
}

// Add stores a hint from a peer and calls done once, with nil when the hint is durable. v is
// the transaction that the group missed, or zero if unknown. Hints for the same object and
// group are merged and charged to the first peer.
//
// Kinds of errors: NotFound (this backend has no record of the object), TooLarge
// (the backend's or the peer's hint quota is exhausted), Busy, ReadOnly, NotReady,
// Corrupt, Closed.
func (h *Store) Add(k Hint, v foci.Version, sender share.Who, done func(error)) {
	if err := h.add(k, v, sender, done); err != nil {
		done(err)
	}
}

func (h *Store) add(k Hint, v foci.Version, sender share.Who, done func(error)) error {
	if err := h.log.WriteRefusal(); err != nil {
		return err
	}
	if err := h.log.Enter(); err != nil {
		return err
	}
	defer h.log.Leave()
	if found, err := h.log.HasObject(k.ID); err != nil || !found {
		if err == nil {
			err = foci.Errorf(foci.NotFound, "backend %s has no records of object %s", h.id.Short(), k.ID.Short())
		}
		return err
	}
	if wait := h.register(k, v, sender, done); !wait {
		return nil
	}
	row, err := h.log.Rows().Hint(k.Group, &k.ID)
	if err != nil || row != nil {
		h.finishStore(k, false, err)
		return nil
	}
	h.write(k, sender)
	return nil
}

// register registers a caller of Add and reports whether that caller must store the hint. If not,
// done has been called or will be called by the operation in progress.
func (h *Store) register(k Hint, v foci.Version, sender share.Who, done func(error)) bool {
	h.mu.Lock()
	m := h.active[k]
	if m == nil {
		m = &activeHint{waiting: []func(error){done}, sender: sender}
		m.missed.Add(v)
		h.active[k] = m
		h.mu.Unlock()
		return true
	}
	m.missed.Add(v)
	if m.delivering {
		m.arrivedAgain = true // the hint's row must not be deleted
		h.mu.Unlock()
		done(nil)
		return false
	}
	if len(m.waiting) == 0 {
		m.sender = sender
	}
	m.waiting = append(m.waiting, done)
	h.mu.Unlock()
	return false
}

// write queues the log record that stores a hint.
func (h *Store) write(k Hint, sender share.Who) {
	if why, ok := h.chargeQuota(sender); !ok {
		h.finishStore(k, true, &foci.Error{
			Kind: foci.TooLarge, Where: "backend " + h.id.Short(), Msg: "the hint limit is reached: " + why,
			Fix: "start the group that is unreachable; anti-entropy repairs the writes that have no hint",
		})
		return
	}
	rec := hintRecord(segment.Hint, k)
	rec.Meta = senderTag(sender)
	err := h.log.Append(rec, func(_ bool, err error) {
		if err != nil {
			h.refundQuota(sender)
		}
		h.finishStore(k, true, err)
	})
	if err != nil {
		h.refundQuota(sender)
		h.finishStore(k, true, err)
	}
}

// finishStore runs the callbacks that wait for a hint. isNew is true if the hint had no index row
// until this call.
func (h *Store) finishStore(k Hint, isNew bool, err error) {
	h.mu.Lock()
	m := h.active[k]
	delete(h.active, k)
	if err == nil {
		h.recordMissed(k, m.missed, isNew)
	}
	h.mu.Unlock()
	for _, done := range m.waiting {
		done(err)
	}
}

// maxMissed bounds the entries in Store.missed, which take about 100 bytes each.
const maxMissed = 16 << 10

// recordMissed records, in memory only, the oldest version that a hint's group has missed. isNew
// means that the group had missed nothing earlier. h.mu must be held.
func (h *Store) recordMissed(k Hint, m object.Missed, isNew bool) {
	from, known := h.missed[k]
	switch {
	case !m.Any, !known && (!isNew || len(h.missed) >= maxMissed):
		return
	case known:
		m.Add(from)
	}
	if h.missed[k] = m.From; m.From.IsZero() {
		delete(h.missed, k)
	}
}

// BeginDelivery starts the delivery of a hint. It returns the oldest version that the group may have missed, or zero if
// that is unknown. The caller must call the returned end function afterwards. If the group has received everything from
// that version on, pass true as the delivered argument, which deletes the hint.
//
// The end function is nil if another operation is using the hint, or if the hint has been deleted since it was listed.
func (h *Store) BeginDelivery(k Hint) (from foci.Version, end func(delivered bool)) {
	if h.log.Enter() != nil {
		return from, nil
	}
	defer h.log.Leave()
	m := new(activeHint) // while its row is looked up, callers of Add wait
	h.mu.Lock()
	if h.active[k] != nil {
		h.mu.Unlock()
		return from, nil
	}
	h.active[k] = m
	h.mu.Unlock()
	row, err := h.log.Rows().Hint(k.Group, &k.ID)
	if err != nil || row == nil {
		h.endDeletion(k, m, err)
		return from, nil
	}
	h.mu.Lock()
	from = h.missed[k]
	delete(h.missed, k)
	m.rowSender, m.deliveredFrom = senderOf(row), from
	given := m.waiting
	m.delivering, m.arrivedAgain, m.waiting = true, len(given) > 0, nil
	h.mu.Unlock()
	for _, done := range given {
		done(nil) // the hint's row has not been deleted
	}
	return from, func(delivered bool) { h.endDelivery(k, m, delivered) }
}

// endDelivery finishes a delivery. It deletes the hint if the delivery was complete and the hint
// did not arrive again meanwhile.
func (h *Store) endDelivery(k Hint, m *activeHint, delivered bool) {
	h.mu.Lock()
	m.delivering = false
	if !delivered || m.arrivedAgain {
		if !delivered {
			m.missed.Add(m.deliveredFrom)
		}
		h.recordMissed(k, m.missed, true)
		delete(h.active, k)
		h.mu.Unlock()
		return
	}
	h.mu.Unlock()
	dropped := func(_ bool, err error) {
		if err == nil {
			h.refundQuota(m.rowSender)
		}
		h.endDeletion(k, m, err)
	}
	if err := h.log.Append(hintRecord(segment.Unhint, k), dropped); err != nil {
		dropped(false, err)
	}
}

// endDeletion finishes a deletion. If the same hint arrived during the deletion, endDeletion stores
// the hint again.
func (h *Store) endDeletion(k Hint, m *activeHint, err error) {
	h.mu.Lock()
	wanted, sender := len(m.waiting) > 0, m.sender
	if !wanted {
		delete(h.active, k)
	}
	h.mu.Unlock()
	switch {
	case !wanted:
	case err != nil: // the row may or may not exist, so fail the waiting callers
		h.finishStore(k, false, err)
	default:
		h.write(k, sender)
	}
}

// List returns up to limit hints that sort after the given hint, ordered by group and id. Pass
// the zero Hint to start at the beginning.
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (h *Store) List(startKey Hint, limit int) (list []GivenHint, err error) {
	if err := h.log.Enter(); err != nil {
		return nil, err
	}
	defer h.log.Leave()
	err = h.log.Rows().Hints(startKey.Group, &startKey.ID, func(g foci.Group, id foci.ID, row []byte) bool {
		list = append(list, GivenHint{Hint{g, id}, senderOf(row)})
		return len(list) < limit
	})
	return list, err
}
