package peer

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/sharelink"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// SignLink sends a request for a share link to one member, over a direct link.
func (p *Peer) SignLink(ctx context.Context, node foci.NodeID, q *wire.SignLink) (reply sharelink.Reply, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	defer p.Visit(node)()
	err = p.ask(ctx, node, wire.MethodSignLink, q, &reply)
	return reply, err
}
