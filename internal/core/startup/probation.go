package startup

import (
	"fmt"
	"path"
	"time"

	"github.com/foci-store/foci"
)

// The first node of a cluster has no setting that names its peers. If that node loses its node directory and its data,
// its next start looks like the first start of a new cluster. The only difference is that its former peers try to
// connect to it.
//
// The node has lost the key, so it cannot authenticate those connections, and anybody could fake such a connection.
// Such a connection therefore stops the node only while its new cluster is on probation. The probation lasts for the
// first minutes of the first run, and only as long as the node has no peer.

const (
	// Probation is the period in which a connection from a foreign node stops a new cluster. It is long enough for the
	// former peers to boot after a power failure.
	Probation = 10 * time.Minute
	// redialWait exceeds the longest pause between two connection attempts of a running peer.
	redialWait = 12 * time.Second

	// ForeignNodeFile is the file in the node directory that holds [NodeDir.ForeignNode].
	ForeignNodeFile = "foreign-node"
)

// planProbation marks the first run of a new cluster. A first run that has ended before it served does not count.
func (d *decision) planProbation() error {
	p := &d.plan
	isFounded := d.Request.Kind != Pod && d.Founded != nil
	if isFounded {
		p.Writes = append(p.Writes, NoteNew)
	}
	p.IsNew = isFounded || d.NodeDir.IsNew && d.NodeDir.Layout != nil && p.Layout.HasOneNode()
	if p.IsNew && d.Request.MayHavePeers {
		p.Hold = redialWait
	}
	return nil
}

// Yields reports whether the node must stop when a foreign node connects. The arguments are the time that the node has
// run since this plan, and the number of nodes in its layout.
func (p *Plan) Yields(ran time.Duration, nodes int) bool {
	return p.IsNew && ran < Probation && nodes == 1
}

// checkForeignNode refuses the start after a foreign node has stopped this node. Otherwise an automatic restart would
// bring the empty cluster back.
func (d *decision) checkForeignNode() error {
	if d.NodeDir.ForeignNode == "" {
		return nil
	}
	return d.ExplainStop(d.NodeDir.ForeignNode)
}

// ExplainStop says why the foreign node at an address has made this node stop, and how the node can rejoin.
func (f *Facts) ExplainStop(address string) error {
	t, storage := f.Request.Terms, "a new, empty volume"
	if f.Request.Kind != Container {
		storage = "new, empty directories for its keys and its data"
	}
	return &foci.Error{
		Kind: foci.Denied, Where: f.NodeDir.Path,
		Msg: fmt.Sprintf("this node has created a new cluster, but the node at %s expects a member of another cluster here, "+
			"so this node has probably lost its data", foci.Clip(address)),
		Fix: fmt.Sprintf("to rejoin, start the node with %s, and set %s to another node's address, %s to that node's cluster.key, "+
			"and %s to its former name in foci node ls; objects that clients have written to the new cluster stay in its present directory; "+
			"to keep the new cluster instead, remove the file %s",
			storage, t.Join, t.Key, t.Name, path.Join(f.NodeDir.Path, ForeignNodeFile)),
	}
}
