package keeper

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"
	"github.com/hashicorp/raft"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Database keys. keyLog, keyValue and keyBatch are prefixes.
var (
	keyIdentity = []byte("identity") // the server's node ID and disk generation
	keyLineage  = []byte("lineage")  // the lineage of the layouts in the log
	keySnapshot = []byte("snapshot")
	keyLog      = []byte("log/")   // followed by the index as 8 big-endian bytes
	keyValue    = []byte("value/") // followed by Raft's key
	keyBatch    = []byte("batch/") // followed by the number of the last batch; see damage.go
)

// format pins Pebble's on-disk format, so that an older program can either read
// the database or detect that it cannot.
const format = pebble.FormatColumnarBlocks

// store holds the durable state of a Raft server in a Pebble database with its
// own write-ahead log. Every write is synced. store implements [raft.LogStore],
// [raft.StableStore] and [raft.SnapshotStore].
type store struct {
	db    *pebble.DB
	files *vfs.Waiting // writes wait while the disk is full
	self  serverID
	log   *slog.Logger

	lineage foci.Birth

	writing wait.Mutex       // writing is held during a commit, and guards the batches and marker fields.
	batches uint64           // batches is the number of the last committed batch.
	marker  *atomicfs.Marker // marker is stored outside the database, and holds a lower bound on the batches field.

	// onDamage, unless it is nil, is called when a read or a compaction finds damage.
	onDamage atomic.Pointer[func(error)]

	saving     wait.Mutex               // saving is held while a snapshot is compared and written.
	superseded atomic.Pointer[snapshot] // superseded is the earlier of the two snapshots that save last compared.

	// reading is held for each read, and guards the closed field. Raft's shutdown does not wait for the goroutine that
	// reads the log for metrics, and Pebble panics if it is used after Close.
	reading sync.RWMutex
	closed  bool

	closing <-chan struct{} // once closed, writes fail instead of waiting for disk space

	// failed is closed after a fatal Pebble error. Pebble's goroutines then block
	// forever, and the database is neither used nor closed.
	failed chan struct{}
	once   sync.Once
	cause  error // set before failed is closed
}

// openStore opens the database in dir, or creates one with a new disk
// generation for the given lineage. Writes wait while the disk is full, until the closing channel
// is closed. If the database is damaged, the error satisfies [isDamage].
func openStore(files *vfs.Waiting, dir string, node foci.NodeID, lineage foci.Birth, log *slog.Logger, closing <-chan struct{}) (*store, error) {
	if err := vfs.MkdirAll(files.FS, dir); err != nil {
		return nil, err
	}
	s := &store{files: files, log: log, closing: closing, failed: make(chan struct{})}
	s.files.OnLost(s.fail)
	cache := pebble.NewCache(1 << 20)
	defer cache.Unref()
	opts := &pebble.Options{
		FS: s.files, FormatMajorVersion: format, Cache: cache, MemTableSize: 256 << 10, MaxOpenFiles: 16,
		CompactionConcurrencyRange: func() (int, int) { return 1, 1 }, Logger: s,
		EventListener: &pebble.EventListener{DataCorruption: func(c pebble.DataCorruptionInfo) { // The default handler is fatal.
			if report := s.onDamage.Load(); report != nil {
				(*report)(c.Details)
			}
		}},
	}
	// The default scheduler wakes ten times a second to see whether the allowed concurrency has risen. The keeper's
	// concurrency is fixed, so those checks would waste CPU time.
	opts.Experimental.CompactionScheduler = pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
	err := s.guard(func() (err error) {
		s.db, err = pebble.Open(dir, opts)
		return err
	})
	if err != nil {
		return nil, err
	}
	err = s.guard(func() error { return s.verify(dir) })
	if err == nil {
		err = s.identify(node, lineage)
	}
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

// identify loads the database's identity and checks that it belongs to node. It
// writes a new identity to an empty database.
func (s *store) identify(node foci.NodeID, lineage foci.Birth) error {
	id, err := s.get(keyIdentity)
	if err != nil {
		return err
	}
	old, err := s.get(keyLineage)
	if err != nil {
		return err
	}
	copy(s.lineage[:], old)
	if id == nil {
		generation, err := foci.NewUUID(rand.Reader)
		if err != nil {
			return err
		}
		s.self, s.lineage = serverID{node, generation}, lineage
		return s.write(func(b *pebble.Batch) error {
			return errors.Join(b.Set(keyIdentity, append(node[:], generation[:]...), nil), b.Set(keyLineage, lineage[:], nil))
		})
	}
	if len(id) != 32 || foci.NodeID(id[:16]) != node {
		return foci.Errorf(foci.Denied, "the keeper directory belongs to another node")
	}
	s.self = serverID{node, foci.Birth(id[16:])}
	return nil
}

// get returns a copy of the value of key, or nil if the key does not exist.
func (s *store) get(key []byte) ([]byte, error) {
	s.reading.RLock()
	defer s.reading.RUnlock()
	if s.closed {
		return nil, raft.ErrRaftShutdown
	}
	v, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	out := append([]byte{}, v...)
	return out, closer.Close()
}

// write atomically commits and syncs the batch that fill builds.
func (s *store) write(fill func(b *pebble.Batch) error) error {
	return s.guard(func() error {
		b := s.db.NewBatch()
		defer b.Close()
		if err := fill(b); err != nil {
			return err
		}
		return s.commitNumbered(b)
	})
}

// guard runs a database operation on a separate goroutine, because the operation blocks forever if
// Pebble hits a fatal error.
func (s *store) guard(do func() error) error {
	select {
	case <-s.failed:
		return s.cause
	default:
	}
	done := make(chan error, 1)
	go func() { done <- do() }()
	closing, full := s.closing, (<-chan struct{})(nil)
	for {
		select {
		case err := <-done:
			return err
		case <-s.failed:
			return s.cause
		case <-closing:
			closing, full = nil, s.files.Full()
		case <-full:
			s.fail(errors.New("the disk is full"))
		}
	}
}

func (s *store) close() error {
	return s.guard(func() error {
		s.reading.Lock()
		defer s.reading.Unlock()
		s.closed = true
		if s.marker != nil {
			defer s.marker.Close()
		}
		return s.db.Close()
	})
}

// fail marks the database as unusable.
func (s *store) fail(err error) {
	s.once.Do(func() {
		s.cause = err
		close(s.failed)
	})
}

// Fatalf implements Pebble's logger. Pebble must not continue after a fatal
// error, so Fatalf blocks the calling goroutine and lets the node keep running.
func (s *store) Fatalf(format string, args ...any) {
	s.fail(fmt.Errorf(format, args...))
	select {}
}

// Infof implements Pebble's logger. It discards the message.
func (s *store) Infof(string, ...any) {}

// Errorf implements Pebble's logger.
func (s *store) Errorf(format string, args ...any) { s.log.Debug(fmt.Sprintf(format, args...)) }

func logKey(index uint64) []byte {
	return binary.BigEndian.AppendUint64(keyLog[:len(keyLog):len(keyLog)], index)
}
