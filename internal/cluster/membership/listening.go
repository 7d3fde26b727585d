package membership

import (
	"github.com/foci-store/foci/internal/core/route"
)

// Listening announces which of Config.Addresses currently accept connections;
// the open argument has one element per address. If no address is open, Listening announces
// nothing, because a route without addresses means that the node has left.
func (m *Members) Listening(open []bool) {
	if len(open) != len(m.cfg.Addresses) {
		return
	}
	var addrs []route.Address
	for i, a := range m.cfg.Addresses {
		if open[i] {
			addrs = append(addrs, a)
		}
	}
	if len(addrs) == 0 {
		return
	}
	if err := m.view.move(addrs, m.cfg.Host.Wall()); err != nil {
		m.log.Warn("cannot announce the changed addresses to other nodes", "err", err)
		return
	}
	m.gossip.wake()
	m.watchers.wake()
	m.view.notify()
	m.cfg.Paths.RoutesChanged()
}

// move replaces the addresses in our own route, which gossip then sends to every peer.
func (v *view) move(addrs []route.Address, now int64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.spread.Moved()
	return v.routes.Move(addrs, now)
}
