package mount

import (
	"cmp"
	"encoding/binary"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Config describes a mount.
type Config struct {
	Super fsformat.Superblock
	// SuperVersion is the version of the object that Super comes from. If it is zero, the mount takes the first version
	// that it reads.
	SuperVersion foci.Version
	// Origin is the [Origin.Name] of that object, if known.
	Origin string
	// ReadOnly makes the mount write nothing, so that it has no session and needs only the right to read. If the
	// mount opens a session for its locks, it clears ReadOnly in its own copy and sets onlyLocks; see readonly_locks.go.
	ReadOnly  bool
	onlyLocks bool
	// Snapshot, if not 0, makes the mount show that snapshot. It implies ReadOnly.
	Snapshot fsformat.Generation
	Nonce    uint64 // Nonce must be random.
	// Host, Path and PID tell operators where the mount runs.
	Host, Path string
	PID        uint32
	// AttrTimeout is how old the result of a lookup or a stat may be. Zero disables caching.
	AttrTimeout time.Duration
	// MaxStale, if not 0, is how old any result may be, including that of an open. It implies ReadOnly, and replaces
	// AttrTimeout.
	MaxStale time.Duration
	// WriteBack lets closes and [Durable] operations return before the flush. While space is low, a close waits for the
	// flush anyway.
	WriteBack bool
	// Limited bounds the memory and the CPU time of a short session that only maintains snapshots. If the stored
	// objects exceed a limit, the machine panics, and only Stop and Stats may be called afterwards.
	Limited bool
	// Patient makes the session recover a silent mount only after SilenceLimit instead of one TTL. It is for the
	// sessions of snapshots, backups, mirrors and checks.
	Patient bool
	// LocalPages reports that the store keeps copies of inode pages on the mount's host, and serves [GetLocal].
	LocalPages bool
	// NewBlock, if not nil, returns an empty slice with the capacity of a stripe. It may limit its own spare memory by MaxDirty.
	NewBlock func(maxDirty int64) []byte

	// For each of the following fields, zero selects the default that ends the field's comment.

	FlushInterval      time.Duration // FlushInterval is how long a change may wait for its journal slot; 100 ms.
	CheckpointInterval time.Duration // CheckpointInterval is how long a slot may wait for a checkpoint; 10 s.
	MinHold            time.Duration // MinHold is how long a mount keeps a new lease despite recalls; 20 ms.
	IdleRelease        time.Duration // IdleRelease is how long a mount keeps a lease that it does not use; 5 s.
	JanitorInterval    time.Duration // JanitorInterval is the time between scans of the trash; one TTL.
	SilenceLimit       time.Duration // SilenceLimit is how long a patient session waits before it recovers a silent mount; 30 TTLs.
	MaxDirty           int64         // MaxDirty limits the bytes of file data that are not stored yet; 64 MiB.
	CacheBytes         int64         // CacheBytes limits the memory of cached pages; 96 MiB.
}

func (c Config) withDefaults() Config {
	c.ReadOnly = c.ReadOnly || c.opensFromCache()
	c.AttrTimeout = cmp.Or(c.MaxStale, c.AttrTimeout)
	c.FlushInterval = cmp.Or(c.FlushInterval, 100*time.Millisecond)
	c.CheckpointInterval = cmp.Or(c.CheckpointInterval, 10*time.Second)
	c.MinHold = cmp.Or(c.MinHold, 20*time.Millisecond)
	c.IdleRelease = cmp.Or(c.IdleRelease, 5*time.Second)
	c.JanitorInterval = cmp.Or(c.JanitorInterval, c.Super.TTL)
	c.SilenceLimit = cmp.Or(c.SilenceLimit, SilenceLimit(c.Super.TTL))
	c.MaxDirty = cmp.Or(c.MaxDirty, 64<<20)
	c.CacheBytes = cmp.Or(c.CacheBytes, 96<<20)
	return c
}

// heartbeatInterval is the time between writes of the session object.
func (c *Config) heartbeatInterval() time.Duration { return c.Super.TTL / 5 }

// leaseTime is how long after sending a successful heartbeat the mount may use its leases. The rest of
// the TTL allows for clocks that run at different rates.
func (c *Config) leaseTime() time.Duration { return c.Super.TTL / 5 * 4 }

// pollInterval is the longest pause between retries, and between checks of a session that blocks this mount.
func (c *Config) pollInterval() time.Duration { return c.Super.TTL / 20 }

// Object is an object of a new file system.
type Object struct {
	Key  string
	Data []byte
}

// Format returns the objects of an empty file system whose root has the given permissions and owner.
// Store them in order. The superblock is last, so that an incomplete file system cannot be mounted.
func Format(s fsformat.Superblock, mode, uid, gid uint32) []Object {
	now := fsformat.TimestampOf(s.Created)
	inode := fsformat.Inode{
		Mode: fsformat.ModeDir | mode&fsformat.ModePerm, UID: uid, GID: gid, Nlink: 2,
		Atime: now, Mtime: now, Ctime: now, Parent: fsformat.Root,
	}
	root := fsformat.Page{ID: fsformat.Root.Page()}
	root.Set(fsformat.Root.RowKey(fsformat.InodeRow), inode.Encode())
	rename := fsformat.Page{ID: renamePage}
	counter := fsformat.Counter{Last: SessionBase(s)}
	objects := []Object{{fsformat.CounterKey, counter.Encode()}, {rename.ID.Key(), rename.Encode()}, {root.ID.Key(), root.Encode()}}
	if s.Format2 {
		catalog, tally := fsformat.Catalog{Generation: 1}, fsformat.Tally{Counted: true, Initial: 1}
		objects = append(objects, Object{fsformat.CatalogKey, catalog.Encode()}, Object{fsformat.TallyKey, tally.Encode()})
	}
	return append(objects, Object{fsformat.SuperKey, s.Encode()})
}

// SessionBase returns the random number after which the session IDs of a new file system start. A mount of an earlier
// file system in the same bucket may still be sending blocks, and must not overwrite the blocks of a new session that
// has the same ID.
func SessionBase(s fsformat.Superblock) fsformat.SessionID {
	return fsformat.SessionID(binary.LittleEndian.Uint32(s.ID[:])) & (fsformat.MaxSession / 4)
}
