package store

import (
	"context"
	"fmt"
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// storeUnder stores objects by the layout of an epoch.
func storeUnder(t *testing.T, b *Backend, e foci.Epoch, n int) {
	t.Helper()
	for i := range n {
		s := &wire.Store{Target: wire.Target{Epoch: e}, Record: storetest.Record(record.OpPut, fmt.Sprint(i), int64(e), []byte("x"), nil)}
		if _, err := storetest.PutStore(b, s); err != nil {
			t.Fatal(err)
		}
	}
}

// withoutIndex opens the backend again when its index is lost.
func withoutIndex(t *testing.T, b *Backend, disk *vfs.Crashable) *Backend {
	t.Helper()
	closeIt(t, b)
	if err := disk.RemoveAll("/backend/index"); err != nil {
		t.Fatal(err)
	}
	return open(t, testOptions(disk))
}

// TestForgetIsNotedAfterAnInterruptedRun: a backend gives the same part of the ring away for
// the second time. The run that forgets it ends before it has noted that, and the next one
// finds nothing to forget.
func TestForgetIsNotedAfterAnInterruptedRun(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	b := open(t, testOptions(disk))
	all := []ring.TokenRange{{First: 0, Last: math.MaxUint64}}
	forget := func(before foci.Epoch) {
		t.Helper()
		if _, err := b.Ranges().Forget(context.Background(), all, before, func(int) {}); err != nil {
			t.Fatal(err)
		}
	}
	storeUnder(t, b, 1, 20)
	forget(2)
	storeUnder(t, b, 3, 20)
	noted, err := vfs.ReadFile(disk, "/backend/"+datadir.LeftFile, mib)
	if err != nil {
		t.Fatal(err)
	}
	forget(4)
	closeIt(t, b)
	if err := vfs.WriteFile(disk, "/backend/"+datadir.LeftFile, noted); err != nil { // as before the note
		t.Fatal(err)
	}
	b = open(t, testOptions(disk))
	forget(5)
	storeUnder(t, b, 5, 3)
	b = withoutIndex(t, b, disk)
	defer closeIt(t, b)
	if n := b.Stats().Objects; n != 3 {
		t.Errorf("%d objects without the index, want the 3 that were stored since", n)
	}
}

// TestForgetNotesWhatIsGoneWhenCanceled: another layout has the backend own all again. What it
// had forgotten until then does not come back with a new index, and the rest does.
func TestForgetNotesWhatIsGoneWhenCanceled(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	b := open(t, testOptions(disk))
	storeUnder(t, b, 1, 3*forgetStep)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	_, err := b.Ranges().Forget(ctx, []ring.TokenRange{{First: 0, Last: math.MaxUint64}}, 2, afterDeletion(cancel))
	wantKind(t, err, foci.Canceled)
	want := b.Stats().Objects
	b = withoutIndex(t, b, disk)
	defer closeIt(t, b)
	if n := b.Stats().Objects; n < want || n > want+1 { // the note ends before the last one that was forgotten
		t.Errorf("%d objects without the index, want %d", n, want)
	}
}

// TestLeftIsChecked: no flipped bit of the file has other records left out, which may be all
// that there is of an object.
func TestLeftIsChecked(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	b := open(t, testOptions(disk))
	defer closeIt(t, b)
	if _, err := b.Ranges().Forget(context.Background(), movedAway, 1234, func(int) {}); err != nil {
		t.Fatal(err)
	}
	const name = "/backend/" + datadir.LeftFile
	sound, err := vfs.ReadFile(disk, name, mib)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 8 * len(sound) {
		text := slices.Clone(sound)
		text[i/8] ^= 1 << (i % 8)
		if err := vfs.WriteFile(disk, name, text); err != nil {
			t.Fatal(err)
		}
		d, err := datadir.Open(datadir.Config{FS: disk, Dir: b.opts.Dir, Cluster: b.opts.Cluster, Logger: b.log})
		if err == nil && !reflect.DeepEqual(d.Forgotten().Times, b.dir.Forgotten().Times) {
			t.Fatalf("%s is read", text)
		}
	}
}
