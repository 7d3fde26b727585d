package node_test

import (
	"errors"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/rights"
)

func TestReadsPerPrincipalOnANode(t *testing.T) {
	t.Parallel()
	g := guard(t)
	fetch := g.fetch("photos", "key")
	_, endOther := g.node.BeginReads(share.Who{Principal: rights.Client("other")})
	defer endOther()
	_, end := g.node.BeginReads(share.Who{Principal: rights.Client("web")})
	if _, err := call(t, g.link, fetch); !errors.Is(err, foci.Busy) {
		t.Errorf("a read beyond the client's share: got %v, want %v", err, foci.Busy)
	}
	end()
	g.allowed(t, fetch)
}
