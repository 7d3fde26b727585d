package peer

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// RequireKey makes sure that the cluster can encrypt records under the named master key. A writer must call it before it
// sends a record that is marked for encryption.
//
// RequireKey sends no request if the layout already has the name's data key. Otherwise it asks a node to create the
// data key. For that request, the caller needs the right to write to the bucket, and all nodes must be up. It fails
// with Invalid if a node lacks the master key.
func (p *Peer) RequireKey(ctx context.Context, bucket, name string) error {
	if name == "" || p.Layout().CurrentKey(name) != nil {
		return nil
	}
	if err := keyring.CheckName(name); err != nil {
		return err
	}
	_, err := p.changeKeys(ctx, func(ctx context.Context, n foci.NodeID) (epoch foci.Epoch, err error) {
		err = p.ask(ctx, n, wire.MethodStatus, &wire.Ask{What: wire.AskKey + bucket + "/" + name}, &epoch)
		return epoch, p.Layout().NameNodesIn(err)
	})
	return err
}

// RotateKey wraps the data keys of a name with the newest generation of that master key, and returns the epoch
// of a layout that contains the change. It needs administrator rights. It returns when this process has that layout.
func (p *Peer) RotateKey(ctx context.Context, name, why string) (foci.Epoch, error) {
	if err := keyring.CheckName(name); err != nil { // With an empty name, the node would take the request for another kind of change.
		return 0, err
	}
	return p.changeKeys(ctx, p.senderOf(&status.ChangeRequest{RotateKey: name, Why: why}, nil))
}

// changeKeys sends an idempotent request to any node, and waits for the layout that the response names.
func (p *Peer) changeKeys(ctx context.Context, send changeSender) (foci.Epoch, error) {
	ctx, cancel := context.WithTimeout(ctx, setBucketTimeout)
	defer cancel()
	epoch, err := p.changeIdempotently(ctx, send)
	if err != nil {
		return 0, err
	}
	return epoch, p.AwaitLayout(ctx, epoch, p.Now()+setBucketTimeout)
}

// linkPatience is how long whileUnreachable waits for the link to a node to connect. The link to a node
// that has just started may still be waiting for its next dial.
const linkPatience = 2 * time.Second

// noLinkYet lists the error kinds that can occur while this process or a relay is still connecting.
var noLinkYet = []foci.Kind{foci.Unreachable, foci.NoRoute}

// whileUnreachable repeats a call for up to linkPatience while its error is in noLinkYet.
func whileUnreachable(ctx context.Context, call func() error) error {
	for late := time.Now().Add(linkPatience); ; {
		if err := call(); err == nil || !slices.Contains(noLinkYet, foci.KindOf(err)) || time.Now().After(late) || !wait.For(ctx, busyPause) {
			return err
		}
	}
}

// KeyReport lists the master keys of one node.
type KeyReport struct {
	Node string // Node is the node's name.
	Err  error  // Err says why the node did not respond, or is nil.
	status.Keys
	IsVacated bool // IsVacated is the result of [layout.Layout.IsVacated].
}

// KeyReports asks each of the nodes to read its master key file again and to list its keys.
func (p *Peer) KeyReports(ctx context.Context, nodes []layout.Node) []KeyReport {
	reports := make([]KeyReport, len(nodes))
	var eg errgroup.Group
	eg.SetLimit(maxAsked)
	for i := range nodes {
		eg.Go(func() error {
			r := &reports[i]
			r.Node, r.IsVacated = nodes[i].Name, p.Layout().IsVacated(nodes[i].ID)
			r.Err = p.AskNewNode(ctx, nodes[i].ID, status.AskKeys, &r.Keys)
			return nil
		})
	}
	_ = eg.Wait() // The goroutines return no errors.
	return reports
}

// AgreedKey returns the newest generation of a master key. It fails unless all nodes have responded and report the same
// newest generation. The error names the nodes that are missing or differ. A vacated node need not respond.
func AgreedKey(reports []KeyReport, name string) (keyring.Master, error) {
	var silent, lacking, holders []string
	var cause error
	newest := make(map[keyring.ID]bool)
	agreed := keyring.Master{Name: name}
	for _, r := range reports {
		switch fingerprint, has := keyring.Newest(r.MasterKeys, name); {
		case r.Err != nil && r.IsVacated: // Healing takes the node back only if the node has the keys.
		case r.Err != nil:
			silent, cause = append(silent, r.Node), r.Err
		case r.KeyFileError != "": // The node would lose its keys at its next start.
			return keyring.Master{}, foci.Errorf(foci.Invalid, "node %s cannot use its master key file: %s", r.Node, r.KeyFileError)
		case !has:
			lacking = append(lacking, r.Node)
		default:
			newest[fingerprint], agreed.Fingerprint = true, fingerprint
			holders = append(holders, r.Node+" has "+fingerprint.String())
		}
	}
	const copyFile = "copy the same master key file to every node, set encryption.master_key_file in foci.toml, and reload the nodes"
	e := &foci.Error{Kind: foci.Invalid, Where: "master key " + name, Fix: copyFile}
	switch {
	case len(lacking) > 0 && len(holders) == 0:
		e.Msg, e.Fix = "no node has a master key of this name", "use a name that foci master-key ls lists, or create the key with foci master-key create"
	case len(lacking) > 0:
		e.Msg = "every node needs the key, but these nodes lack it: " + nameList(lacking)
	case len(newest) > 1:
		e.Msg = "the nodes have different keys of this name: " + nameList(holders)
	case len(silent) > 0, len(holders) == 0:
		e.Kind, e.Err = foci.Unreachable, cause
		e.Msg = "every node needs the key, but these nodes did not report their keys: " + nameList(silent)
		e.Fix = "start these nodes or remove them from the layout; only the first use of a key and its rotation need all nodes"
	default:
		return agreed, nil
	}
	return keyring.Master{}, e
}

// LayoutOf returns the layout that another node uses, even if this process would not adopt that layout.
func (p *Peer) LayoutOf(ctx context.Context, node foci.NodeID) (*layout.Layout, error) {
	link := p.Paths().Link(node)
	if link == nil {
		return nil, foci.Errorf(foci.Unreachable, "there is no link to node %s", node.Short())
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	r, err := link.Call(ctx, foci.State, wire.MethodLayout, nil, nil)
	if err != nil {
		return nil, err
	}
	return layout.Parse(r.Body)
}
