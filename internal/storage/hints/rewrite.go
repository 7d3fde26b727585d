package hints

import "github.com/foci-store/foci/internal/storage/segment"

// TryRewrite passes a copy of a hint's record to the send function, which must behave like [Log.Append]. For a deleted
// hint, TryRewrite sends an Unhint record, unless beginsLog reports that no older segment could contain the hint. It
// returns false if the hint is being stored, delivered or deleted.
func (h *Store) TryRewrite(k Hint, beginsLog func() bool, send func(*segment.Record, func(bool, error)) error) (done bool, err error) {
	m, inUse := h.reserve(k)
	if inUse {
		return false, nil
	}
	row, err := h.log.Rows().Hint(k.Group, &k.ID)
	if err != nil || row == nil && beginsLog() {
		h.endDeletion(k, m, err)
		return true, err
	}
	kind := segment.Hint
	if row == nil {
		kind = segment.Unhint
	}
	rec := hintRecord(kind, k)
	rec.Copy = true
	if row != nil {
		rec.Meta = senderTag(senderOf(row))
	}
	end := func(_ bool, err error) {
		if row != nil {
			h.release(k, m)
		} else {
			h.endDeletion(k, m, err)
		}
	}
	if err = send(rec, end); err != nil {
		end(false, err)
	}
	return true, err
}

// reserve gives compaction exclusive use of a hint, so that compaction can rewrite the hint's
// record or the record of its deletion. If another operation is using the hint, inUse is true and
// nothing is reserved.
func (h *Store) reserve(k Hint) (m *activeHint, inUse bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.active[k] != nil {
		return nil, true
	}
	m = new(activeHint)
	h.active[k] = m
	return m, false
}

// release ends a reservation made by [Store.reserve], after compaction has rewritten the hint's
// record.
func (h *Store) release(k Hint, m *activeHint) {
	h.mu.Lock()
	delete(h.active, k)
	h.recordMissed(k, m.missed, false)
	given := m.waiting
	h.mu.Unlock()
	for _, done := range given {
		done(nil)
	}
}
