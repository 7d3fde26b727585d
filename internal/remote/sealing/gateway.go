package sealing

import (
	"bytes"
	"context"
	"crypto/hpke"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/transport/auth"
)

// gatewayKey is a key pair that seals secrets.
type gatewayKey struct {
	Public  []byte `json:"public"`
	Private []byte `json:"private"` // Private is sealed with the first cluster key.
	// Copies holds the private key once for each cluster key. Release 0.4.0 did not write it.
	Copies []sealedCopy `json:"copies,omitempty"`
}

// sealedCopy is a private gateway key that one cluster key can open.
type sealedCopy struct {
	For     []byte `json:"for"` // For is the public sealing key of that cluster key.
	Private []byte `json:"private"`
}

// gatewayKeys is the record of the gateway keys. It is created with the first secret.
type gatewayKeys struct {
	gatewayKey // The current key seals new secrets.
	// Former lists the keys that were replaced because no node could open them, oldest first. Their
	// secrets work again if the old cluster key returns.
	Former []*gatewayKey `json:"former,omitempty"`
}

// all returns the keys, oldest first.
func (r *gatewayKeys) all() []*gatewayKey { return append(slices.Clip(r.Former), &r.gatewayKey) }

// gatewayTable returns the table that holds the record [reserved.GatewayKey].
func gatewayTable(s *client.Session) table.Table[gatewayKeys] {
	return table.New[gatewayKeys](s, reserved.Bucket, "")
}

// readGatewayKeys returns the record of the gateway keys. The version is zero if the record does not exist.
func readGatewayKeys(ctx context.Context, s *client.Session) (gatewayKeys, foci.Version, error) {
	return gatewayTable(s).Get(ctx, reserved.GatewayKey)
}

// sealGateway seals a gateway key for the given public sealing keys.
func sealGateway(pair hpke.PrivateKey, sealing [][]byte) (gatewayKey, error) {
	private, err := pair.Bytes()
	if err != nil {
		return gatewayKey{}, err
	}
	k := gatewayKey{Public: pair.PublicKey().Bytes()}
	for _, public := range sealing {
		sealed, err := auth.Seal(public, auth.GatewayPurpose, private)
		if err != nil {
			return gatewayKey{}, err
		}
		k.Copies = append(k.Copies, sealedCopy{public, sealed})
	}
	k.Private = k.Copies[0].Private
	return k, nil
}

// sealed returns all sealed forms of the private key.
func (k *gatewayKey) sealed() [][]byte {
	all := [][]byte{k.Private}
	for _, c := range k.Copies {
		all = append(all, c.Private)
	}
	return all
}

// isSealedFor reports whether k has a copy for a public sealing key.
func (k *gatewayKey) isSealedFor(public []byte) bool {
	return slices.ContainsFunc(k.Copies, func(c sealedCopy) bool { return bytes.Equal(c.For, public) })
}

// mayOpenOn reports whether a node may be able to open k. A node that can open k adds a copy of k for each of its
// cluster keys to the record.
func (k *gatewayKey) mayOpenOn(n *report.NodeReport) bool {
	return slices.ContainsFunc(n.SealingKeys, k.isSealedFor)
}

// publicKey returns the public gateway key, with which secrets are sealed. It creates a gateway key if none
// exists, or if no node can open the current key.
//
// A record from an older release does not say which cluster key opens it. Such a key counts as lost only if no
// node has added its copies by the given time.
func publicKey(ctx context.Context, s *client.Session, resealedBy time.Time) ([]byte, error) {
	r, version, err := readGatewayKeys(ctx, s)
	if err != nil {
		return nil, err
	}
	var sealing [][]byte
	for n := range peer.NodeStates(ctx, s.Client()) {
		if n.Node == nil || len(n.Node.SealingKeys) == 0 {
			continue
		}
		sealing = n.Node.SealingKeys
		if version.IsZero() {
			break
		}
		if r.mayOpenOn(n.Node) {
			return r.Public, nil
		}
	}
	if sealing == nil {
		return nil, foci.Errorf(foci.Unreachable, "cannot encrypt the secret: no node has reported the key that encrypts secrets")
	}
	if !version.IsZero() && len(r.Copies) == 0 && time.Now().Before(resealedBy) {
		select {
		case <-ctx.Done():
			return nil, &foci.Error{Kind: foci.NotReady, Msg: "the nodes have not yet checked the key that encrypts secrets", Err: context.Cause(ctx), Fix: "try again"}
		case <-time.After(keyCheckInterval):
			return publicKey(ctx, s, resealedBy)
		}
	}
	if lost := r.gatewayKey; !version.IsZero() {
		r.Former = append(r.Former, &lost)
	}
	pair, err := auth.SealingKEM().GenerateKey()
	if err == nil {
		r.gatewayKey, err = sealGateway(pair, sealing)
	}
	if err == nil {
		_, err = gatewayTable(s).Put(ctx, reserved.GatewayKey, r, version)
	}
	if foci.KindOf(err) == foci.PreconditionFailed { // Another process has changed the record first.
		return publicKey(ctx, s, resealedBy)
	}
	return r.Public, err
}
