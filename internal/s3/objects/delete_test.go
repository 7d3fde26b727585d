package objects

import (
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

func TestDeletionOrder(t *testing.T) {
	s := "<Delete>"
	for _, id := range []string{"", "2", "null", "1"} {
		s += "<Object><Key>a</Key><VersionId>" + id + "</VersionId></Object>"
	}
	asked, err := s3xml.ReadDelete(strings.NewReader(s + "<Object><Key>b</Key></Object></Delete>"))
	if err != nil {
		t.Fatal(err)
	}
	if got := deletionOrder(asked.Objects); !slices.Equal(got["a"], []int{2, 3, 1, 0}) || !slices.Equal(got["b"], []int{4}) {
		t.Errorf("the order is %v", got)
	}
}
