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

// How many bytes of routes transport clients may ask for: at once, and in a second.
// The first answer in the largest cluster is less than 1 MiB, and a client that
// watches asks only for what it lacks.
const (
	routeBurst = 32 << 20
	routeRate  = 4 << 20
	leastCost  = 1 << 10 // of a question
)

// quota bounds what the questions of transport clients about routes cost.
type quota struct {
	clock func() time.Duration

	mu lockorder.Mutex[lockorder.Leaf]
	by share.Budget // guarded by mu
}

func (q *quota) init(clock func() time.Duration) {
	q.clock, q.by = clock, share.Budget{Rate: routeRate, Burst: routeBurst}
}

// source is whose questions are counted. An unauthenticated client is named by its host.
func source(in *mesh.Incoming) share.Who {
	w := share.Who{Principal: in.From.Principal, Member: in.From.Role != foci.RoleTransport}
	if w.Principal == "" {
		host, _, _ := net.SplitHostPort(in.From.Addr) // addresses without a port share one budget
		w.Principal = rights.Principal(host)
	}
	return w
}

// admit reports whether a question about routes may be answered; else it has been
// refused.
func (q *quota) admit(in *mesh.Incoming) bool {
	w := source(in)
	q.mu.Lock()
	ok := !q.by.Overdrawn(w, q.clock())
	q.mu.Unlock()
	if !ok {
		in.Fail(&foci.Error{Kind: foci.Busy, Msg: "too many questions about routes from " + string(w.Principal), RetryAfter: time.Second})
	}
	return ok
}

// reply answers a question about routes and charges for it.
func (q *quota) reply(in *mesh.Incoming, a codec.Message) {
	b := a.Append(nil)
	q.mu.Lock()
	q.by.Spend(source(in), max(len(b), leastCost), q.clock())
	q.mu.Unlock()
	in.Reply(b, nil)
}
