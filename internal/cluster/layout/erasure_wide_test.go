package layout

import (
	"testing"

	"github.com/foci-store/foci/internal/protocol/record"
)

var code51 = record.Code{Data: 5, Parity: 1}

// withWideCodes returns a layout with a wide default code, a growing bucket, and a bucket and a file system that are being created.
func withWideCodes(t *testing.T) *Layout {
	l := onThreeOfSix(t)
	l = must(t)(l.EditErasure().SetDefaultErasure(Placement{Code: code51}))
	l = must(t)(l.EditErasure().StartCoding("named", code51, groupsOf("123456"), nil))
	l = must(t)(l.EditBuckets().Create(&NewBucket{Name: "photos"}))
	return must(t)(l.EditBuckets().Create(&NewBucket{Name: "home", FileSystem: true}))
}

func TestWideCodeLowersTheMinimumSize(t *testing.T) {
	l := must(t)(withWideCodes(t).EditBuckets().DecideBucket("photos", true))
	l = must(t)(l.EditBuckets().DecideBucket("home", true))
	for bucket, want := range map[string]uint32{"named": record.MinCodable, "photos": record.MinCodable, "home": record.MinCoded} {
		if s := l.SchemeOf(bucket); !s.IsWide() || s.Threshold() != want {
			t.Errorf("bucket %s has the scheme %+v, want a minimum size of %d", bucket, s, want)
		}
	}
}
