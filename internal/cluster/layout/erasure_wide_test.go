package layout

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/record"
)

var code51 = record.Code{Data: 5, Parity: 1}

// withWideCodes returns a layout with a wide default code, a growing bucket, and a bucket and a file system that are being created.
func withWideCodes(t *testing.T) *Layout {
	l := onThreeOfSix(t)
	l.StoredLevel = StoreLevel(feature.Capacity)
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

func TestWideCodeNeedsLevel6(t *testing.T) {
	l := withWideCodes(t)
	old := l.ForProtocol(feature.Assurance.Info().Protocol)
	if text, err := json.Marshal(old); err != nil || bytes.Contains(text, []byte("5+1")) {
		t.Errorf("an old client gets the layout %s (%v)", text, err)
	}
	if _, err := (draft{old.Clone()}).validated(); err != nil {
		t.Errorf("the layout for old clients is invalid: %v", err)
	}
	if !l.SchemeOf("named").IsWide() || l.Buckets["photos"].Creating.Erasure != code51 {
		t.Error("the reduction has changed the original layout")
	}
	below := onThreeOfSix(t)
	below.StoredLevel = StoreLevel(feature.Assurance)
	refused := refusalWith(t, "needs feature level 6")
	refused(below.EditErasure().SetDefaultErasure(Placement{Code: code51}))
	refused(below.EditErasure().StartCoding("named", code51, groupsOf("123456"), nil))
	refused(below.EditBuckets().Create(&NewBucket{Name: "photos", Erasure: &code51}))
}
