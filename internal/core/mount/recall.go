package mount

import (
	"slices"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// recaller asks other sessions to release their leases.
type recaller struct {
	*env

	queues map[fsformat.SessionID]*recallQueue
}

// maxRecalls is the length of a recall list. A new recall displaces the oldest one. Requesters repeat their
// recalls until the lease is released, so a displaced recall causes only a delay.
const maxRecalls = 128

// recallQueue holds the recalls that wait to be added to one session's list.
type recallQueue struct{ waiting []fsformat.Recall }

// add asks a session to release a lease.
func (rc *recaller) add(holder fsformat.SessionID, r fsformat.Recall) {
	q := rc.queues[holder]
	if q == nil {
		q = &recallQueue{}
		rc.queues[holder] = q
		rc.spawn(func(t *task) {
			for len(q.waiting) > 0 {
				rc.sendQueue(t, holder, q)
			}
			delete(rc.queues, holder)
		})
	}
	if !slices.Contains(q.waiting, r) {
		q.waiting = append(q.waiting, r)
	}
}

// sendQueue tries once to add the waiting recalls to a session's list.
func (rc *recaller) sendQueue(t *task, holder fsformat.SessionID, q *recallQueue) {
	obj := t.get(holder.RecallKey())
	if obj.damaged {
		t.remove(holder.RecallKey())
		return
	}
	list, _ := fsformat.DecodeRecalls(obj.data) // a list that cannot be decoded is replaced
	n, added := min(len(q.waiting), maxRecalls), 0
	for _, r := range q.waiting[:n] {
		if slices.Contains(list, r) {
			continue
		}
		// The first recall of a lease drops the page's earlier recalls and tickets. Later recalls must keep the tickets.
		if !slices.ContainsFunc(list, func(old fsformat.Recall) bool { return old.Page == r.Page && old.Tenure >= r.Tenure }) {
			list = slices.DeleteFunc(list, func(old fsformat.Recall) bool { return old.Page == r.Page })
		}
		list = append(list, r)
		added++
	}
	if added > 0 {
		if _, ok := t.swap(holder.RecallKey(), obj.revision, fsformat.EncodeRecalls(list[max(len(list)-maxRecalls, 0):])); !ok {
			return
		}
	}
	rc.stats.RecallsSent += uint64(added)
	q.waiting = q.waiting[n:]
}
