package membership

import (
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/dns"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// maxHints is the maximum number of hints that are dialed concurrently.
const maxHints = 8

// Hint handles an unsigned route from a beacon. If proofs are required, Hint
// does not store the route. It dials the addresses instead, and the node that
// responds authenticates and sends its signed route.
func (m *Members) Hint(r wire.Route) {
	if m.prover == nil {
		m.Learn(r.Node, []wire.Route{r})
		return
	}
	m.dialer.hint(r)
}

// hint dials the addresses of an unsigned route, unless a link to the route's node is already up.
func (d *dialer) hint(r wire.Route) {
	if r.Node == d.cfg.Node || d.At(r.Node) != "" || d.ctx.Err() != nil {
		return
	}
	select {
	case d.hints <- struct{}{}:
		d.tasks.Go(func() {
			defer func() { <-d.hints }()
			d.dialHint(&r)
		})
	default: // too many dials are running; the next beacon repeats the hint soon
	}
}

// dialHint dials those addresses of a route that are in our route tables, until a node responds.
func (d *dialer) dialHint(r *wire.Route) {
	var places []route.Address
	for _, text := range r.Addrs {
		a, err := route.ParseAddress(text)
		if err != nil || !d.view.uses(a.Table) {
			continue
		}
		found, err := dns.Resolve(d.ctx, a.Remote())
		if err == nil {
			places = append(places, found...)
		}
	}
	if len(places) == 0 {
		return
	}
	if err := d.dialAny(places, func(*mesh.Link, route.Address) {}); err != nil && d.ctx.Err() == nil {
		d.log.Debug("cannot reach a node that announced itself by multicast", "peer", r.Node, "err", err)
	}
}
