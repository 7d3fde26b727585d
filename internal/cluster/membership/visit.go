package membership

import (
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
)

// visits counts the users of each temporary link. Its lock is taken before the locks of the view and the mesh.
type visits struct {
	mu    sync.Mutex
	users map[foci.NodeID]int
}

// Visit keeps a link to a member until the returned function is called. A transport client normally has
// no links to members that store no data, so it calls Visit before a request that cannot be relayed.
// Visit does nothing if the process keeps the link anyway or may not dial the member.
func (m *Members) Visit(id foci.NodeID) (leave func()) {
	placed := func() route.Placed { return layoutPlacement(m.Layout(), id) }
	isKept := func() bool {
		want, _ := m.view.want(id, placed())
		return want == route.Dial
	}
	at := m.view.usable(id, placed())
	if m.cfg.Stay || len(at) == 0 || isKept() {
		return func() {}
	}
	v := &m.visits
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.users == nil {
		v.users = map[foci.NodeID]int{}
	}
	if v.users[id]++; v.users[id] == 1 {
		m.dialer.dial(id, at)
	}
	return func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		if v.users[id]--; v.users[id] > 0 {
			return
		}
		delete(v.users, id)
		if !isKept() {
			m.dialer.removeLink(id)
			m.dialer.keepLink(id) // The member may just have joined the layout.
		}
	}
}
