package segment

import (
	"errors"
	"slices"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci/internal/storage/vfs"
)

// TestNoteSharesTheFlushOfItsBatch checks the sync of a note that is overwritten in place. The fdatasync waits until the
// batch has flushed the disk, but precedes the next position. A failure of that fdatasync is permanent.
func TestNoteSharesTheFlushOfItsBatch(t *testing.T) {
	for _, failure := range []error{nil, syscall.EIO} {
		var calls []errorfs.OpKind
		var injected error
		fs := vfs.WithErrors(vfs.OS(), func(op vfs.Op) error {
			calls = append(calls, op.Kind)
			if op.Kind == errorfs.OpFileSyncData {
				return injected
			}
			return nil
		})
		e, err := OpenEnd(fs, t.TempDir(), backend, Pos{Segment: 1, Offset: HeaderSize})
		must(t, err)
		t.Cleanup(func() { _ = e.Close() })
		if !e.inPlace {
			t.Skip("the test needs ext4 or XFS: set TMPDIR")
		}
		calls, injected = nil, failure
		e.Sync()
		calls = append(calls, errorfs.OpFileWrite) // This entry stands for the batch.
		err = e.Write(Pos{Segment: 1, Offset: 1000})
		want := []errorfs.OpKind{errorfs.OpFileWrite, errorfs.OpFileSyncData, errorfs.OpFileWriteAt}
		if failure != nil {
			want = want[:2]
		}
		if !errors.Is(err, failure) || !slices.Equal(calls, want) {
			t.Errorf("the calls are %v and the error is %v, want %v and %v", calls, err, want, failure)
		}
		injected = nil
		if err := e.Write(Pos{Segment: 1, Offset: 2000}); IsSyncError(err) != (failure != nil) {
			t.Errorf("after a sync with the result %v, the next write returns %v", failure, err)
		}
	}
}

// TestNoteAfterAPowerLoss cuts the power after each step, with both ways to sync the note.
func TestNoteAfterAPowerLoss(t *testing.T) {
	for _, inPlace := range []bool{false, true} {
		disk := vfs.NewCrashable()
		at := func(offset uint32) Pos { return Pos{Segment: 1, Offset: offset} }
		e, err := OpenEnd(disk, "/", backend, at(HeaderSize))
		must(t, err)
		e.inPlace = inPlace
		want := func(step string, durable Pos, isDue bool) {
			t.Helper()
			got, err := readEnd(disk.Clone(vfs.Crash{}), "/", backend)
			if _, due := e.Due(); err != nil || got != durable || due != isDue {
				t.Errorf("in place %v, %s: the note is %v, %v, due %v, want %v, due %v", inPlace, step, got, err, due, durable, isDue)
			}
		}
		must(t, e.Write(at(1000)))
		e.Sync()
		must(t, e.Write(at(2000)))
		want("after a batch", at(1000), true)
		must(t, e.Flush())
		want("after a flush", at(2000), false)
		must(t, e.Write(at(3000)))
		must(t, e.Close())
		want("after closing", at(3000), false)
	}
}
