package rangetransfer

import (
	"testing"

	"github.com/foci-store/foci"
)

func TestGhosts(t *testing.T) {
	v := func(at int64) foci.Version { return foci.Version{Time: at} }
	for what, c := range map[string]struct {
		content int64
		others  []foci.Version
		want    bool
	}{
		"nobody has anything":            {5, []foci.Version{{}, {}}, true},
		"others have something new":      {5, []foci.Version{v(11), {}}, true},
		"one has something as old":       {5, []foci.Version{{}, v(6)}, false},
		"one has it":                     {5, []foci.Version{v(5), {}}, false},
		"it is above the watermark":      {11, []foci.Version{{}, {}}, false},
		"it has the watermark's version": {10, []foci.Version{{}, {}}, true},
	} {
		if got := IsGhost(v(c.content), c.others, v(10)); got != c.want {
			t.Errorf("%s: %t, want %t", what, got, c.want)
		}
	}
}
