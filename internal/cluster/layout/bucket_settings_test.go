package layout

import (
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

func TestBucketSettings(t *testing.T) {
	s := tale{t, made(t, plan(3, 3))}
	limit, none, no := int64(100), int64(0), false
	for _, step := range []struct {
		change BucketChange
		want   Bucket
		stale  bool
	}{
		{BucketChange{QuotaBytes: &limit}, Bucket{Quota: Quota{Bytes: 100}}, false},
		{BucketChange{QuotaObjects: &limit}, Bucket{Quota: Quota{100, 100}}, false},
		{BucketChange{QuotaBytes: &none, QuotaObjects: &none}, Bucket{}, false},
		{BucketChange{Versioning: record.VersioningEnabled, Legacy: true}, Bucket{Versioning: record.VersioningEnabled, Migrating: true}, true},
		{BucketChange{Versioning: record.VersioningSuspended, IfOff: true}, Bucket{Versioning: record.VersioningEnabled, Migrating: true}, false},
		{BucketChange{Migrating: &no}, Bucket{Versioning: record.VersioningEnabled}, true},
		{BucketChange{Versioning: record.VersioningSuspended, Legacy: true}, Bucket{Versioning: record.VersioningSuspended}, true},
		{BucketChange{QuotaBytes: &limit}, Bucket{Versioning: record.VersioningSuspended, Quota: Quota{Bytes: 100}}, false},
	} {
		step.change.Name = "photos"
		s.step(s.now.EditBuckets().SetBucket(&step.change))
		got := s.now.Buckets["photos"]
		if got.Versioning != step.want.Versioning || got.Migrating != step.want.Migrating || got.Quota != step.want.Quota {
			t.Fatalf("after %+v: %+v, want %+v", step.change, got, step.want)
		}
		if stale := snapshot(t, s.now).OwnedSince(1<<63) == s.now.Epoch; stale != step.stale {
			t.Errorf("after %+v: older epochs are stale: %v, want %v", step.change, stale, step.stale)
		}
		s.want(s.now.Epoch, true, 1, 2, 3)
	}
	s.step(s.now.EditBuckets().RemoveBucket("photos"))
	if b := s.now.Buckets["photos"]; b.hasSettings() || snapshot(t, s.now).LastSwitch() != s.now.Epoch {
		t.Errorf("after the removal: %+v, last switch %d", b, snapshot(t, s.now).LastSwitch())
	}
}

func TestRemovedBucketWithGroupsLosesItsSettings(t *testing.T) {
	s := tale{t, made(t, plan(3, 3))}
	change := &BucketChange{Name: "photos", Versioning: record.VersioningEnabled}
	s.step(s.now.EditBuckets().CreateBucket("photos", []foci.Group{2}, nil))
	if _, err := s.now.EditBuckets().SetBucket(change); foci.KindOf(err) != foci.Invalid {
		t.Errorf("while the bucket is being created: %v, want %v", err, foci.Invalid)
	}
	s.step(s.now.EditBuckets().DecideBucket("photos", true))
	s.step(s.now.EditBuckets().SetBucket(change))
	s.step(s.now.EditBuckets().RemoveBucket("photos"))
	if b := s.now.Buckets["photos"]; b.hasSettings() || !b.Removed {
		t.Errorf("after the removal: %+v", b)
	}
	s.step(s.now.EditBuckets().SetBucket(change))
	s.want(s.now.Epoch, true, 2)
}

func TestInvalidBucketSettings(t *testing.T) {
	l := made(t, plan(3, 3))
	negative, yes := int64(-1), true
	for _, c := range []BucketChange{
		{Name: "foci.s3", Versioning: record.VersioningEnabled},
		{Name: "No", Versioning: record.VersioningEnabled},
		{Name: "photos", Versioning: 3},
		{Name: "photos", QuotaBytes: &negative},
		{Name: "photos", Migrating: &yes},
	} {
		if _, err := l.EditBuckets().SetBucket(&c); foci.KindOf(err) != foci.Invalid {
			t.Errorf("%+v: %v, want %v", c, err, foci.Invalid)
		}
	}
	text, _ := must(t)(l.EditBuckets().SetBucket(&BucketChange{Name: "photos", Versioning: record.VersioningEnabled})).Marshal()
	for old, bad := range map[string]string{`"enabled"`: `"on"`, `_feature_level": 8`: `_feature_level": 3`} {
		if _, err := Parse([]byte(strings.Replace(string(text), old, bad, 1))); foci.KindOf(err) != foci.Invalid {
			t.Errorf("with %s: %v, want %v", bad, err, foci.Invalid)
		}
	}
}

func TestFenced(t *testing.T) {
	s := snapshot(t, made(t, plan(6, 3)))
	all := []foci.Group{1, 2, 3}
	for i := range s.Backends {
		for j := range s.Backends {
			a, b := &s.Backends[i], &s.Backends[j]
			adopted := func(n foci.NodeID) bool { return n != a.Node && n != b.Node }
			want := true // false if the two backends own a common token in two groups
			for _, p := range slices.Concat(a.Points, b.Points) {
				for _, token := range []uint64{uint64(p) - 1, uint64(p), uint64(p) + 1} {
					x, _ := s.Ring.OwnerAt(a.Group, token)
					y, _ := s.Ring.OwnerAt(b.Group, token)
					want = want && (a.Group == b.Group || x.Backend != a.ID || y.Backend != b.ID)
				}
			}
			if got := s.Fenced(all, adopted); got != want {
				t.Errorf("backends %d and %d are behind: fenced %v, want %v", i, j, got, want)
			}
			if s.Fenced([]foci.Group{a.Group}, adopted) {
				t.Errorf("a bucket on group %d alone is fenced without backend %d", a.Group, i)
			}
		}
	}
}
