package client_test

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestShareNamesTheNodesBehindARelay(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterIn(t, [][]foci.Table{{0, 1}, {0}, {0}}, 3, nil)
		s := c.dialWith(client.Config{Remotes: c.remotesIn(1)}).Session(client.SessionOptions{})
		_, err := s.Share(t.Context(), foci.Name{Bucket: "docs", Key: "a"}, client.ShareOptions{})
		if foci.KindOf(err) != foci.Unreachable {
			t.Fatalf("got %v, want Unreachable", err)
		}
		for _, want := range []string{c.Layout.Nodes[1].Name + ", " + c.Layout.Nodes[2].Name, "a relay cannot"} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("the error lacks %q: %v", want, err)
			}
		}
	})
}
