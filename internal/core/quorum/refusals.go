package quorum

import (
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Each replica estimates the usage of a bucket separately, so replicas disagree near a quota. A [Write] turns their
// responses into one result:
//
//  1. While a group may still store the record, wait for its response.
//  2. Once any replica has stored the record, send it again to the groups whose quota has refused it, with
//     [wire.Store.Admitted]. The write cannot be refused or undone at that point, because a read may have returned the
//     record.
//  3. Report a refusal only if every group has either refused the record or never been sent the record.
//
// A group whose refusal arrives after the write has succeeded gets a hint, like any group that has missed a record.

// unreachableWait is how long a write waits for unreachable groups after a bucket's setting has refused the write. A
// group that is down must not delay every refusal until the deadline.
const unreachableWait = 2 * time.Second

// isBucketRefusal reports whether a replica refused a write because of a setting of its bucket.
func isBucketRefusal(err error) bool {
	return errors.Is(err, foci.ErrQuotaExceeded) || errors.Is(err, foci.ErrFileSystem) || errors.Is(err, foci.ErrLocked)
}

// noteRefusal handles the error of a group's store request, after the error has been counted.
func (w *Write) noteRefusal(now time.Duration, g foci.Group, err error) {
	s := &w.store
	if errors.Is(err, foci.ErrQuotaExceeded) && w.timesAsked(g) == 1 { // A faulty replica must not cause endless resends.
		s.overQuota = append(s.overQuota, g)
	}
	lacksQuorum := len(w.cfg.Plan.Groups)-s.refused < w.cfg.needs()
	if !w.admitted && s.withdraw == 0 && lacksQuorum && isBucketRefusal(err) {
		s.withdraw = now + unreachableWait
	}
}

// timesAsked returns the number of requests that a group has been sent in the current phase.
func (w *Write) timesAsked(g foci.Group) (n int) {
	for _, r := range w.requests {
		if r.group == g && r.phase == w.phase {
			n++
		}
	}
	return n
}

// resendAdmitted performs step 2. Each group then counts as not having responded.
func (w *Write) resendAdmitted() {
	s := &w.store
	if w.done || !w.admitted {
		return
	}
	for _, g := range s.overQuota {
		s.answered--
		s.missed = slices.DeleteFunc(s.missed, func(missed foci.Group) bool { return missed == g })
		w.failed = slices.DeleteFunc(w.failed, func(r foci.Replica) bool { return r.Group == g })
		w.send(g, new(wire.Store))
	}
	s.overQuota = nil
}

// isRefusedByAll reports whether no replica has stored the record or ever will. After a change of layout, the groups of
// the earlier phase may have stored it.
func (w *Write) isRefusedByAll() bool {
	return !w.admitted && w.sent == 1 && w.store.refused == len(w.cfg.Plan.Groups) && !w.isLockDisputed()
}

// isLockDisputed reports whether object lock has made one replica refuse the record, while another replica has failed for
// a different reason. The other replica may have run its check after the protection had ended, and may thus have released
// the version.
func (w *Write) isLockDisputed() bool {
	isLocked := func(r foci.Replica) bool { return errors.Is(r.Err, foci.ErrLocked) }
	mayHavePassed := func(r foci.Replica) bool { return !isLocked(r) && foci.KindOf(r.Err) != foci.NoRoute }
	return slices.ContainsFunc(w.failed, isLocked) && slices.ContainsFunc(w.failed, mayHavePassed)
}

// refusalKind returns the kind of error for a write that no group has stored. A refusal by the bucket's settings takes
// precedence, because it tells the caller that a retry is useless.
func (w *Write) refusalKind() foci.Kind {
	at := slices.IndexFunc(w.failed, func(r foci.Replica) bool { return isBucketRefusal(r.Err) })
	return foci.KindOf(w.failed[max(at, 0)].Err)
}
