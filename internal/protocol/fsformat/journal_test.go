package fsformat

import (
	"reflect"
	"testing"

	"github.com/foci-store/foci"
)

func sampleSmallWrite() *Slot {
	block := BlockID{2, 1}
	return &Slot{NextBlock: 2, Generation: 1, Changes: []PageChange{{
		Page:    sampleFiles,
		Patches: []Row{{sampleFiles.Ino(3).IndexKey(StripeRow, 1), EncodeExtents([]Extent{{7, 4, block, 5}})}},
		Parts:   []BlockPart{{block, 5, "data"}},
	}}}
}

func TestSmallWriteSurvivesDecoding(t *testing.T) {
	want := sampleSmallWrite()
	if got, err := DecodeSlot(want.Encode()); err != nil || !reflect.DeepEqual(&got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestMalformedSmallWriteIsRefused(t *testing.T) {
	for name, damage := range map[string]func(*PageChange){
		"a patch without a key":   func(c *PageChange) { c.Patches[0].Key = "" },
		"a patch of another row":  func(c *PageChange) { c.Patches[0].Key = sampleFiles.Ino(3).RowKey(InlineRow) },
		"an empty patch":          func(c *PageChange) { c.Patches[0].Value = "" },
		"an empty part":           func(c *PageChange) { c.Parts[0].Data = "" },
		"a part beyond the block": func(c *PageChange) { c.Parts[0].Off = MaxBlockSize - 1 },
	} {
		slot := sampleSmallWrite()
		damage(&slot.Changes[0])
		if _, err := DecodeSlot(slot.Encode()); foci.KindOf(err) != foci.Corrupt {
			t.Errorf("%s: got %v, want an error of kind Corrupt", name, err)
		}
	}
}
