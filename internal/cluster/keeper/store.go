package keeper

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// The keys of the database; those of log entries and of raft's own values go on.
var (
	keyIdentity = []byte("identity") // of the server: node and birth
	keyLineage  = []byte("lineage")  // of the layouts that it decides on
	keySnapshot = []byte("snapshot")
	keyLog      = []byte("log/")   // and the index, in 8 bytes, big-endian
	keyValue    = []byte("value/") // and raft's key
)

// format of Pebble is pinned: an older program must be able to read the database, or to
// see that it cannot.
const format = pebble.FormatColumnarBlocks

// store is what a raft server must not forget, in a Pebble with a log of its own: every
// write is synced. It implements [raft.LogStore], [raft.StableStore] and
// [raft.SnapshotStore].
type store struct {
	db    *pebble.DB
	files *vfs.Waiting // writes wait while the disk is full
	self  serverID
	log   *slog.Logger

	lineage foci.Birth

	saving     sync.Mutex               // saving is held while a snapshot is compared and written.
	superseded atomic.Pointer[snapshot] // superseded is the earlier snapshot of the last comparison.

	closing <-chan struct{} // closed: writes fail, rather than wait for space

	// failed is closed when Pebble has given up. Its goroutines then hang, and the
	// database is neither used nor closed.
	failed chan struct{}
	once   sync.Once
	cause  error // set before failed is closed
}

// openStore opens the database in dir, or makes one with a new birth for a lineage. Writes
// wait while the disk is full, until closing is closed.
func openStore(fs vfs.FS, dir string, node foci.NodeID, lineage foci.Birth, log *slog.Logger, closing <-chan struct{}) (*store, error) {
	if err := vfs.MkdirAll(fs, dir); err != nil {
		return nil, err
	}
	s := &store{files: vfs.WaitForSpace(fs, time.Second), log: log, closing: closing, failed: make(chan struct{})}
	s.files.OnLost(s.fail)
	cache := pebble.NewCache(1 << 20)
	defer cache.Unref()
	err := s.guard(func() (err error) {
		s.db, err = pebble.Open(dir, &pebble.Options{
			FS: s.files, FormatMajorVersion: format, Cache: cache, MemTableSize: 256 << 10, MaxOpenFiles: 16,
			CompactionConcurrencyRange: func() (int, int) { return 1, 1 }, Logger: s,
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := s.identify(node, lineage); err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

// identify reads whose database it is, or makes it the node's.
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
		birth, err := foci.NewUUID(rand.Reader)
		if err != nil {
			return err
		}
		s.self, s.lineage = serverID{node, birth}, lineage
		return s.write(func(b *pebble.Batch) error {
			return errors.Join(b.Set(keyIdentity, append(node[:], birth[:]...), nil), b.Set(keyLineage, lineage[:], nil))
		})
	}
	if len(id) != 32 || foci.NodeID(id[:16]) != node {
		return foci.Errorf(foci.Denied, "the directory is another node's")
	}
	s.self = serverID{node, foci.Birth(id[16:])}
	return nil
}

// get returns a copy of a value; nil: there is none.
func (s *store) get(key []byte) ([]byte, error) {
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

// write commits what fill puts into a batch, wholly or not at all, and syncs it.
func (s *store) write(fill func(b *pebble.Batch) error) error {
	return s.guard(func() error {
		b := s.db.NewBatch()
		return errors.Join(fill(b), b.Commit(pebble.Sync), b.Close())
	})
}

// guard runs do on a goroutine of its own, which never ends if Pebble gives up in it.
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

func (s *store) close() error { return s.guard(s.db.Close) }

// fail gives the database up.
func (s *store) fail(err error) {
	s.once.Do(func() {
		s.cause = err
		close(s.failed)
	})
}

// Fatalf implements Pebble's logger. Pebble cannot go on after it; the node can.
func (s *store) Fatalf(format string, args ...any) {
	s.fail(fmt.Errorf(format, args...))
	select {}
}

// Infof implements Pebble's logger; its chatter is dropped.
func (s *store) Infof(string, ...any) {}

// Errorf implements Pebble's logger.
func (s *store) Errorf(format string, args ...any) { s.log.Debug(fmt.Sprintf(format, args...)) }

func logKey(index uint64) []byte {
	return binary.BigEndian.AppendUint64(keyLog[:len(keyLog):len(keyLog)], index)
}
