package membership

import (
	"math/rand/v2"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
)

const (
	exchangeEvery = 10 * time.Second // interval between route exchanges with a random peer
	upkeepEvery   = 5 * time.Second
)

// MaxRemembered is the maximum number of addresses saved across restarts. It is
// enough to find a node and small enough to dial them all.
const MaxRemembered = 64

// upkeep periodically exchanges routes with a random peer, expires absent
// nodes, saves the known nodes and renews the signature of our route.
func (m *Members) upkeep() {
	tick := time.NewTicker(upkeepEvery)
	defer tick.Stop()
	next := time.After(exchangeEvery/2 + rand.N(exchangeEvery))
	for {
		select {
		case <-m.ctx.Done():
			m.remember()
			return
		case <-tick.C:
			m.dropAbsentNodes(m.cfg.Host.Clock())
			m.remember()
			m.proofs.renew()
		case <-next:
			next = time.After(exchangeEvery/2 + rand.N(exchangeEvery))
			for _, id := range m.peersUp(1) {
				m.exchanger.add(id)
			}
		}
	}
}

// dropAbsentNodes removes nodes that disappeared without calling Leave. These are
// nodes outside the layout that have been unreachable for a long time.
func (m *Members) dropAbsentNodes(now time.Duration) {
	l := m.Layout()
	for _, k := range m.mesh.Peers() {
		id := k.Node()
		if m.view.expireIfAbsent(id, !k.Up() && !layoutPlacement(l, id).Is, now) {
			m.log.Info("dropped a node that is not in the layout and has been unreachable for a long time", "peer", id)
			m.dialer.removeLink(id)
		}
	}
}

// expireIfAbsent records whether a node is absent, and expires its route after a long
// absence. It reports whether the route expired.
func (v *view) expireIfAbsent(id foci.NodeID, absent bool, now time.Duration) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	expired := v.absent.Observe(id, absent, now)
	if expired {
		v.routes.GiveUp(id)
	}
	return expired
}

// remember passes the known peers to Config.Remember if they have changed.
func (m *Members) remember() {
	if m.cfg.Remember == nil {
		return
	}
	all := m.view.unsavedRemotes()
	rand.Shuffle(len(all), func(a, b int) { all[a], all[b] = all[b], all[a] })
	if all = all[:min(len(all), MaxRemembered)]; len(all) > 0 {
		m.cfg.Remember(all)
	}
}

// unsavedRemotes returns the addresses of all nodes, or nil if they have not
// changed since the last call.
func (v *view) unsavedRemotes() []route.Remote {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.unsaved {
		return nil
	}
	v.unsaved = false
	return v.routes.Remotes(v.tables)
}
