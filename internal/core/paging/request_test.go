package paging

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
)

func TestHoldersThatLeftAreNotAsked(t *testing.T) {
	q := Request{holders: []foci.Group{1, 2}}
	for _, tt := range []struct{ current, want []foci.Group }{
		{[]foci.Group{3, 2, 1}, []foci.Group{1, 2}},
		{[]foci.Group{3, 2, 4}, []foci.Group{2, 3, 4}},
		{[]foci.Group{4}, []foci.Group{4}},
	} {
		if got := q.Groups(tt.current); !slices.Equal(got, tt.want) {
			t.Errorf("a bucket on groups %v is read from %v, want %v", tt.current, got, tt.want)
		}
	}
}
