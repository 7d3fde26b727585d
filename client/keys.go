package client

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/keyring"
)

// checkDefault validates the default encryption of a bucket.
func (e Encryption) checkDefault() error {
	switch {
	case e.Customer:
		return foci.Errorf(foci.Invalid, "a customer's key cannot be the default encryption, because Foci does not store that key")
	case e.Key != "":
		return keyring.CheckName(e.Key)
	}
	return nil
}

// EncryptionKeys returns the sorted names of the master keys: the keys that are in use, and the other keys of
// one node. The first write with an unused key fails unless every node has that key.
func (c *Client) EncryptionKeys(ctx context.Context) ([]string, error) {
	var s status.Node
	if err := c.peer.AnyNode(func(n foci.NodeID) error { return c.peer.Ask(ctx, n, status.AskNode, &s) }); err != nil {
		return nil, err
	}
	return keyring.Names(slices.Concat(c.layout.Load().MasterKeys(), s.MasterKeys)), nil
}
