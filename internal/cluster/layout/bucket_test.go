package layout

import (
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
)

// tale is a layout that changes step by step.
type tale struct {
	*testing.T
	now *Layout
}

func (t *tale) step(l *Layout, err error) {
	t.Helper()
	t.now = must(t)(l, err)
	text, err := t.now.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	if again, err := Parse(text); err != nil || !reflect.DeepEqual(again.Buckets, t.now.Buckets) && len(t.now.Buckets) > 0 {
		t.Fatalf("read back: %+v, want %+v, %v", again, t.now.Buckets, err)
	}
}

// want wants operations on photos to be planned by an epoch, for some groups.
func (t *tale) want(e foci.Epoch, created bool, groups ...foci.Group) {
	t.Helper()
	if by, is := t.now.PlannedBy("photos"); by != e || is != created {
		t.Fatalf("planned by epoch %d, created %v; want %d, %v", by, is, e, created)
	}
	if got := t.now.GroupsOf("photos"); !SameGroups(got, groups) {
		t.Fatalf("on groups %v, want %v", got, groups)
	}
}

// TestBucketIsCreated tells how a bucket gets groups and a history limit of its own.
func TestBucketIsCreated(t *testing.T) {
	s := tale{t, made(t, plan(3, 3))}
	var old foci.UploadID
	s.now.StampUpload("photos", &old)
	if old != (foci.UploadID{}) {
		t.Errorf("an upload to a bucket that was not created is marked: %v", old)
	}
	keep := &HistoryLimit{Versions: 3, Age: time.Hour}
	s.step(s.now.EditBuckets().CreateBucket("photos", []foci.Group{3, 1}, keep))
	s.want(1, false, 1, 2, 3)
	for _, prefix := range []uint64{0, 1 << 63, math.MaxUint64} {
		if e := snapshot(t, s.now).OwnedSince(prefix); e != 2 {
			t.Errorf("requests are stale below epoch %d at %x, want 2", e, prefix)
		}
	}
	s.step(s.now.EditBuckets().DecideBucket("photos", true))
	s.want(3, true, 1, 3)
	if b := s.now.Buckets["photos"]; !sameHistoryLimit(b.HistoryLimit, keep) || b.Since != 3 {
		t.Errorf("created as %+v", b)
	}
	u := foci.UploadID{15: 7}
	s.now.StampUpload("photos", &u)
	if s.now.HasUpload("photos", old) || !s.now.HasUpload("photos", u) || u[15] != 7 {
		t.Errorf("an upload of before belongs to the bucket, or %v does not", u)
	}
}

// TestBucketIsCreatedAgain: a removed bucket keeps its groups until it is created with others.
func TestBucketIsCreatedAgain(t *testing.T) {
	s := tale{t, made(t, plan(3, 3))}
	s.step(s.now.EditBuckets().CreateBucket("photos", []foci.Group{1, 3}, nil))
	s.step(s.now.EditBuckets().DecideBucket("photos", true))
	s.step(s.now.EditBuckets().RemoveBucket("photos"))
	s.want(4, true, 1, 3)
	s.step(s.now.EditBuckets().CreateBucket("photos", nil, nil)) // as it was: nothing to wait for
	s.want(5, true, 1, 3)
	s.step(s.now.EditBuckets().RemoveBucket("photos"))
	s.step(s.now.EditBuckets().CreateBucket("photos", []foci.Group{2}, nil))
	s.want(6, false, 1, 3)
	s.step(s.now.EditBuckets().RemoveBucket("photos")) // gives it up
	s.want(8, true, 1, 3)
	if !s.now.Buckets["photos"].Removed {
		t.Error("a bucket that was not created anew is listed")
	}

	s.step(s.now.EditBuckets().CreateBucket("plain", nil, nil))
	s.step(s.now.EditBuckets().RemoveBucket("plain"))
	s.step(s.now.EditBuckets().CreateBucket("plain", []foci.Group{1}, nil))
	s.step(s.now.EditBuckets().DecideBucket("plain", false))
	if _, known := s.now.Buckets["plain"]; known {
		t.Error("the layout knows a bucket that has nothing of its own")
	}
}

func TestBucketIsRefused(t *testing.T) {
	l := made(t, plan(3, 3))
	l = must(t)(l.EditBuckets().CreateBucket("there", nil, nil))
	l = must(t)(l.EditBuckets().CreateBucket("soon", []foci.Group{1}, nil))
	for _, c := range []struct {
		name   string
		groups []foci.Group
		r      *HistoryLimit
		kind   foci.Kind
		want   string
	}{
		{"there", nil, nil, foci.Invalid, "exists, on groups 1,2,3"},
		{"soon", []foci.Group{1}, nil, foci.Busy, "foci bucket rm to cancel the creation"},
		{"No", nil, nil, foci.Invalid, "bucket"},
		{"foci.own", nil, nil, foci.Invalid, "the cluster's own"},
		{"new", []foci.Group{1, 4}, nil, foci.Invalid, "group 4 has no backend"},
		{"new", []foci.Group{1, 1}, nil, foci.Invalid, "group 1 is listed twice"},
		{"new", nil, &HistoryLimit{Versions: 1 << 20}, foci.Invalid, "want 0 to 1024"},
	} {
		if _, err := l.EditBuckets().CreateBucket(c.name, c.groups, c.r); foci.KindOf(err) != c.kind || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s on %v: %v, want %v: %s", c.name, c.groups, err, c.kind, c.want)
		}
	}
	if _, err := l.EditBuckets().RemoveBucket("nowhere"); foci.KindOf(err) != foci.NotFound {
		t.Errorf("removed what is not there: %v", err)
	}
	if _, err := l.EditBuckets().DecideBucket("there", true); foci.KindOf(err) != foci.Invalid {
		t.Errorf("decided on what is created: %v", err)
	}
}
