//go:build poison

package buffer

import "testing"

// TestPoison: a wrong use of free buffers panics, or gives wrong bytes.
func TestPoison(t *testing.T) {
	panics := func(f func()) (did bool) {
		defer func() { did = recover() != nil }()
		f()
		return false
	}
	for _, n := range []int{100, 100 << 10, 16 << 20} {
		Drop()
		v := New(n)
		b := v.B
		v.Free()
		if b[0] != poison || b[n-1] != poison {
			t.Errorf("%d bytes: readable after they were freed", n)
		}
		if !panics(v.Free) {
			t.Errorf("%d bytes: freed twice", n)
		}
	}
	Drop()
	v := New(100 << 10)
	v.Free()
	v.B[7] = 1
	if !panics(func() { New(100 << 10) }) {
		t.Error("written after it was freed")
	}
}
