package sealing

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/table"
)

// AddFormer adds the gateway keys of another cluster to the former keys, so that the secrets from that cluster's backup work
// once the nodes have its cluster key. text is the content of that cluster's record.
// The call can be repeated.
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
