package mount

import (
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Some databases coordinate their processes through a shared mapping of a file. Each host has its own copy of that
// memory, so two hosts would overwrite each other's commits. FUSE does not report mappings, but these databases follow
// one protocol on one byte of the file, the in-use byte:
//
//  1. A process checks whether the byte is locked. If it is not, the process is the first user. It takes an exclusive
//     lock, and initializes the memory.
//  2. Every process holds a shared lock on the byte for as long as it uses the memory.
//
// The mount keeps such a database on one host with these rules:
//
//  1. Locks of different sessions on the in-use byte conflict, even if both are shared.
//  2. A process that has seen another session's lock has skipped the initialization. If that session then crashes, the
//     stored memory is outdated. The process therefore gets the shared lock only beside another lock of its own
//     session, and fails instead of waiting.
//  3. The data files have no locks that would fail after a lost session, so the caller passes them to [Call.Fence].

// sharedMemory describes the shared memory file of one kind of database.
type sharedMemory struct {
	suffix string   // suffix is the end of the file's name.
	data   []string // data holds the suffixes that replace suffix in the names of the data files.
	inUse  uint64   // inUse is the offset of the in-use byte.
	// minSize tells the file from an ordinary lock file with a similar name.
	minSize int64
}

var sharedMemories = []sharedMemory{
	{suffix: "-shm", data: []string{"", "-wal"}, inUse: 128},        // SQLite in WAL mode
	{suffix: "lock.mdb", data: []string{"data.mdb"}},                // LMDB
	{suffix: "-lock", data: []string{""}, minSize: minLMDBLockFile}, // LMDB with MDB_NOSUBDIR
}

const (
	// minLMDBLockFile is below the size of LMDB's lock file with one reader slot.
	minLMDBLockFile = 128
	// sqliteLockPage is the offset of the bytes that SQLite locks in a database file.
	sqliteLockPage = 1 << 30
	// A transaction of SQLite locks one of these bytes of the shared memory file.
	sqliteFirstReadMark, sqliteLastReadMark = 123, 127
)

func sharedMemoryNamed(name string) *sharedMemory {
	for i := range sharedMemories {
		if strings.HasSuffix(name, sharedMemories[i].suffix) {
			return &sharedMemories[i]
		}
	}
	return nil
}

// OpensSharedMemory reports whether l locks the in-use byte of a database's shared memory file of the given size.
func (l Lock) OpensSharedMemory(size int64) bool {
	s := sharedMemoryNamed(l.Name)
	return s != nil && l.Type != Unlock && !l.Flock && l.Start == s.inUse && l.End == s.inUse && size >= s.minSize
}

// DataFiles returns the names of the files that belong to the locked shared memory file, in the same directory. It
// returns nil for any other file.
func (l Lock) DataFiles() (names []string) {
	if s := sharedMemoryNamed(l.Name); s != nil {
		for _, suffix := range s.data {
			names = append(names, strings.TrimSuffix(l.Name, s.suffix)+suffix)
		}
	}
	return names
}

// ReadsLog reports whether l begins a transaction of SQLite that reads the write-ahead log with the given name.
func (l Lock) ReadsLog(name string) bool {
	database, isMemory := strings.CutSuffix(l.Name, "-shm")
	isReadMark := l.Type == ReadLock && !l.Flock && sqliteFirstReadMark <= l.Start && l.End <= sqliteLastReadMark
	return isMemory && isReadMark && name == database+"-wal"
}

// userOnOtherHost applies rule 1. It returns another live session's lock on the in-use byte that l asks for.
func (c *Call) userOnOtherHost(h *Handle, n *node, l Lock) (held fsformat.Lock, found bool) {
	if !l.OpensSharedMemory(n.Size) {
		return fsformat.Lock{}, false
	}
	m, want := c.m, c.storedLock(l)
	want.Exclusive = true
	others := slices.DeleteFunc(c.locksOf(h, n), func(o fsformat.Lock) bool { return o.Session == m.session.id })
	if held, found = c.conflict(n, others, want); !found {
		return held, false
	}
	// A database that restarts on this host after a crash of the other host must wait for the recovery, and not fail.
	if p := m.peers.get(held.Session); !m.cfg.ReadOnly && !c.heartbeatAwaited && m.peers.isOverdue(p) {
		c.heartbeatAwaited, c.job = true, m.spawn(func(t *task) { m.recovery.awaitHeartbeat(t, p) })
	}
	if c.job != nil && !c.job.done {
		c.waitOn(WaitLock, held.Session)
	}
	h.sawOtherHost = true
	return held, true
}

// keepOnOneHost applies rules 1 and 2 to a request for a lock.
func (c *Call) keepOnOneHost(h *Handle, n *node, l Lock) {
	held, found := c.userOnOtherHost(h, n, l)
	if l.Type != ReadLock || !l.OpensSharedMemory(n.Size) {
		return
	}
	if found {
		c.reportUserOnOtherHost(l.Name, c.m.peers.get(held.Session))
		c.fail(EAGAIN)
	}
	inUseHere := slices.ContainsFunc(h.file.locks, func(o fsformat.Lock) bool { return !o.Flock && o.Start <= l.Start && l.End <= o.End })
	c.require(inUseHere || !h.sawOtherHost, EAGAIN)
	h.sawOtherHost = false
}

// reportUserOnOtherHost explains a refusal, because the database's own error does not. SQLite tries 100 times, so the
// mount reports each session at most once in a TTL.
func (c *Call) reportUserOnOtherHost(name string, p *peer) {
	if m := c.m; m.now >= p.reportedUntil {
		p.reportedUntil = m.now + m.cfg.Super.TTL
		m.emit(Event{Kind: OpenOnOtherHost, Key: name, Session: p.id, Host: p.record.Host})
		m.wake()
	}
}

// Fence makes the calls on an open file fail after the mount has lost its session, as if the file were locked. Another
// host may then use the file.
func (c *Call) Fence(h *Handle) {
	if h.file != nil {
		h.file.fenced = true
	}
}

// PublishesMappedWrites reports whether l ends an exclusive lock under which the owner may have changed the file through
// a mapping. The caller must then write the kernel's dirty pages first, because the next holder must see the changes.
//
// Writing those pages empties the file's page cache, so two frequent cases are exempt. Shared memory has no next
// holder on another host, and SQLite never writes a database file through a mapping.
func (c *Call) PublishesMappedWrites(h *Handle, l Lock) bool {
	if h.file == nil || l.Type == WriteLock {
		return false
	}
	if s := sharedMemoryNamed(l.Name); s != nil && s.minSize == 0 {
		return false
	}
	return slices.ContainsFunc(h.file.locks, func(o fsformat.Lock) bool {
		ends := o.Owner == l.Owner && o.Flock == l.Flock && (l.Flock || o.Start <= l.End && l.Start <= o.End)
		return ends && o.Exclusive && (o.Start < sqliteLockPage || o.End >= sqliteLockPage+512)
	})
}
