package store

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// TestMissedSinceWhen: a delivery begins with the oldest transaction that was missed. After a restart that
// is not known, and all is compared.
func TestMissedSinceWhen(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashable()
	b := open(t, testOptions(fs))
	k := putHinted(t, b, 1, 2)
	at := func(i int64) foci.Version { return foci.Version{Time: i, Nonce: 1} }
	give := func(v foci.Version) {
		t.Helper()
		if err := hintFor(b, k, v, share.Who{Member: true}); err != nil {
			t.Fatal(err)
		}
	}
	from := func(want foci.Version) (end func(bool)) {
		t.Helper()
		v, end := b.Hints().BeginDelivery(k)
		if end == nil || v != want {
			t.Fatalf("followed from %v, want %v (%t)", v, want, end != nil)
		}
		return end
	}
	give(at(7))
	give(at(5))
	give(at(6))
	end := from(at(5))
	give(at(9))
	give(at(8))
	end(true)
	end = from(at(8))
	give(at(10))
	end(false) // it was not brought
	from(at(8))(false)
	give(foci.Version{}) // by an older build
	from(foci.Version{})(false)
	give(at(3))
	from(foci.Version{})(true)
	_ = b.queue.Commit(commit.Item{Rec: segment.WatermarkRecord(0, 0, foci.Version{Time: 1})}) // it is dropped then
	give(at(4))
	from(at(4))(false)
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	b = open(t, testOptions(fs))
	give(at(4))
	from(foci.Version{})(true)
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
}
