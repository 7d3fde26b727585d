package keeper

import (
	"bytes"
	"errors"
	"strconv"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"github.com/foci-store/foci"
)

// A server that has forgotten an entry or a vote breaks Raft's guarantees, so the store must notice every loss.
//
// Pebble's checksums find damage in a table. But if a record at the end of the write-ahead log or the manifest is damaged,
// Pebble assumes that a crash has torn the write, and silently drops the rest of the file. FormatWALSyncChunks does not help
// within the last 32 KiB, which hold the most important entries. The store therefore numbers its batches:
//
//  1. Batch n sets the key batch/n, and deletes the key batch/n-1. If batches in the middle are lost, two keys remain.
//  2. After batch n is synced, n is recorded in the name of a marker file. If the last batches are lost, the marker is
//     ahead of the key. After a crash, the marker can lag behind the key, but is never ahead.

// batchMarker names the marker file.
const batchMarker = "batch"

func batchKey(n uint64) []byte { return strconv.AppendUint(bytes.Clone(keyBatch), n, 10) }

// isDamage reports whether an error shows that the database has lost data.
func isDamage(err error) bool {
	return pebble.IsCorruptionError(err) || foci.KindOf(err) == foci.Corrupt
}

// commitNumbered commits and syncs b as the next batch.
func (s *store) commitNumbered(b *pebble.Batch) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := errors.Join(b.Delete(batchKey(s.batches), nil), b.Set(batchKey(s.batches+1), nil, nil)); err != nil {
		return err
	}
	if err := b.Commit(pebble.Sync); err != nil {
		return err
	}
	s.batches++
	return s.marker.Move(strconv.FormatUint(s.batches, 10))
}

// verify reads the complete database, and checks that no batch is missing.
func (s *store) verify(dir string) error {
	var marked string
	var err error
	if s.marker, marked, err = atomicfs.LocateMarker(s.files, dir, batchMarker); err != nil {
		return err
	}
	it, err := s.db.NewIter(nil)
	if err != nil {
		return err
	}
	numbers, hasIdentity := 0, false
	for it.First(); it.Valid(); it.Next() {
		_, _ = it.ValueAndErr() // Close returns the error.
		hasIdentity = hasIdentity || bytes.Equal(it.Key(), keyIdentity)
		if n, ok := bytes.CutPrefix(it.Key(), keyBatch); ok {
			s.batches, _ = strconv.ParseUint(string(n), 10, 64)
			numbers++
		}
	}
	if err := it.Close(); err != nil {
		return err
	}
	synced, _ := strconv.ParseUint(marked, 10, 64) // A new database has no marker.
	if s.batches < synced || numbers > 1 || numbers == 1 && !hasIdentity {
		return foci.Errorf(foci.Corrupt, "the database has lost some of its %d writes", max(synced, s.batches))
	}
	return s.marker.RemoveObsolete()
}
