package peer

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// AskOwners calls the ask function concurrently for each owner of a token range. It returns the responses as soon as
// they form a quorum in every range. It cancels the other calls without waiting for them.
//
// Each owner gets a call with [ring.Complete], whose request must wait until the owner has merged all of its ranges. If
// the partial argument is true, a merging owner gets a second call with [ring.Partial]. The first call is still needed,
// because the quorum may depend on the merging ranges.
//
// AskOwners fails with the first StaleLayout error, and otherwise with Denied or NoQuorum after all calls have ended.
func AskOwners[T any](ctx context.Context, q *ring.Quorum, partial bool, ask func(context.Context, ring.Member, ring.Coverage) (T, error)) ([]T, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type response struct {
		owner    ring.Member
		value    T
		coverage ring.Coverage
		err      error
	}
	owners := q.Owners()
	responses, calls := make(chan response, 2*len(owners)), 0
	start := func(o ring.Member, c ring.Coverage) {
		calls++
		go func() {
			value, err := ask(ctx, o, c)
			responses <- response{o, value, c, err}
		}()
	}
	for _, o := range owners {
		start(o, ring.Complete)
		if partial && len(q.Merging[o.Backend]) > 0 {
			start(o, ring.Partial)
		}
	}
	var values []T
	var denied error
	var failed foci.Replicas // failed has the first error of each group.
	coverage := make(map[foci.BackendID]ring.Coverage, len(owners))
	for range calls {
		switch r := <-responses; {
		case r.err == nil:
			values = append(values, r.value)
			coverage[r.owner.Backend] = max(coverage[r.owner.Backend], r.coverage)
			if q.Reached(func(b foci.BackendID) ring.Coverage { return coverage[b] }) {
				return values, nil
			}
		case StaleEpoch(r.err) != 0:
			return nil, r.err
		case foci.KindOf(r.err) == foci.Denied:
			denied = r.err
		case !slices.ContainsFunc(failed, func(f foci.Replica) bool { return f.Group == r.owner.Group }):
			failed = append(failed, foci.Replica{Group: r.owner.Group, Err: r.err})
		}
	}
	if denied != nil {
		return nil, denied
	}
	return nil, &foci.Error{
		Kind: foci.NoQuorum, Msg: "too few owners of a token range responded",
		Fix: "run foci node ls to see which nodes are down", Err: failed,
	}
}
