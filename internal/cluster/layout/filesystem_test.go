package layout

import (
	"errors"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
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
			if r, own := snapshot(t, s.now).HistoryLimits()["home"]; !s.now.Buckets["home"].FileSystem || !own || r != (compaction.HistoryLimit{}) {
				t.Fatalf("%+v with history limit %+v", s.now.Buckets["home"], r)
			}
			if _, err := s.now.EditBuckets().SetBucket(&BucketChange{Name: "home", Versioning: record.VersioningSuspended}); !errors.Is(err, foci.ErrFileSystem) {
				t.Errorf("versioning: %v", err)
			}
			if err := s.now.CheckRemoval("home", false); !errors.Is(err, foci.ErrFileSystem) {
				t.Errorf("removal as an ordinary bucket: %v", err)
			}
			s.step(s.now.EditBuckets().RemoveBucket("home"))
			if after := snapshot(t, s.now); after.Buckets["home"].FileSystem || len(after.HistoryLimits()) > 0 || after.OwnedSince(1<<63) != after.Epoch {
				t.Fatalf("after the removal: %+v, epochs are stale below %d", after.Buckets, after.OwnedSince(1<<63))
			}
			if err := s.now.CheckRemoval("home", true); !errors.Is(err, foci.NotFound) {
				t.Errorf("second removal: %v", err)
			}
		}
	}
}
