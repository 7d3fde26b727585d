package feed

import (
	"bytes"
	"math"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

func FuzzCursor(f *testing.F) {
	backend := BackendCursor{Backend: foci.BackendID{1}, Log: wire.LogCursor{Birth: foci.Birth{2}, Next: 9, Base: 7}, Spent: true}
	valid := Cursor{Through: 5, Visible: 2, Holders: 1, Groups: []GroupCursor{{Group: 3, Epoch: 4, Watermarks: 6, Suspect: true, Backends: []BackendCursor{backend}}}}
	if err := codec.Unmarshal(valid.Append(nil), new(Cursor)); err != nil {
		f.Fatal(err)
	}
	f.Add(valid.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		var c, again Cursor
		if codec.Unmarshal(b, &c) != nil {
			return
		}
		if err := codec.Unmarshal(c.Append(nil), &again); err != nil || !bytes.Equal(c.Append(nil), again.Append(nil)) || !Resume(Filter{}, &c).Started() {
			t.Errorf("%+v became %+v (%v)", c, again, err)
		}
	})
}

func TestWatermarkSumIgnoresHowTheRingIsDivided(t *testing.T) {
	v, later := foci.Version{Time: 5, Nonce: 1}, foci.Version{Time: 6, Nonce: 1}
	sum := func(ofOnePrefix foci.Version) uint64 {
		return WatermarkSum(wire.TokenRange{Last: 99}, v) + WatermarkSum(wire.TokenRange{First: 100, Last: 100}, ofOnePrefix) +
			WatermarkSum(wire.TokenRange{First: 101, Last: math.MaxUint64}, v)
	}
	whole := WatermarkSum(wire.TokenRange{Last: math.MaxUint64}, v)
	if whole == 0 || sum(v) != whole || sum(later) == whole {
		t.Errorf("the ring has the sum %x, its parts have %x, and after a raise %x", whole, sum(v), sum(later))
	}
}
