// Package mount implements one mount of a file system: the POSIX operations, and the leases, journal and
// recovery beneath them. docs/internals/file-system.md explains the protocol, and package fsformat defines
// the stored objects.
//
// The caller does the following, in order:
//
//  1. Create a [Machine] with [New].
//  2. Call [Machine.SetTime] and [Machine.Run]. Send each [Request] to the object store, and pass its
//     result to [Machine.Deliver].
//  3. Repeat step 2 at [Output.Wake], and whenever [Machine.NeedsRun] reports true.
//  4. For a file system operation, call [Machine.Begin] and one method of the [Call]. If the method
//     returns [ErrWait], repeat it after each Run. Then call [Call.End].
//  5. Run [Call.Shutdown] to store everything, and call [Machine.Stop].
//
// An operation runs against cached pages. If it lacks a page or a lease, it starts a task that fetches the
// page, and returns ErrWait without having changed anything. The first attempt that has all pages and
// leases makes all changes at once, so operations are atomic without locks.
//
// A task is a sequence of requests, such as a checkpoint or a recovery. Tasks are coroutines, so each
// sequence reads from top to bottom. They run only inside Run, one at a time and in a fixed order, and the
// same inputs always give the same outputs. Any state may change while a task waits.
//
// The package does no I/O and has no locks, clock or randomness.
//
// # Terms
//
//   - A page is a stored object that holds rows of metadata. A block is an immutable object that holds file data.
//   - A stripe is a fixed-size range of a file. Its extents map the range to blocks.
//   - A session is a mount's registration in the file system, and lasts as long as the mount sends heartbeats. Only the
//     session with a page's lease may change the page.
//   - A recall asks a session to release a lease. A tenure is the sequence number of a page's lease.
//   - A slot is one object of a session's journal, and holds one batch of changes.
//   - A recovery ends a dead session. It seals the journal by filling the first empty slot, and then replays the slots.
//   - A stall is the time in which the journal waits because the store is full.
//   - To reap a file is to remove its rows after it has lost its last name.
//
// # Parts
//
// The Machine passes its inputs to the parts, and starts, ends and restarts sessions (lifecycle.go). Each part is a
// type that owns the state listed here. A part marked with * keeps its state when the mount loses a session. All
// other parts start again empty.
//
//	env *         the configuration, the counters and the limits; every part embeds a pointer to it
//	scheduler *   the time, the tasks, the pending requests and the output; env embeds it
//	pageCache     the cached pages, their memory and the order of eviction
//	catalogView * the mount's copy of the snapshot catalog
//	journal       the open batch of changes, and the numbers of the committed slots
//	stall         the reason and the time of a full store's refusal to accept writes
//	session       the session's ID, its stored object and its heartbeat
//	incarnation * the last proof that the file system has not been removed or restored
//	space *       the estimate of the store's free and pending space, and the copies saved beyond it
//	trash         the flag that wakes the janitor early; it also stores lists of garbage
//	retrier       whether the store denies access, and when it last had trouble; it repeats failed requests
//	peerTable *   the known state of other sessions
//	pageStore     no state; it reads stored pages and saves their copies for snapshots
//	recoverer     no state; it replays the journals of dead sessions
//	patrol        whether an older mount looks for dead sessions
//	freezeView    the mount's copy of the freeze object
//	leaseTable    the leases on pages, the recalls received, the turns, and the time of the next release
//	recaller      the recalls to send
//	defragmenter  the stripes that need a rewrite
//	uploader      the blocks of file data that are not stored yet
//	compactor     the stripes whose blocks have lost parts to holes
//	checkpointer  the new pages and the slots that wait for a checkpoint
//	openFiles *   the open files, their locks, and the reports of lost changes
//	originals     the recently closed files whose deletion must stay in order
//	allocator     the next page and inode numbers
//	follower      a read-only mount's copies of other sessions' journals, its proof of access, and whether it may write
//	loader        the tasks that read pages and take leases, and the counts of expired pages
//	nameLease     the right to trust cached names while the session is alone
//	treeLease     the right to trust the cached names of directories
//	tally         the count of inodes
//	janitor       the progress of deleting garbage
//	flusher       the batch that is being stored as a slot
//	freezer       the freeze that this mount owns; it also acknowledges all freezes and notices
//	snapshotter   no state; it performs the steps of a snapshot
//
// The parts follow these rules:
//
//  1. Only a part's own methods change its fields. Other code may read them. The counters in [Stats] are shared.
//  2. Parts pass five kinds of values to each other: pages, batches, blocks, peers and open files. Any part or call
//     that holds such a value may change it.
//  3. A part has a field for each part that it uses, and uses only parts that are listed above it. There are three
//     exceptions. The scheduler passes requests to the retrier. The part named space wakes the janitor through the part
//     named trash. Four parts run calls through a callSource.
//  4. A Call may use every part, and no part refers to the Machine except as its callSource.
//
// To add a part, give it a field in Machine, create it in wiring.go, and list it above. If the part has a task that
// lasts as long as the session, spawn the task in startSession.
package mount
