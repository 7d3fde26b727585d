package command

import (
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// learnNodeNames remembers the names of the cluster's nodes for the messages of this command.
func (a *App) learnNodeNames(c *client.Client) {
	var nodes []layout.Node
	for _, r := range peer.Routes(c) {
		nodes = append(nodes, layout.Node{ID: r.ID, Name: r.Name})
	}
	a.knownNodes.Store(&nodes)
	a.peer.Store(peer.Of(c))
}

// HidesInternals reports whether the output must speak of disks and node names, and not of backends, groups, keepers,
// epochs and node IDs. The users of an automatic cluster need those internals only for a diagnosis.
func (a *App) HidesInternals() bool {
	p := a.peer.Load()
	return !a.Verbose && !a.JSON && p != nil && p.Layout() != nil && p.Layout().IsAutomatic()
}

// EpochNote returns the end of a line that names a layout's epoch, or "" if the output hides internals.
func (a *App) EpochNote(e foci.Epoch) string {
	if a.HidesInternals() {
		return ""
	}
	return fmt.Sprintf("; layout epoch %d", e)
}

// WithNodeNames adds the name to each node that a message identifies only by its ID.
func (a *App) WithNodeNames(text string) string {
	nodes := a.knownNodes.Load()
	if nodes == nil {
		return text
	}
	text = layout.NameNodes(text, *nodes)
	if a.HidesInternals() {
		return layout.WithoutNodeIDs(text, *nodes)
	}
	return text
}
