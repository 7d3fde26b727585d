// Package quorum implements the client side of replicated reads and writes. Each [Machine] runs
// one operation: it sends requests to the groups of the object's bucket, counts the responses,
// and decides when the caller gets its result.
//
// The protocol is the multi-writer form of Attiya, Bar-Noy and Dolev ("Sharing memory robustly
// in message-passing systems", 1995). A write asks a quorum for the newest version (the version
// query), and then stores the record under a higher version. A read queries a quorum. If the
// replica states ([record.ReplicaState]) differ, it writes the missing records back to that quorum
// (read repair) before it returns.
//
// The caller (the shell) does the following, in order:
//
//  1. Create a machine, for example with [NewWrite] or [NewRead], and call Start.
//  2. Send each [Ask] in the returned [Out]. The slice is valid only until the next call.
//  3. Call Answer exactly once for each request, with its response or error. Validate the
//     response to a fetch with [Verify] first.
//  4. Call Wake at the time in Out.Wake. If Out.Layout is set, get that layout and call Replan.
//     Handle the Out of every call as in step 2, including Out.Withdraw.
//  5. When Out.Done is set, read the machine's Result.
//  6. Keep delivering responses, and keep the payload unchanged, until Idle reports true.
//
// In this package a replica request ([RequestID]) goes to one group and ends with one response.
// Package txn chooses the backend and the path, and resends. This package does no I/O and has
// no goroutines, locks or clock.
package quorum

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// RequestID identifies one replica request of an operation.
type RequestID uint32

// Ask is a request to send. The caller passes the same RequestID to Answer.
type Ask struct {
	RequestID RequestID
	Group     foci.Group
	Msg       codec.Message // for example *wire.Query, *wire.Store or *wire.Fetch; a Store's payload is in its record
}

// Answer is the result of a replica request: a message with its body, or an error.
type Answer struct {
	Msg   codec.Message // for example *wire.QueryReply, *wire.StoreReply or *wire.FetchReply
	Body  []byte
	Err   error
	Node  foci.NodeID // the node that responded or was tried last; zero if none
	Epoch foci.Epoch  // the replica's layout epoch, set with a StaleLayout error
	Stray bool        // an earlier attempt got no response and may still reach the replica
}

// Machine is the state machine of one operation, such as a [Write], [Read] or [Any].
type Machine interface {
	Start(now time.Duration) Out
	Answer(now time.Duration, request RequestID, a Answer) Out
	// Wake must be called at the time in Out.Wake.
	Wake(now time.Duration) Out
	// Replan switches to the newer layout that Out.Layout requested.
	Replan(now time.Duration, p Plan) Out
	// Idle reports whether the caller has its result and no request is open.
	Idle() bool
}

// Plan is the part of the layout that an operation needs.
type Plan struct {
	Epoch  foci.Epoch
	Groups []foci.Group // Groups are the bucket's groups, nearest first.

	Slow     []foci.Group // Slow lists the groups whose disks readers should avoid.
	VerySlow []foci.Group // VerySlow lists the slow groups that are worth avoiding at the cost of more bytes.

	Versioning record.Versioning // Versioning is the bucket's versioning state in this epoch.
	Migrating  bool              // Migrating reports that versions of release 0.3.0 are still being imported.
	FileSystem bool              // FileSystem reports that the bucket holds a file system.
	Export     bool              // Export reports that the bucket is an export of a file system.
	Locked     bool              // Locked reports that the bucket has object lock.
	Stepping   bool              // Stepping reports that a change of groups is past its first copying stage, so Groups may omit a replica.
	Merging    bool              // Merging reports that replicas may be merging records after a group has joined or left.
	Unsettled  foci.Group        // Unsettled is the group that has just joined or left. It is set only while a promise may exist on only half of the groups in the Groups field.
	DefaultKey string            // DefaultKey names the key that encrypts the bucket's unlabeled records, if any.
	// CompressesEncrypted reports that the bucket allows new records to be both compressed and encrypted.
	CompressesEncrypted bool
	Erasure             *erasure.Scheme // Erasure is the bucket's erasure coding, or nil.
}

// Ask moves the given groups to the front of the plan.
func (p *Plan) Ask(first []foci.Group) {
	slices.SortStableFunc(p.Groups, func(a, b foci.Group) int {
		switch one, other := slices.Contains(first, a), slices.Contains(first, b); {
		case one == other:
			return 0
		case one:
			return -1
		}
		return 1
	})
}

// Config configures an operation.
type Config struct {
	Plan     Plan
	Hedge    time.Duration // how long to wait for a group before also trying the next; 0 = try all at once
	Hedging  Hedging       // Hedging limits the hedges.
	Deadline time.Duration // latest time at which the operation ends, on the same clock as the now arguments
	Restarts int           // limit on a read's restarts after a failed write-back; 0 = 64
	Clock    func() int64  // the caller's wall clock, nanoseconds since 1970
	Nonce    func() uint64 // returns a new random number for a version, never 0
	Owners   int           // number of the bucket's groups if Plan omits some; else 0

	// LeastAwaited is a minimum content size in bytes. A read that has its quorum waits for a slow
	// group to send the content only if the content is at least this large. The default is 16 KiB.
	LeastAwaited uint64

	// Ballot, if not zero, is a ballot that every owner has promised under Plan. A repair then trusts content that is in
	// doubt, and sets [wire.Store.Ballot]. A new layout resets Ballot.
	Ballot foci.Version

	// The small fields are adjacent, because padding would move a [Write] into a larger size class of the allocator.

	Level foci.Level // Level says how many responses and acknowledgements are required.

	// CopiesStubs makes a repair copy a stub if the source holds only a shard. Only storage nodes may set it.
	CopiesStubs bool

	Shared bool // Shared is the value of [wire.Store.Shared] in the operation's writes.
	Adds   bool // Adds is the value of [wire.Store.Adds] in the operation's writes.
	// NoFloor makes the operation erase versions only one at a time, so that lower IDs can still be inserted.
	NoFloor bool
	// Access is the value of [wire.Store.Access] in the operation's writes.
	Access wire.Access
	// LockOptions is the value of [wire.Store.LockOptions] in the operation's writes.
	LockOptions wire.LockOptions
	// Voucher is nil unless the operation runs inside a storage node.
	Voucher Voucher
	// VouchedIn, if not zero, is the epoch in which a write sets [wire.Store.Vouched]. After a layout change, the replicas check
	// the record themselves, because the bucket's settings may have changed.
	VouchedIn foci.Epoch

	// NewSalt returns a secret random salt; see [Config.AddSalt]. If it is nil, no salts are added.
	NewSalt func() record.Salt
	salt    record.Salt // salt is the result of NewSalt, once a record has needed it.

	Name func(foci.NodeID) string // Name returns a node's name in the layout, for errors. It may be nil.
}

// Out holds the actions that the caller must take after an event.
type Out struct {
	Asks []Ask
	// Layout, if not 0, requests a layout with at least this epoch. The operation is suspended
	// until Replan.
	Layout foci.Epoch
	// Done is set exactly once, when the result is ready.
	Done bool
	// Withdraw asks the caller to fail the open requests whose nodes are unreachable, instead of waiting for those nodes.
	Withdraw bool
	// Wake is the time at which to call Wake, or 0 if no call is needed.
	Wake time.Duration
}

// Holders returns how many owners must hold a record for every quorum to include one of them.
func (c *Config) Holders() int {
	n := max(c.Owners, len(c.Plan.Groups))
	if mutant.On(mutant.HeldByFewer) {
		return n - n/2 - 1
	}
	if c.Plan.Unsettled != 0 { // The holders must also intersect every quorum of the previous set of groups.
		return n/2 + 1
	}
	return n - n/2
}

// heldBy returns how many owners must hold a record before a replica accepts it regardless of its promises. A record
// with fencing tokens needs a full quorum, so that a newer put without tokens cannot also reach a quorum.
func (c *Config) heldBy(op record.Op) int {
	if op.IsFenced() {
		return max(c.Owners, len(c.Plan.Groups))/2 + 1
	}
	return c.Holders()
}

// AddSalt salts the hash of a record that replicas will encrypt. Call it after [record.Record.Seal] and
// before the record is first sent. An operation uses one salt, so it gets the same hash if it builds a
// record twice.
//
// If the record will be encrypted and the bucket does not compress encrypted writes, AddSalt first decompresses the record.
// The writer may have compressed the record under an outdated layout, or the record may repeat content that was stored
// before the bucket got its default key.
func (c *Config) AddSalt(rec *record.Record) {
	if c.NewSalt == nil {
		return
	}
	defaultKey := c.Plan.DefaultKey
	if defaultKey != "" && rights.IsReserved(rec.Name.Bucket) { // records of reserved buckets may use the plan of another bucket
		defaultKey = ""
	}
	if isEncrypted := defaultKey != "" || rec.Encryption != ""; isEncrypted && !rec.Encryption.IsSalted() && !c.Plan.CompressesEncrypted {
		rec.Decompress()
	}
	rec.AddSalt(defaultKey, func() record.Salt {
		if c.salt == (record.Salt{}) {
			c.salt = c.NewSalt()
		}
		return c.salt
	})
}

// CheckAccess fails if the replicas would refuse a change to an object. They refuse it if the bucket holds a file
// system, or if the change needs object lock and the bucket lacks it. Call it only after a quorum has accepted the
// plan's epoch, because the plan may be outdated. Refusing before the record is sent gives the caller a definite
// outcome, even while a group is down.
func (c *Config) CheckAccess(n foci.Name) error {
	if c.Plan.FileSystem && c.Access == wire.AccessObject && !rights.IsReserved(n.Bucket) { // reference records use the plan of their upload's bucket
		return wire.FileSystemError(n.Bucket)
	}
	if c.Plan.Export && !rights.IsReserved(n.Bucket) {
		return wire.ExportError(n.Bucket)
	}
	if c.LockOptions.Lock != (record.Lock{}) && !c.Plan.Locked {
		return wire.NoObjectLockError(n.Bucket)
	}
	return nil
}

// needs returns the number of groups that must respond.
func (c *Config) needs() int { return c.Level.Need(len(c.Plan.Groups)) }
