package account

import (
	"bytes"
	"context"
	"crypto/hpke"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3/upload"
	"github.com/foci-store/foci/internal/transport/auth"
)

// gatewayKey is a key pair that seals users' secrets.
type gatewayKey struct {
	Public  []byte `json:"public"`
	Private []byte `json:"private"` // Private is sealed with the first cluster key.
	// Copies holds the private key once for each cluster key. Release 0.4.0 neither writes nor reads it.
	Copies []sealedCopy `json:"copies,omitempty"`
}

// sealedCopy is a private gateway key that one cluster key can open.
type sealedCopy struct {
	For     []byte `json:"for"` // For is the public sealing key of that cluster key.
	Private []byte `json:"private"`
}

// gatewayKeys is the record of the gateway keys. It is created with the first user.
type gatewayKeys struct {
	gatewayKey // The current key seals new secrets.
	// Former lists the keys that were replaced because no node could open them, oldest first. Their
	// secrets work again if the old cluster key returns.
	Former []*gatewayKey `json:"former,omitempty"`
}

// all returns the keys, oldest first.
func (r *gatewayKeys) all() []*gatewayKey { return append(slices.Clip(r.Former), &r.gatewayKey) }

var gatewayRecord = foci.Name{Bucket: upload.Reserved, Key: reserved.GatewayKey}

// Data that is sealed for one purpose cannot be opened for another, so a secret that is copied into
// another user's record is useless.
const gatewayPurpose = "foci s3 gateway key"

func purpose(name string) string { return "foci s3 secret " + name }

// sealGateway seals a gateway key for the given public sealing keys.
func sealGateway(pair hpke.PrivateKey, sealing [][]byte) (gatewayKey, error) {
	private, err := pair.Bytes()
	if err != nil {
		return gatewayKey{}, err
	}
	k := gatewayKey{Public: pair.PublicKey().Bytes()}
	for _, public := range sealing {
		sealed, err := auth.Seal(public, gatewayPurpose, private)
		if err != nil {
			return gatewayKey{}, err
		}
		k.Copies = append(k.Copies, sealedCopy{public, sealed})
	}
	k.Private = k.Copies[0].Private
	return k, nil
}

// open returns the private gateway key, or nil if none of the sealing keys opens it.
func (k *gatewayKey) open(sealing []hpke.PrivateKey) hpke.PrivateKey {
	for _, c := range append([]sealedCopy{{Private: k.Private}}, k.Copies...) {
		if text, ok := unseal(sealing, gatewayPurpose, c.Private); ok {
			if pair, err := auth.SealingKEM().NewPrivateKey(text); err == nil {
				return pair
			}
		}
	}
	return nil
}

// unseal tries each of the keys.
func unseal(keys []hpke.PrivateKey, purpose string, sealed []byte) (text []byte, ok bool) {
	for _, key := range keys {
		if text, err := auth.Unseal(key, purpose, sealed); err == nil {
			return text, true
		}
	}
	return nil, false
}

// isSealedFor reports whether k has a copy for a public sealing key.
func (k *gatewayKey) isSealedFor(public []byte) bool {
	return slices.ContainsFunc(k.Copies, func(c sealedCopy) bool { return bytes.Equal(c.For, public) })
}

// mayOpenOn reports whether a node may be able to open k. A node that can open k adds its copies to the record.
// Nodes of older releases neither add copies nor report their keys.
func (k *gatewayKey) mayOpenOn(n *client.NodeReport) bool {
	return len(n.SealingKeys) == 0 || slices.ContainsFunc(n.SealingKeys, k.isSealedFor)
}

// gateway returns the public gateway key, with which secrets are sealed. It creates a gateway key if none
// exists, or if no node can open the current key.
//
// A record from an older release does not say which cluster key opens it. Such a key counts as lost only if no
// node has added its copies by the given time.
func (u Users) gateway(ctx context.Context, resealedBy time.Time) ([]byte, error) {
	var r gatewayKeys
	version, err := u.load(ctx, gatewayRecord, &r)
	if err != nil {
		return nil, err
	}
	var sealing [][]byte
	for n := range u.Client().NodeStates(ctx) {
		if n.Node == nil || len(n.Node.SealingKey) == 0 {
			continue
		}
		if sealing = n.Node.SealingKeys; len(sealing) == 0 {
			sealing = [][]byte{n.Node.SealingKey}
		}
		if version.IsZero() {
			break
		}
		if r.mayOpenOn(n.Node) {
			return r.Public, nil
		}
	}
	if sealing == nil {
		return nil, foci.Errorf(foci.Unreachable, "cannot encrypt the secret: no node has reported the key that encrypts the secrets of S3 users")
	}
	if !version.IsZero() && len(r.Copies) == 0 && time.Now().Before(resealedBy) {
		select {
		case <-ctx.Done():
			return nil, &foci.Error{Kind: foci.NotReady, Msg: "the nodes have not yet checked the key that encrypts the secrets of S3 users", Err: context.Cause(ctx), Fix: "try again"}
		case <-time.After(keyCheckInterval):
			return u.gateway(ctx, resealedBy)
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
		err = u.save(ctx, gatewayRecord, &r, version)
	}
	if foci.KindOf(err) == foci.PreconditionFailed { // Another process has changed the record first.
		return u.gateway(ctx, resealedBy)
	}
	return r.Public, err
}

// LockedOut returns the users whose newest secret needs a cluster key that no responding node is known to have.
func (u Users) LockedOut(ctx context.Context, nodes []client.NodeStatus) (names []string, err error) {
	var r gatewayKeys
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n client.NodeStatus) bool { return n.Node == nil })
	if version, err := u.load(ctx, gatewayRecord, &r); err != nil || version.IsZero() || len(nodes) == 0 {
		return nil, err
	}
	lost := map[string]bool{} // lost is indexed by Secret.Gateway.
	for i, k := range r.all() {
		if !slices.ContainsFunc(nodes, func(n client.NodeStatus) bool { return k.mayOpenOn(n.Node) }) {
			lost[string(k.Public)], lost[""] = true, lost[""] || i == 0
		}
	}
	if len(lost) == 0 {
		return nil, nil
	}
	for user, err := range u.All(ctx) {
		if err != nil {
			return nil, err
		}
		if lost[string(user.Secrets[0].Gateway)] {
			names = append(names, user.Name)
		}
	}
	return names, nil
}
