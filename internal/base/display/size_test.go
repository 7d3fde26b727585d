package display

import "testing"

func TestByteSize(t *testing.T) {
	for in, want := range map[string]Size{
		"0": 0, "512": 512, "512B": 512, "4KiB": 4096, "1.5MiB": 3 << 19, "1GiB": 1 << 30, "2TiB": 2 << 40,
	} {
		var got Size
		if err := got.Set(in); err != nil || got != want {
			t.Errorf("%s: %d %v", in, got, err)
		}
		var back Size
		if err := back.Set(got.String()); err != nil || back != got {
			t.Errorf("%s printed as %s reads as %d: %v", in, got, back, err)
		}
	}
	for in, want := range map[string]Size{"1kB": 1000, "256MB": 256_000_000, "8.2 mb": 8_200_000, "2TB": 2e12, "1gib": 1 << 30} {
		var got Size
		if err := got.Set(in); err != nil || got != want {
			t.Errorf("%s is %d (%v), want %d", in, got, err, want)
		}
	}
	for _, in := range []string{"", "x", "-1", "1K", "KiB", "9e30", "NaN", "Inf", "9000000TiB"} {
		var got Size
		if err := got.Set(in); err == nil {
			t.Errorf("%q reads as %d", in, got)
		}
	}
}

// TestSizesAreShort: a disk of a terabyte has room in the table of foci node ls.
func TestSizesAreShort(t *testing.T) {
	for b := Size(1); b < 9999<<40; b += b/7 + 1 {
		if s := b.String(); len(s) > 7 {
			t.Errorf("%d bytes are %s", int64(b), s)
		}
	}
}
