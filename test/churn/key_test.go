package churn

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

func TestModel(t *testing.T) {
	k := newKey(foci.Name{Bucket: "bucket", Key: "key"})
	a, b, c := part{1, 100}, part{2, 0}, part{3, 70_000}
	if k.alive() != 0 || k.possible[0].present {
		t.Fatalf("before anything is written: %+v, %d bytes", k.possible, k.alive())
	}
	for _, step := range []struct {
		op    record.Op
		part  part
		want  []byte
		alive int64
	}{
		{record.OpAppend, a, a.bytes(), k.space(100)},
		{record.OpRemove, part{}, nil, k.space(0)},
		{record.OpPut, c, c.bytes(), k.space(70_000)},
		{record.OpAppend, b, c.bytes(), k.space(70_000) + k.space(0)},
		{record.OpAppend, a, append(c.bytes(), a.bytes()...), k.space(70_000) + k.space(0) + k.space(100)},
		{record.OpPut, b, nil, k.space(0)},
	} {
		k.possible[0] = k.possible[0].after(step.op, step.part)
		if k.possible[0].present == (step.op == record.OpRemove) || k.alive() != step.alive {
			t.Fatalf("%+v: %+v, %d bytes alive", step, k.possible, k.alive())
		}
		if !k.possible[0].is(step.want) || k.possible[0].is(append(step.want, 0)) {
			t.Fatalf("%+v: content is not told from others", step)
		}
		for _, at := range []int{0, len(step.want) - 1} {
			if wrong := slices.Clone(step.want); len(wrong) > 0 {
				if wrong[at] ^= 1; k.possible[0].is(wrong) {
					t.Fatalf("%+v: a wrong byte at %d is not noticed", step, at)
				}
			}
		}
	}
}
