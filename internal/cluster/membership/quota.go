package membership

import (
	"net"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/lockorder"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// routeBurst and routeRate limit the route data that a transport client may
// request, in bytes and bytes per second. The first response in the largest
// cluster is under 1 MiB, and a watching client requests only what it lacks.
const (
	routeBurst     = 32 << 20
	routeRate      = 4 << 20
	minRequestCost = 1 << 10 // minimum charge per request
)

// quota rate-limits the route requests of transport clients.
type quota struct {
	clock func() time.Duration

	mu      lockorder.Mutex[lockorder.Leaf]
	budgets share.Budget // the remaining quota of each requester; guarded by mu
}

func (q *quota) init(clock func() time.Duration) {
	q.clock, q.budgets = clock, share.Budget{Rate: routeRate, Burst: routeBurst}
}

// source returns the identity that a request is charged to. An unauthenticated
// client is identified by its host.
func source(in *mesh.Incoming) share.Who {
	w := share.Who{Principal: in.From.Principal, Member: in.From.Role != foci.RoleTransport}
	if w.Principal == "" {
		host, _, _ := net.SplitHostPort(in.From.Addr) // addresses without a port share one budget
		w.Principal = rights.Principal(host)
	}
	return w
}

// admit reports whether a route request is within the requester's quota. If it is not, admit fails the request.
func (q *quota) admit(in *mesh.Incoming) bool {
	w := source(in)
	q.mu.Lock()
	ok := !q.budgets.Overdrawn(w, q.clock())
	q.mu.Unlock()
	if !ok {
		in.Fail(&foci.Error{Kind: foci.Busy, Msg: "too many route requests from " + string(w.Principal), RetryAfter: time.Second})
	}
	return ok
}

// reply responds to a route request and charges the response to the quota.
func (q *quota) reply(in *mesh.Incoming, a codec.Message) {
	b := a.Append(nil)
	q.mu.Lock()
	q.budgets.Spend(source(in), max(len(b), minRequestCost), q.clock())
	q.mu.Unlock()
	in.Reply(b, nil)
}
