package store

import "slices"

// Shed fails the queued records that no worker has taken, which releases their memory. None of
// them has reached the log, so err may be of a kind that means "not applied". Records that a
// worker has taken stay pending, and so do layout seals. Shed does no I/O.
func (b *Backend) Shed(err error) { b.queue.refuse(b.queue.shed(), err) }

// shed removes and returns the items that have not been taken, except for seals.
func (q *queue) shed() (shed []item) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.items = slices.DeleteFunc(q.items, func(it item) bool {
		if it.seal == nil {
			shed = append(shed, it)
		}
		return it.seal == nil
	})
	return shed
}
