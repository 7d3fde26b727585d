package peer

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// OpenSecret asks any node to decrypt the secret of a destination. It needs administrator rights.
func (p *Peer) OpenSecret(ctx context.Context, q *wire.OpenSecret) (secret []byte, err error) {
	err = p.AnyNode(func(n foci.NodeID) error {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		return p.ask(ctx, n, wire.MethodOpenSecret, q, &secret)
	})
	return secret, p.Layout().NameNodesIn(err)
}
