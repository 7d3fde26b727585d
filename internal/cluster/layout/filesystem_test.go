package layout

import (
	"bytes"
	"errors"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/record"
)

func TestFileSystemMark(t *testing.T) {
	for _, groups := range [][]foci.Group{nil, {2}} {
		s := tale{t, made(t, plan(3, 3))}
		for round := range 2 {
			s.step(s.now.EditBuckets().CreateFileSystem("home", groups))
			if creating := s.now.Buckets["home"].Creating != nil; creating != (groups != nil && round == 0) {
				t.Fatalf("groups %v, round %d: the creation checks for tombstones: %t", groups, round, creating)
			} else if creating {
				s.step(s.now.EditBuckets().DecideBucket("home", true))
			}
			if r, own := snapshot(t, s.now).Retentions()["home"]; !s.now.Buckets["home"].FileSystem || !own || r != (compaction.Retention{}) {
				t.Fatalf("%+v with retention %+v", s.now.Buckets["home"], r)
			}
			if _, err := s.now.EditBuckets().SetBucket(&BucketChange{Name: "home", Versioning: record.VersioningSuspended}); !errors.Is(err, foci.ErrFileSystem) {
				t.Errorf("versioning: %v", err)
			}
			if err := s.now.CheckRemoval("home", false); !errors.Is(err, foci.ErrFileSystem) {
				t.Errorf("removal as an ordinary bucket: %v", err)
			}
			s.step(s.now.EditBuckets().RemoveBucket("home"))
			if after := snapshot(t, s.now); after.HasFileSystems() || len(after.Retentions()) > 0 || after.OwnedSince(1<<63) != after.Epoch {
				t.Fatalf("after the removal: %+v, epochs are stale below %d", after.Buckets, after.OwnedSince(1<<63))
			}
			if err := s.now.CheckRemoval("home", true); !errors.Is(err, foci.NotFound) {
				t.Errorf("second removal: %v", err)
			}
		}
	}
}

// Old clients must be able to parse their form of the layout and compute the same checksum from it, and
// no current process may adopt that form.
func TestFileSystemsAreHiddenFromOldClients(t *testing.T) {
	plain := atLevel(t, feature.ObjectModel)
	if plain.ForProtocol(3) != plain {
		t.Error("a layout without file systems was changed for protocol 3")
	}
	l := must(t)(must(t)(plain.EditBuckets().CreateFileSystem("home", nil)).EditBuckets().CreateFileSystem("pending", []foci.Group{1}))
	for _, protocol := range []uint16{2, 3} {
		text, err := l.ForProtocol(protocol).Marshal()
		if err != nil || bytes.Contains(text, []byte("needs_release_with_file_systems")) {
			t.Fatalf("protocol %d: %v\n%s", protocol, err, text)
		}
		old := must(t)(Parse(text))
		_, refusedByProtocol3 := old.Buckets[reductions[feature.ObjectModel].mark]
		if !old.IsReduced() || old.sum() != l.sum() || refusedByProtocol3 != (protocol == 2) {
			t.Errorf("protocol %d: checksum %x, want %x; buckets %+v", protocol, old.sum(), l.sum(), old.Buckets)
		}
	}
	if l.ForProtocol(4) != l || l.IsReduced() || !l.Buckets["home"].FileSystem || !l.Buckets["pending"].Creating.FileSystem {
		t.Errorf("the layout itself has changed: %+v", l.Buckets)
	}
}
