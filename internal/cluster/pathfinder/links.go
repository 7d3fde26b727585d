package pathfinder

import (
	"maps"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Link returns the link to a node, or nil.
func (p *Paths) Link(node foci.NodeID) *mesh.Link { return (*p.links.Load())[node] }

// ClockOffset returns the offset of a node's clock from the local clock. It
// returns false if the offset is unknown, for example without a link.
func (p *Paths) ClockOffset(node foci.NodeID) (version.Offset, bool) {
	if l := p.Link(node); l != nil {
		return l.ClockOffset()
	}
	return version.Offset{}, false
}

// Add adds a link.
func (p *Paths) Add(l *mesh.Link) {
	if p.Link(l.Node()) == l {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.change(func(all map[foci.NodeID]*mesh.Link) { all[l.Node()] = l })
	p.machine.Linked(l.Node(), p.cfg.Host.Now())
	p.publish(l.Node())
}

// Remove removes a link.
func (p *Paths) Remove(node foci.NodeID) {
	if p.Link(node) == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.change(func(all map[foci.NodeID]*mesh.Link) { delete(all, node) })
	p.machine.Unlinked(node)
	p.publish(node)
}

// change replaces the link map with a copy that f has modified. The caller holds mu.
func (p *Paths) change(f func(map[foci.NodeID]*mesh.Link)) {
	all := maps.Clone(*p.links.Load())
	f(all)
	p.links.Store(&all)
}
