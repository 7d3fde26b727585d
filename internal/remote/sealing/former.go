package sealing

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// AddFormer adds the gateway keys of another cluster to the former keys, so that the secrets from that cluster's backup work
// once the nodes have its cluster key. text is the content of that cluster's record.
// The call can be repeated.
func AddFormer(ctx context.Context, s *client.Session, text []byte) error {
	var other gatewayKeys
	if json.Unmarshal(text, &other) != nil || slices.Contains(other.Former, nil) { // The JSON error might quote the record.
		return foci.Errorf(foci.Corrupt, "%v in the backup is not a record that this version of Foci can read", gatewayRecord)
	}
	for {
		var r gatewayKeys
		version, err := Load(ctx, s, gatewayRecord, &r)
		if err != nil {
			return err
		}
		added := slices.DeleteFunc(other.all(), func(k *gatewayKey) bool {
			return slices.ContainsFunc(r.all(), func(has *gatewayKey) bool { return bytes.Equal(has.Public, k.Public) })
		})
		if len(added) == 0 {
			return nil
		}
		if r.Former = append(added, r.Former...); version.IsZero() {
			r = other
		}
		if err := Save(ctx, s, gatewayRecord, &r, version); foci.KindOf(err) != foci.PreconditionFailed {
			return err
		}
	}
}
