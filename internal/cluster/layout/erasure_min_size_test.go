package layout

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// withMinSizes returns a layout with a bucket that is growing into its code, and a bucket that is being created.
func withMinSizes(t *testing.T) *Layout {
	l := onThreeOfSix(t)
	l = must(t)(l.EditErasure().WithMinSize(record.MinCodable).StartCoding("named", code42, groupsOf("123456"), nil))
	return must(t)(l.EditBuckets().Create(&NewBucket{Name: "photos", Groups: groupsOf("123456"), Erasure: &code42, ErasureMinSize: 32 << 10}))
}

func TestMinSizeChanges(t *testing.T) {
	l := withMinSizes(t)
	resize := func(size int64) (*Layout, error) {
		return l.EditErasure().WithMinSize(size).StartCoding("named", code42, groupsOf("123456"), nil)
	}
	if _, err := resize(record.MinCoded); err == nil {
		t.Error("the size has changed while the bucket grows")
	}
	for l = must(t)(l.EditBuckets().DecideBucket("photos", true)); l.IsChanging("named"); {
		l = conversionStep(t, l)
	}
	if named, photos := l.SchemeOf("named").Threshold(), l.SchemeOf("photos").Threshold(); named != record.MinCodable || photos != 32<<10 {
		t.Errorf("the sizes are %d and %d", named, photos)
	}
	for _, size := range []int64{-1, record.MinCodable - 1, record.MinCoded + 1, 1<<32 + record.MinCodable} {
		if _, err := resize(size); foci.KindOf(err) != foci.Invalid {
			t.Errorf("a size of %d: %v, want invalid", size, err)
		}
	}
	next := must(t)(resize(record.MinCoded))
	if s := next.SchemeOf("named"); s.MinSize != 0 || !s.IsCoding() || next.LastSwitch() != next.Epoch || l.CheckSuccessor(next) != nil {
		t.Errorf("the return to the default gives %+v, or leaves older requests valid", s)
	}
	for name, n := range map[string]*NewBucket{
		"replicated":  {Name: "new", ErasureMinSize: record.MinCodable},
		"file system": {Name: "new", Groups: groupsOf("123456"), Erasure: &code42, FileSystem: true, ErasureMinSize: record.MinCodable},
	} {
		if _, err := l.EditBuckets().Create(n); foci.KindOf(err) != foci.Invalid {
			t.Errorf("%s: %v, want invalid", name, err)
		}
	}
}
