package peer

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// askAny sends a request to the nodes in turn, until one responds.
func (p *Peer) askAny(ctx context.Context, method wire.Method, q codec.Message, response any) error {
	err := p.AnyNode(func(n foci.NodeID) error {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		return p.ask(ctx, n, method, q, response)
	})
	return p.Layout().NameNodesIn(err)
}

// OpenSecret asks any node to decrypt the secret of a destination. It needs administrator rights.
func (p *Peer) OpenSecret(ctx context.Context, q *wire.OpenSecret) (secret []byte, err error) {
	err = p.askAny(ctx, wire.MethodOpenSecret, q, &secret)
	return secret, err
}
