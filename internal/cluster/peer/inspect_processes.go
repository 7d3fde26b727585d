package peer

import (
	"context"
	"iter"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/report"
)

// ProcessStatus is a report of one process.
type ProcessStatus[T any] struct {
	ID    foci.NodeID `json:"id"`
	Name  string      `json:"name"`
	Self  bool        `json:"self,omitempty"`  // the process is this client
	Error string      `json:"error,omitempty"` // why there is no report
	Is    *T          `json:"is,omitempty"`    // the report; nil: the process did not answer

	// ClockRefused reports that the process has not responded because its clock differs too much from the caller's clock.
	ClockRefused bool `json:"-"`
}

// Mesh reports the links and channels of this client and of every node.
func Mesh(ctx context.Context, c Owner) ([]ProcessStatus[report.MeshStatus], error) {
	return processes(ctx, c, status.AskMesh, Of(c).Mesh())
}

// Txns reports the pending transactions of this client and of every node.
func Txns(ctx context.Context, c Owner) ([]ProcessStatus[report.TxnStatus], error) {
	return processes(ctx, c, status.AskTxns, Of(c).Txns())
}

// processes returns the report of this client and then those of the nodes, in the
// order of the layout.
func processes[T any](ctx context.Context, c Owner, topic string, local T) ([]ProcessStatus[T], error) {
	snap := Of(c).Layout()
	all := make([]ProcessStatus[T], 1+len(snap.Nodes))
	all[0] = ProcessStatus[T]{Name: "this client", Self: true, Is: &local}
	for i, p := range AskAll[T](ctx, c, snap, topic) {
		all[1+i] = p
	}
	return all, ctx.Err()
}

// AskAll calls [Ask] for all nodes of the layout.
func AskAll[T any](ctx context.Context, c Owner, snap *layout.Snapshot, topic string) iter.Seq2[int, ProcessStatus[T]] {
	return Ask[T](ctx, c, snap, snap.Nodes, topic)
}

// Ask asks nodes in parallel. It yields each response, with the node's index, when it arrives.
func Ask[T any](ctx context.Context, c Owner, snap *layout.Snapshot, nodes []layout.Node, topic string) iter.Seq2[int, ProcessStatus[T]] {
	return func(yield func(int, ProcessStatus[T]) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		type answer struct {
			node int
			ProcessStatus[T]
		}
		answers := make(chan answer, len(nodes))
		for i := range nodes {
			n := &nodes[i]
			go func() {
				p := ProcessStatus[T]{ID: n.ID, Name: n.Name, Is: new(T)}
				if err := Of(c).Ask(ctx, n.ID, topic, p.Is); err != nil {
					p.Error, p.Is = WithNodeNames(snap, err.Error()), nil
				}
				answers <- answer{i, p}
			}()
		}
		for range nodes {
			if a := <-answers; !yield(a.node, a.ProcessStatus) {
				return
			}
		}
	}
}

// WithNodeNames replaces the node IDs in an error text with the nodes' names in the layout.
func WithNodeNames(snap *layout.Snapshot, text string) string {
	for i := range snap.Nodes {
		id := snap.Nodes[i].ID.Short()
		if !strings.Contains(text, id) {
			continue // a Replacer for every node and every error is slow in a large cluster
		}
		name := "node " + snap.Nodes[i].Name
		text = strings.NewReplacer("node "+id, name, name+" ("+id+")", name).Replace(text)
	}
	return text
}

// NodeName returns a node's name in the layout, or its short ID if the layout does not list it. It
// returns "" for the zero ID.
func NodeName(snap *layout.Snapshot, id foci.NodeID) string {
	if n := snap.Node(id); n != nil {
		return n.Name
	}
	if id.IsZero() {
		return ""
	}
	return id.Short()
}
