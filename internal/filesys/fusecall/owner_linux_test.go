package fusecall

import "testing"

func FuzzMapsUser(f *testing.F) {
	for _, user := range []uint32{0, 1000, 1001, 99_999, 100_000, 165_535, 165_536} {
		f.Add("0 1", user)
	}
	f.Fuzz(func(t *testing.T, more string, user uint32) {
		want := user == 1000 || user >= 100_000 && user < 165_536 || mapsUser(more, user)
		if got := mapsUser("  0   1000     1\n  1 100000 65536\n"+more, user); got != want {
			t.Errorf("user %d is mapped: %v, want %v", user, got, want)
		}
	})
}
