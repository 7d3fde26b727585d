package sealing

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/transport/auth"
)

// AddFormer adds the gateway keys of another cluster to the former keys, so that the secrets from that cluster's backup
// work once the nodes have its cluster key. The text argument is the content of that cluster's record. The call can be
// repeated.
func AddFormer(ctx context.Context, s *client.Session, text []byte) error {
	var other gatewayKeys
	if json.Unmarshal(text, &other) != nil || slices.Contains(other.Former, nil) { // The JSON error might quote the record.
		name := foci.Name{Bucket: reserved.Bucket, Key: reserved.GatewayKey}
		return foci.Errorf(foci.Corrupt, "%v in the backup is not a record that this version of Foci can read", name)
	}
	return gatewayTable(s).Update(ctx, reserved.GatewayKey, func(r *gatewayKeys, version foci.Version) (table.Action, error) {
		added := slices.DeleteFunc(other.all(), func(k *gatewayKey) bool {
			return slices.ContainsFunc(r.all(), func(has *gatewayKey) bool { return bytes.Equal(has.Public, k.Public) })
		})
		switch {
		case len(added) == 0:
			return table.Keep, nil
		case version.IsZero():
			*r = other
		default:
			r.Former = append(added, r.Former...)
		}
		return table.Put, nil
	})
}

// Recover makes the secrets of another cluster usable, without giving that cluster's keys to any node. It decrypts as
// many gateway keys as it can with the old cluster keys, and encrypts each of them again with the nodes' keys. It
// reports whether it has found such a gateway key, and can be repeated.
//
// Later secrets are sealed with a gateway key that the old keys have never opened, because those keys may have been stolen.
func Recover(ctx context.Context, s *client.Session, old []auth.Key) (isFound bool, err error) {
	opening, err := auth.FixedKeys(old...).SealingKeys(time.Now())
	if err != nil {
		return false, err
	}
	var sealing [][]byte
	for n := range peer.NodeStates(ctx, s.Client()) {
		if n.Node != nil && len(n.Node.SealingKeys) > 0 {
			sealing = n.Node.SealingKeys
			break
		}
	}
	if sealing == nil {
		return false, foci.Errorf(foci.Unreachable, "cannot encrypt the secrets again: no node has reported the key that encrypts secrets")
	}
	err = gatewayTable(s).Update(ctx, reserved.GatewayKey, func(r *gatewayKeys, _ foci.Version) (table.Action, error) {
		action, isCurrentOld := table.Keep, false
		for _, k := range r.all() {
			pair := auth.OpenGatewayKey(opening, k.sealed())
			isFound = isFound || pair != nil
			if pair == nil || k.isSealedFor(sealing[0]) {
				continue
			}
			resealed, err := sealGateway(pair, sealing)
			if err != nil {
				return table.Keep, err
			}
			*k, action, isCurrentOld = resealed, table.Put, k == &r.gatewayKey
		}
		if !isCurrentOld {
			return action, nil
		}
		pair, err := auth.SealingKEM().GenerateKey()
		if err != nil {
			return table.Keep, err
		}
		r.Former = append(r.Former, new(r.gatewayKey))
		r.gatewayKey, err = sealGateway(pair, sealing)
		return table.Put, err
	})
	return isFound, err
}
