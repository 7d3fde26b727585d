package node

import (
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// probe reports which of the requested objects and prefixes have records on a backend. The backend must meet the same
// conditions as for a listing.
func (rs *replicaService) probe(in *mesh.Incoming, m *wire.Probe) {
	rs.serveScan(in, &m.Target, m.Bucket, m.Partial, func(b *store.Backend) ([]byte, error) {
		found, err := findRecords(b, m)
		return (&wire.Verdicts{Epoch: m.Epoch, Yes: found}).Append(nil), err
	})
}

func findRecords(b *store.Backend, m *wire.Probe) (found []bool, _ error) {
	for _, id := range m.IDs {
		state, err := b.ReplicaState(id)
		if err != nil {
			return nil, err
		}
		found = append(found, !state.Newest.IsZero())
	}
	for _, prefix := range m.Prefixes {
		page, err := b.List(&wire.List{Bucket: m.Bucket, Prefix: prefix, Limit: 1})
		if err != nil {
			return nil, err
		}
		found = append(found, len(page.Keys) > 0)
	}
	return found, nil
}
