package release

import (
	"fmt"
	"slices"
	"testing"
)

func TestSince(t *testing.T) {
	if got := Since("0.3.0"); !slices.Equal(got, Earlier[2:]) {
		t.Errorf("the releases since 0.3.0 are %v", got)
	}
	if got := Since(Version); got != nil {
		t.Errorf("the current version is among the earlier releases: %v", got)
	}
}

func TestVersionsIncrease(t *testing.T) {
	var previous []int
	for _, r := range append(slices.Clone(Earlier), Release{Version: Version}) {
		v := make([]int, 3)
		if _, err := fmt.Sscanf(r.Version, "%d.%d.%d", &v[0], &v[1], &v[2]); err != nil {
			t.Fatalf("version %q: %v", r.Version, err)
		}
		if slices.Compare(v, previous) <= 0 {
			t.Errorf("version %s follows %v", r.Version, previous)
		}
		previous = v
	}
}
