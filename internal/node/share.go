package node

import (
	"context"
	"encoding/json"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/sharelink"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// LinkSigner signs share links. The S3 gateway implements it.
type LinkSigner interface {
	// SignLink answers a request whose requester may read the object. The link must stop working when the
	// owner's certificate is revoked. Unless notAfter is zero, SignLink fails with Invalid if the link
	// would be valid beyond that time.
	SignLink(ctx context.Context, q *wire.SignLink, owner auth.Reference, notAfter time.Time) (sharelink.Reply, error)
}

// SignLinksWith makes the node answer requests for share links. Until then, the node reports that it does
// not serve S3.
func (n *Node) SignLinksWith(s LinkSigner) { n.linkSigner.Store(&s) }

// Revoked fails with Denied if this node does not accept the certificate that r refers to.
func (n *Node) Revoked(r auth.Reference) error { return n.cfg.Auth.Certificates().Revoked(r) }

// signLinkTimeout limits the lookup of the object. It is shorter than the requester's timeout, so that the
// requester learns the cause.
const signLinkTimeout = 4 * time.Second

// share serves a request for a share link. The dispatcher has checked the right to read the bucket.
func (n *Node) share(in *mesh.Incoming, q *wire.SignLink) {
	reply, err := n.signLink(in, q)
	var body []byte
	if err == nil {
		body, err = json.Marshal(reply)
	}
	if err != nil {
		in.Fail(err)
		return
	}
	if reply.URL != "" {
		entry := in.AuditEntry("object.share")
		entry.Bucket, entry.Key = q.Name.Bucket, q.Name.Key
		entry.Detail = struct {
			VersionID string    `json:"version_id,omitempty"`
			Endpoint  string    `json:"endpoint"`
			Expires   time.Time `json:"expires"`
		}{q.VersionID, reply.Endpoint, reply.Expires}
		n.cfg.Audit.Share(entry)
	}
	in.Reply(nil, body)
}

func (n *Node) signLink(in *mesh.Incoming, q *wire.SignLink) (reply sharelink.Reply, err error) {
	signer := n.linkSigner.Load()
	if signer == nil {
		return reply, nil
	}
	var owner auth.Reference
	var notAfter time.Time
	if certs := n.cfg.Auth.Certificates(); certs != nil {
		if owner, notAfter, err = certs.ReferenceTo(in.Certificate()); err != nil {
			return reply, err
		}
	}
	if owner.Principal != in.From.Principal {
		return reply, foci.Errorf(foci.Denied, "a link can be requested only over a direct connection")
	}
	ctx, cancel := context.WithTimeout(n.running, signLinkTimeout)
	defer cancel()
	return (*signer).SignLink(ctx, q, owner, notAfter)
}
