package mount

import (
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// incarnation stops the mount when its file system has been removed, even if a restore has brought it back. A restored
// file system has the same superblock, and its page numbers and block names recur with other content.
//
// Removing a file system deletes the superblock first and then all other objects. A restore needs an empty bucket. If a
// check finds the mount's file system, every response that arrived before the check began therefore came from that file
// system.
//
//  1. A writable mount needs no check while its leases are valid, because the removal of a file system waits until all
//     sessions have been silent for a TTL. Without valid leases, the mount checks that its session object exists. No
//     backup contains a session object, so a restore cannot bring the object back.
//  2. A read-only mount checks the origin or the version of the superblock's object; see hasSuperblock.
//  3. A mount uses an object only after a check, or if the object was written well before the last check.
//  4. A writable mount without valid leases checks before each write. Its deletions would otherwise damage a restored
//     file system.
type incarnation struct {
	*env
	session *session

	// own is the last session object that the mount has stored, and ownID is 0 if the mount has none.
	ownID fsformat.SessionID
	own   fsformat.Session

	// origin and super are the origin's name and the version that the superblock's object had at the last check.
	origin string
	super  foci.Version
	// renameVersion is the version that the rename page had at renameReadAt; see hasOldObject.
	renameVersion foci.Version
	renameReadAt  time.Duration

	checking  bool
	checkedAt time.Duration // checkedAt is when the last successful check began.
	// horizon is a wall-clock time. An object with an earlier version was written before the last check.
	horizon int64
}

// Origin names one incarnation of a file system. The zero value stands for an unknown origin.
type Origin struct {
	Name string // Name differs between any two incarnations.
	// Random reports that Name was chosen when the incarnation began. Otherwise Name identifies a version of the
	// superblock, and one incarnation can have several such names.
	Random bool
}

// maxClockError is how far the clock of a restore may be behind the clock of a read-only mount. The nodes allow
// half as much skew between their own clocks.
const maxClockError = 2 * time.Minute

// adopt makes later checks look for the current session's object.
func (in *incarnation) adopt() { in.ownID, in.own = in.session.id, in.session.record }

// disown ends the checks of a mount that is about to remove its session object.
func (in *incarnation) disown() { in.ownID = 0 }

// interrupt forgets a check whose task has been stopped.
func (in *incarnation) interrupt() { in.checking = false }

// isCertain reports whether an object that has just been read certainly belongs to the mount's file system, so that no
// check is needed. The version of a missing object is zero.
func (in *incarnation) isCertain(v foci.Version) bool {
	if in.cfg.ReadOnly {
		return !v.IsZero() && v.Time < in.horizon
	}
	return in.ownID == 0 || in.session.leasesValid()
}

// beforeRequest applies rule 4.
func (in *incarnation) beforeRequest(t *task, r *Request) {
	writes := r.Kind == Put || r.Kind == Swap || r.Kind == Remove
	if writes && !in.isCertain(foci.Version{}) && r.Key != in.ownID.Key() {
		in.confirm(t, in.now-in.cfg.pollInterval())
	}
}

// afterResponse applies rule 3. Sessions and journals need no check, because the mount reads or writes a page before
// they have any effect.
func (in *incarnation) afterResponse(t *task, r *Request, response *Response) {
	switch {
	case r.Kind != Get || response.Unchanged || in.isCertain(response.Version):
	case r.Key == fsformat.SuperKey || in.cfg.ReadOnly && r.Key == renamePage.Key():
	case strings.HasPrefix(r.Key, fsformat.SessionPrefix) || strings.HasPrefix(r.Key, fsformat.JournalPrefix):
	default:
		in.confirm(t, in.tick())
	}
}

// confirm returns once a check that began at the given time or later has succeeded. Concurrent tasks share a check.
func (in *incarnation) confirm(t *task, since time.Duration) {
	t.until(func() bool { return !in.checking || in.checkedAt >= since })
	if in.checkedAt >= since || !in.cfg.ReadOnly && in.ownID == 0 {
		return
	}
	in.checking = true
	began := in.tick()
	if in.cfg.ReadOnly && !in.hasSuperblock(t) || !in.cfg.ReadOnly && !in.hasSession(t) {
		t.failRemoved()
	}
	in.checking, in.checkedAt = false, began
}

// hasSession reports whether the mount's session object exists. The object remains even after the session is lost,
// until the file system is removed. The object must also describe this mount, because another file system may reuse the
// ID.
func (in *incarnation) hasSession(t *task) bool {
	own := in.own
	obj := t.get(in.ownID.Key())
	s, err := fsformat.DecodeSession(obj.data)
	replaced := err == nil && (s.Started != own.Started || s.PID != own.PID || s.Host != own.Host)
	return in.ownID == 0 || !obj.missing() && !replaced
}

// hasSuperblock reports whether the bucket still holds the mount's file system.
//
// If the origin is unchanged or random, hasSuperblock compares the origins. Otherwise it compares object versions. The
// superblock gets a new version from a restore, but also from an upgrade, from an aborted removal of the file system
// and from the confirmation of a compare-and-set. Only a restore also gives new versions to all other objects.
func (in *incarnation) hasSuperblock(t *task) bool {
	horizon := in.wall - int64(maxClockError)
	renameVersion, renameReadAt := in.renameVersion, in.renameReadAt
	if renameReadAt <= in.now-in.cfg.Super.TTL/2 {
		renameReadAt = in.now
		renameVersion = t.get(renamePage.Key()).version
	}
	r := in.readSuperblock(t)
	super, err := fsformat.DecodeSuperblock(r.Data)
	switch {
	case r.Status == NotFound || err == nil && super.ID != in.cfg.Super.ID:
		return false
	case err != nil:
		return true // The mount has its own copy, so damage must not make the files unreadable.
	case in.origin != "" && r.Origin.Name == in.origin:
	case in.origin != "" && r.Origin.Random:
		return false
	case r.Version != in.super && !in.super.IsZero() && !in.hasOldObject(t):
		return false
	}
	in.origin, in.super = r.Origin.Name, r.Version
	in.renameVersion, in.renameReadAt, in.horizon = renameVersion, renameReadAt, horizon
	return true
}

// readSuperblock reads the superblock, and waits if it is missing. The removal of a file system puts the superblock
// back if it finds that a mount has started meanwhile. The wait ends after two TTLs, or once the removal has reached
// the rename page.
func (in *incarnation) readSuperblock(t *task) Response {
	for waited := time.Duration(0); ; waited += in.cfg.pollInterval() {
		r, _ := t.do(Request{Kind: Get, Key: fsformat.SuperKey})
		if r.Status != NotFound || waited >= 2*in.cfg.Super.TTL {
			return r
		}
		if page := t.get(renamePage.Key()); page.missing() {
			return r
		}
		t.sleep(in.cfg.pollInterval())
	}
}

// hasOldObject reports whether the bucket has an object from before the last check. The rename page rarely changes,
// and its version needs no clock. If the page has changed, a listing finds the oldest blocks.
func (in *incarnation) hasOldObject(t *task) bool {
	if !in.renameVersion.IsZero() && t.get(renamePage.Key()).version == in.renameVersion {
		return true
	}
	listing, _ := t.do(Request{Kind: List, Limit: listLimit})
	return slices.ContainsFunc(listing.Versions, in.isCertain)
}

// Vouch fails with ESTALE unless an object that the caller has read belongs to the mount's file system. The argument
// is the object's version, or zero. Begin the call after the read.
func (c *Call) Vouch(v foci.Version) (err error) {
	defer c.finish(&err)
	c.enter()
	if in := &c.m.incarnation; !in.isCertain(v) {
		c.runJob(func(t *task) { in.confirm(t, c.start) })
	}
	return nil
}
