package client

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/sharelink"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// The default and the longest lifetime of a share link.
const (
	DefaultShareExpiry = time.Hour
	MaxShareExpiry     = 7 * 24 * time.Hour
)

// ShareOptions describes a share link.
type ShareOptions struct {
	// Expires is the link's lifetime, in whole seconds up to MaxShareExpiry. Zero means DefaultShareExpiry.
	Expires time.Duration
	// VersionID selects one version. If it is empty, the link reads the version that is current at each download.
	VersionID VersionID
	// Endpoint is the address at which the recipient reaches an S3 gateway, such as https://s3.example.org.
	// If it is empty, the node uses its setting s3.public_url, or else its listen address.
	Endpoint string
}

// ShareLink is a presigned URL. Anyone who has the URL can download the object until the link expires.
type ShareLink struct {
	URL     string    `json:"url"`
	Expires time.Time `json:"expires"`
	Node    string    `json:"node"` // Node is the name of the node that signed the link.
	// Warnings lists reasons for which the link may not work for its recipient.
	Warnings []string `json:"warnings,omitempty"`
}

// Share returns a presigned URL that reads one object through the S3 gateway. A node that serves S3 signs
// the URL, and the client needs a direct connection to that node. The link stops working when it expires or
// when the client's credential is revoked.
//
// Share fails with Denied unless the client may read the bucket, and with NotFound if the object or version does not
// exist. It fails with Invalid if no node serves S3, if the object is encrypted with a customer's key, or if the link
// would outlive the client's credential. It fails with Unreachable if every node that could sign the link is down or
// behind a relay.
func (s *Session) Share(ctx context.Context, n foci.Name, o ShareOptions) (ShareLink, error) {
	q, err := o.request(n)
	if err != nil {
		return ShareLink{}, err
	}
	c := s.client
	nodes := c.probeSigners(ctx, *q)
	signers := slices.DeleteFunc(slices.Clone(nodes), func(p *signer) bool { return !p.usable() })
	slices.SortStableFunc(signers, func(a, b *signer) int { return cmp.Compare(a.rank(), b.rank()) })
	for _, p := range signers {
		if p.reply, p.err = c.peer.SignLink(ctx, p.id, q); p.usable() {
			return ShareLink{URL: p.reply.URL, Expires: p.reply.Expires, Node: p.name, Warnings: p.reply.Warnings}, nil
		}
		if p.refused() {
			return ShareLink{}, c.layout.Load().NameNodesIn(p.err)
		}
	}
	if err := ctx.Err(); err != nil {
		return ShareLink{}, canceled(err)
	}
	return ShareLink{}, c.layout.Load().NameNodesIn(noSigner(nodes))
}

// request validates the options.
func (o ShareOptions) request(n foci.Name) (*wire.SignLink, error) {
	expiry := cmp.Or(o.Expires, DefaultShareExpiry)
	if err := sharelink.Check(n, expiry); err != nil {
		return nil, err
	}
	q := &wire.SignLink{Name: n, Seconds: uint32(expiry / time.Second)}
	if o.VersionID != "" {
		id, err := ParseVersionID(string(o.VersionID))
		if err != nil {
			return nil, err
		}
		q.VersionID = string(id)
	}
	if o.Endpoint != "" {
		u, err := sharelink.ParseEndpoint(o.Endpoint)
		if err != nil {
			return nil, err
		}
		q.Endpoint = u.String()
	}
	return q, nil
}

// signer is a member of the mesh that may serve S3, with its latest response.
type signer struct {
	id    foci.NodeID
	name  string
	guest bool // guest reports whether the member is outside the layout.
	reply sharelink.Reply
	err   error
}

func (p *signer) usable() bool { return p.err == nil && p.reply.Serves }

// rank returns a sort key that puts the nodes with a public address first.
func (p *signer) rank() int {
	if p.reply.Public {
		return 0
	}
	return 1
}

// refused reports whether the node has rejected the request itself, so that a retry is pointless.
func (p *signer) refused() bool {
	kind := foci.KindOf(p.err)
	return peer.Answered(p.err) && (kind == foci.Denied || kind == foci.Invalid || kind == foci.NotFound)
}

// failed reports whether the member might serve S3, but its request ended with an error.
func (p *signer) failed() bool {
	isNodeClient := p.guest && peer.Answered(p.err) && foci.KindOf(p.err) == foci.NotReady
	return p.err != nil && !isNodeClient
}

// probeGrace is how long probeSigners waits for other nodes after one node has offered to sign.
const probeGrace = 500 * time.Millisecond

// probeSigners asks all members in parallel whether they could sign the link, so that a hung node does not
// delay the request. It includes the members outside the layout, because a gateway need not store data.
func (c *Client) probeSigners(ctx context.Context, q wire.SignLink) []*signer {
	snap := c.layout.Load()
	var all []*signer
	for i := range snap.Nodes {
		all = append(all, &signer{id: snap.Nodes[i].ID, name: snap.Nodes[i].Name})
	}
	for _, r := range c.peer.Known() {
		if snap.Node(r.Node) == nil && r.Node != c.peer.Self().Node && len(r.Addrs) > 0 {
			all = append(all, &signer{id: r.Node, name: r.Node.Short(), guest: true})
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	q.Probe = true
	done := make(chan *signer)
	for _, p := range all {
		go func() {
			p.reply, p.err = c.peer.SignLink(ctx, p.id, &q)
			done <- p
		}()
	}
	var grace *time.Timer
	for range all {
		if p := <-done; p.usable() && grace == nil {
			grace = time.AfterFunc(probeGrace, cancel)
		}
	}
	if grace != nil {
		grace.Stop()
	}
	return all
}

// noSigner explains why none of the nodes has signed a link.
func noSigner(nodes []*signer) error {
	if i := slices.IndexFunc(nodes, (*signer).refused); i >= 0 {
		return nodes[i].err
	}
	if i := slices.IndexFunc(nodes, (*signer).failed); i >= 0 {
		return &foci.Error{
			Kind: foci.Unreachable, Err: nodes[i].err,
			Msg: "cannot sign a link: no directly reachable node serves S3, and the request to " + signerNames(nodes, (*signer).failed) + " failed",
			Fix: "start a node that serves S3, such as n1 in a cluster from foci up; if that node is already up, " +
				"run the command where the node is directly reachable, because a relay cannot pass on this request",
		}
	}
	return &foci.Error{
		Kind: foci.Invalid, Msg: "no node serves S3, so a link cannot be signed or opened",
		Fix: "set listen under [s3] in the foci.toml of a node, or start the node with --s3",
	}
}

// signerNames lists the first few of the selected nodes, or returns "" if there are none.
func signerNames(nodes []*signer, selected func(*signer) bool) string {
	const maxNames = 8
	var names []string
	for _, p := range nodes {
		if selected(p) {
			names = append(names, p.name)
		}
	}
	if len(names) > maxNames {
		names = append(names[:maxNames], "…")
	}
	return strings.Join(names, ", ")
}
