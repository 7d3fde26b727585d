package client

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// probeReserved reports which of the given keys and prefixes may have records in the reserved bucket. If a key or
// prefix is not in the result, a quorum of replicas has no record for it at all. A read or a listing would then find
// nothing and repair nothing. A tombstone counts as a record, because a read must propagate it to other replicas before
// the caller may rely on the removal.
//
// The probe costs one request for each backend, like a single listing.
func (s *Session) probeReserved(ctx context.Context, keys, prefixes []string) (map[string]bool, error) {
	ids := make([]foci.ID, len(keys))
	for i, key := range keys {
		ids[i] = foci.ObjectID(foci.Name{Bucket: reserved.Bucket, Key: key})
	}
	deadline := s.deadline(ctx)
	responses, err := withNewestLayout(ctx, s, s.client.layout.Load(), deadline, func(l *layout.Snapshot) ([][]string, error) {
		groups := l.GroupsOf(reserved.Bucket)
		rule := l.Quorum(groups, s.opts.Read.Need(len(groups)))
		return peer.AskOwners(ctx, rule, true, func(ctx context.Context, o ring.Member, c ring.Coverage) ([]string, error) {
			target := wire.Target{Epoch: l.Epoch, Group: o.Group, Backend: o.Backend}
			q := &wire.Probe{Target: target, Bucket: reserved.Bucket, Prefixes: prefixes, Partial: c == ring.Partial}
			var asked []string
			for i, id := range ids {
				if rule.Counts(o, c, id.Prefix()) {
					q.IDs, asked = append(q.IDs, id), append(asked, keys[i])
				}
			}
			m, err := s.call(ctx, q, deadline)
			if err != nil {
				return nil, err
			}
			return confirmedNames(append(asked, prefixes...), m.(*wire.Verdicts))
		})
	})
	found := map[string]bool{}
	for _, name := range slices.Concat(responses...) {
		found[name] = true
	}
	return found, err
}

// confirmedNames returns the names for which the response is yes.
func confirmedNames(asked []string, response *wire.Verdicts) (names []string, _ error) {
	if len(response.Yes) != len(asked) {
		return nil, foci.Errorf(foci.Protocol, "a probe of %d names returned %d results", len(asked), len(response.Yes))
	}
	for i, name := range asked {
		if response.Yes[i] {
			names = append(names, name)
		}
	}
	return names, nil
}
