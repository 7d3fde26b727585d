package mount

import (
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/version"
)

// Output holds the effects of one [Machine.Run].
type Output struct {
	Requests []Request
	Events   []Event
	Wake     time.Duration // Wake is the monotonic time at which to call Run again.
}

// RequestKind is an operation of the object store.
type RequestKind uint8

// The operations.
const (
	// Get reads an object. If the object still has Request.Version, the response may set Unchanged
	// instead of Data.
	Get RequestKind = iota
	// Put replaces an object.
	Put
	// Swap replaces an object if it has Request.Version. A zero version requires that it does not exist.
	Swap
	// Remove removes an object. If Request.Version is set, the object must have that version.
	Remove
	// List returns up to Limit keys that start with Key and sort after After.
	List
	// Await waits until an object has a version newer than Request.Version, or for the duration Wait. In
	// both cases the response is OK and has the newest known version.
	Await
	// Stat returns the size of an object.
	Stat
	// GetLocal returns the content that an object had at Request.Version, from a cache on the mount's host. It sends
	// no request to the cluster, and responds with NotFound after a miss. See [Config.LocalPages].
	GetLocal
)

func (k RequestKind) String() string {
	return [...]string{"get", "put", "swap", "remove", "list", "await", "stat", "get local"}[k]
}

// Priority says which limits on space apply to a write.
type Priority uint8

// The priorities.
const (
	Normal    Priority = iota // all limits apply
	Accepted                  // file data that the mount accepted before it knew that the store was full
	Essential                 // metadata, without which files cannot be deleted
)

// Request is a request to the object store. Data does not change after Run has returned the request.
type Request struct {
	ID       uint64
	Kind     RequestKind
	Key      string
	Data     []byte
	Version  foci.Version
	Priority Priority
	After    string
	Limit    int
	Wait     time.Duration
	// Order lets a write use a guessed version, or makes the write newer than all guessed versions; see order.go. A
	// store may ignore the field, if it does so for all requests of all mounts.
	Order version.Order
}

// Status is the outcome of a request.
type Status uint8

// The outcomes.
const (
	OK          Status = iota
	NotFound           // the object does not exist
	Conflict           // the condition of a write was not met
	Unavailable        // the request failed temporarily; a write may have been applied, or may be applied later
	NoSpace            // the disks are full
	OverQuota          // the bucket has reached its quota
	Denied             // the credential lacks the right
	Damaged            // no replica has an intact copy
)

func (s Status) String() string {
	return [...]string{"ok", "not found", "conflict", "unavailable", "no space", "over quota", "denied", "damaged"}[s]
}

// spaceErrno returns the error for a write that was refused for lack of space, and otherwise 0.
func (s Status) spaceErrno() Errno {
	switch s {
	case NoSpace:
		return ENOSPC
	case OverQuota:
		return EDQUOT
	}
	return 0
}

// Response is the result of a [Request].
type Response struct {
	Status    Status
	Data      []byte
	Version   foci.Version
	Unchanged bool
	Size      int            // Size is set only for Stat.
	Origin    Origin         // Origin is set only for the superblock. A store may leave it out.
	Keys      []string       // Keys are sorted. Fewer than Request.Limit keys mean that the listing is complete.
	Versions  []foci.Version // Versions has the version of each of the Keys.
}

// EventKind is the type of an [Event].
type EventKind uint8

// The kinds of events.
const (
	SessionStarted       EventKind = iota // the mount has opened Event.Session
	SessionLost                           // the mount has abandoned Event.Session; Err is set if changes were lost
	SessionRecovered                      // the mount has replayed the journal of Event.Session
	ObjectDamaged                         // the object Event.Key cannot be read
	FileSystemRemoved                     // the mount has stopped, because the bucket no longer holds its file system
	StallBegan                            // the store has no space for accepted data; Err says why
	StallEnded                            // the refused data is stored or deleted
	BatchPostponed                        // Event.Slot will hold only deletions, and its other changes move to the next slot
	UnlinkOvertook                        // the removal of Event.Link moves into Event.Slot
	SnapshotRemoved                       // the mount has stopped, because the snapshot that it shows has been removed
	SnapshotsExceedQuota                  // a change has failed, because the quota has no room to save a copy of the page for a snapshot
	OpenOnOtherHost                       // the mount has refused a lock on the shared memory file Event.Key, which Event.Session uses on Event.Host
	LocksNotStored                        // a read-only mount keeps its locks in memory, because a write has ended with Event.Status
)

// Event is something that an operator should see in the log.
type Event struct {
	Kind    EventKind
	Session fsformat.SessionID
	Key     string
	Err     Errno
	Slot    uint64
	Link    Link
	Host    string
	Status  Status
}

func (e Event) String() string {
	switch {
	case e.Kind == SessionStarted:
		return fmt.Sprintf("started session %d", e.Session)
	case e.Kind == SessionLost && e.Err != 0:
		return fmt.Sprintf("session %d ended unexpectedly, and its changes since the last flush may be lost: %v", e.Session, e.Err)
	case e.Kind == SessionLost:
		return fmt.Sprintf("session %d ended unexpectedly; its locks are lost, but all its changes are stored", e.Session)
	case e.Kind == FileSystemRemoved:
		return "the file system has been removed or replaced; unmount it"
	case e.Kind == SnapshotRemoved:
		return "the snapshot has been removed"
	case e.Kind == SnapshotsExceedQuota:
		return "changes fail, because the quota has no room for the old metadata that snapshots keep; " +
			"remove snapshots with foci fs snapshot rm, or raise the quota with foci bucket set --quota-bytes"
	case e.Kind == OpenOnOtherHost:
		return fmt.Sprintf("refused a lock on %q, because its database is open in session %d on %s, and hosts cannot share its memory; "+
			"close the database there first", e.Key, e.Session, e.Host)
	case e.Kind == LocksNotStored:
		return fmt.Sprintf("this mount cannot store its locks (%v), so they wait for other hosts but do not hold other hosts back; "+
			"to store them, mount again when the credential may write and the disks have space", e.Status)
	case e.Kind == StallBegan:
		return fmt.Sprintf("written data cannot be stored and stays in memory: %v; keep this mount running, and delete files through it or add space", e.Err)
	case e.Kind == StallEnded:
		return "no written data is waiting for space any more"
	case e.Kind == BatchPostponed:
		return fmt.Sprintf("slot %d holds only deletions, because the other changes wait for space", e.Slot)
	case e.Kind == UnlinkOvertook:
		return fmt.Sprintf("slot %d removes the name %q", e.Slot, e.Link.Name)
	case e.Kind == SessionRecovered:
		return fmt.Sprintf("recovered session %d", e.Session)
	}
	return fmt.Sprintf("object %s is damaged or missing; run foci fs check", e.Key)
}

// Stats holds the gauges and counters of a mount.
type Stats struct {
	Session     fsformat.SessionID // Session is 0 while the mount has no session.
	CachedPages int
	CacheBytes  int64 // CacheBytes is the memory of the cached pages.
	Leases      int
	DirtyBytes  int64 // DirtyBytes is the memory of the file data that is not stored yet.

	SlotsWritten, PagesWritten, PagesRead uint64
	BlocksWritten, BlocksDeleted          uint64
	RecallsSent, RecallsReceived          uint64
	Recoveries, SessionsLost              uint64
	PagesSaved                            uint64 // PagesSaved counts the copies that were stored for snapshots.
	BytesJournaled                        uint64 // BytesJournaled counts the file data in the written slots.
	StripesDefragmented                   uint64
}
