package doctor

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// guestWait limits the delay that a gateway causes after it has left the cluster.
const guestWait = 2 * time.Second

// checkStoredExpiries asks one node when the secrets of destinations and providers expire. Only a node can decrypt them.
func (r *reader) checkStoredExpiries(ctx context.Context) (_ []Finding, err error) {
	for n := range topology.Responding(r.nodes) {
		var all []report.Expiry
		err = peer.Of(r.client).Ask(ctx, n.ID, wire.AskExpiries, &all)
		if err == nil || foci.KindOf(err) == foci.Denied || ctx.Err() != nil {
			return Expiring("", all, time.Now()), err
		}
	}
	return nil, err
}

// checkClients examines the caller's credential, and the members outside the layout, such as gateways. Such members may
// leave at any time, so a member that does not respond is not a failure.
func (r *reader) checkClients(ctx context.Context) (found []Finding, _ error) {
	ctx, cancel := context.WithTimeout(ctx, guestWait)
	defer cancel()
	guests, _ := peer.Guests(ctx, r.client)
	for i := range guests {
		if g := &guests[i]; g.Node != nil {
			found = append(found, RunningOut(g, time.Now())...)
			found = append(found, Proxies(g)...)
		}
	}
	own := report.Expiry(peer.Of(r.client).CredentialExpiry())
	return append(found, Expiring("", []report.Expiry{own}, time.Now())...), nil
}

// firstForecast returns the forecast of the disk that will be full first, or nil if there is no forecast yet.
func (o *Observation) firstForecast() *Forecast {
	if all := Forecasts(o.disks()); len(all) > 0 {
		return &all[0]
	}
	return nil
}

func growthText(f *Forecast) string {
	switch {
	case f == nil:
		return "no estimate yet"
	case f.PerDay == 0:
		return "no steady growth"
	}
	return "the first disk will be full " + f.When() + " (on " + f.Node + ")"
}
