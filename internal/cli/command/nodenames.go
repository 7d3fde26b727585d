package command

import (
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
)

// learnNodeNames remembers the names of the cluster's nodes for the messages of this command.
func (a *App) learnNodeNames(c *client.Client) {
	var nodes []layout.Node
	for _, r := range c.Routes() {
		nodes = append(nodes, layout.Node{ID: r.ID, Name: r.Name})
	}
	a.knownNodes.Store(&nodes)
}

// WithNodeNames adds the name to each node that a message identifies only by its ID.
func (a *App) WithNodeNames(text string) string {
	nodes := a.knownNodes.Load()
	if nodes == nil {
		return text
	}
	return layout.NameNodes(text, *nodes)
}
