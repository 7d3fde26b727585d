package s3

import (
	"cmp"
	"context"
	"errors"
	"mime"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/sharelink"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/sigv4"
	"github.com/foci-store/foci/internal/transport/auth"
)

// SignLink returns a presigned URL that reads one object. The caller has checked that the owner may read
// the bucket. Unless notAfter is zero, SignLink refuses a link that would be valid beyond that time.
func (s *Server) SignLink(ctx context.Context, q *wire.SignLink, owner auth.Reference, notAfter time.Time) (sharelink.Reply, error) {
	expiry, now := time.Duration(q.Seconds)*time.Second, s.cfg.Now().UTC().Truncate(time.Second)
	if err := sharelink.Check(q.Name, expiry); err != nil {
		return sharelink.Reply{}, err
	}
	u, err := s.linkEndpoint(q.Endpoint)
	switch {
	case err != nil:
		return sharelink.Reply{}, err
	case !s.cfg.Ready():
		return sharelink.Reply{}, foci.Errorf(foci.NotReady, "this node has no layout yet")
	case !notAfter.IsZero() && now.Add(expiry).After(notAfter):
		return sharelink.Reply{}, &foci.Error{
			Kind: foci.Invalid, Msg: "the link would outlive your credential, which expires at " + notAfter.UTC().Format(time.RFC3339),
			Fix: "choose a shorter time, or create a new credential with foci credential",
		}
	}
	reply := sharelink.Reply{Serves: true, Public: q.Endpoint != "" || s.cfg.PublicURL != ""}
	if q.Probe {
		return reply, nil
	}
	c := s.linkCall(ctx, q, owner, u)
	if reply.Warnings, err = c.checkShared(q.VersionID); err != nil {
		return sharelink.Reply{}, err
	}
	if addr, _ := netip.ParseAddr(u.Hostname()); !reply.Public && addr.IsLoopback() {
		reply.Warnings = append(reply.Warnings, "the link works only on the machine of the node, because its S3 gateway listens on "+u.Host)
	}
	if s.cfg.Clients.IsOpen() {
		reply.Warnings = append(reply.Warnings, "the node has no cluster key, so anyone who can reach its S3 gateway can read and write all objects, even without the link")
	}
	reply.Endpoint, reply.Expires = u.String(), now.Add(expiry)
	pair := s.cfg.Clients.LinkPair(owner, q.Name, q.VersionID, now)
	u.Path = "/" + q.Name.Bucket + "/" + q.Name.Key
	reply.URL = sigv4.Presign(*u, c.query, pair.AccessKey, pair.SecretKey, now, expiry)
	return reply, nil
}

// linkEndpoint returns the scheme and host of a link: the requested address, the public address or the
// listen address, in that order of preference.
func (s *Server) linkEndpoint(requested string) (*url.URL, error) {
	text := cmp.Or(requested, s.cfg.PublicURL)
	if text == "" {
		addr, ok := s.addr.(*net.TCPAddr)
		if !ok || addr.IP.IsUnspecified() {
			return nil, &foci.Error{
				Kind: foci.Invalid, Msg: "the S3 gateway listens on all addresses (" + s.cfg.Listen + "), so the node does not know which address to put in the link",
				Fix: "give the gateway's URL with --endpoint, or set public_url under [s3] in the node's foci.toml",
			}
		}
		if text = "http://" + addr.String(); s.cfg.TLS != nil {
			text = "https://" + addr.String()
		}
	}
	u, err := sharelink.ParseEndpoint(text)
	if err != nil {
		return nil, err
	}
	if bucket, ok := sharelink.BucketOfHost(u.Host, s.cfg.Domain); ok {
		return nil, &foci.Error{
			Kind: foci.Invalid, Msg: "the gateway reads the host " + u.Host + " as the name of the bucket " + bucket + ", because s3.domain is " + s.cfg.Domain,
			Fix: "use an address without a bucket name, such as " + u.Scheme + "://" + s.cfg.Domain,
		}
	}
	return u, nil
}

// linkCall describes a future download through a link, with the facts that are known at signing time.
func (s *Server) linkCall(ctx context.Context, q *wire.SignLink, owner auth.Reference, endpoint *url.URL) *call {
	r := (&http.Request{Method: http.MethodGet, Header: http.Header{}, URL: endpoint}).WithContext(ctx)
	c := &call{
		Server: s, r: r, sent: r, query: url.Values{}, origin: origin{secure: endpoint.Scheme == "https"},
		bucket: q.Name.Bucket, key: q.Name.Key, client: account.LinkClient(owner),
	}
	if q.VersionID != "" {
		c.query.Set("versionId", q.VersionID)
	}
	return c
}

// checkShared fails if a link to the call's object could not work. A bucket policy causes only a
// warning, because its conditions can depend on the recipient.
func (c *call) checkShared(version string) (warnings []string, err error) {
	refuse := func(kind foci.Kind, why, fix string) ([]string, error) {
		return nil, &foci.Error{Kind: kind, Msg: c.name().String() + " cannot be shared: " + why, Fix: fix}
	}
	if c.s.Client().Bucket(c.bucket).FileSystem {
		return refuse(foci.Invalid, "the bucket holds the internal objects of a file system", "copy the file from a mount to an ordinary bucket, and share the copy")
	}
	info, err := c.lookUp(c.name(), version)
	var fault *s3err.Fault
	switch {
	case errors.As(err, &fault) && fault.Status < http.StatusInternalServerError:
		return refuse(foci.Invalid, fault.Msg, "")
	case foci.KindOf(err) == foci.NotFound && version != "":
		return refuse(foci.NotFound, "version "+version+" does not exist or is a delete marker", "list the versions of a versioned bucket with foci ls --versions")
	case foci.KindOf(err) == foci.NotFound:
		return refuse(foci.NotFound, "the object does not exist", "check the name with foci ls")
	case err != nil:
		return nil, err
	}
	a := objmeta.Of(&info)
	if a.Customer != nil || info.Encryption.Customer {
		return refuse(foci.Invalid, "it is encrypted with a customer's key (SSE-C), which a link cannot carry", "share a copy that is stored without SSE-C")
	}
	policy, err := c.policy(c.bucket)
	if err != nil {
		return nil, err
	}
	r := c.accessRequest(&access{call: "GetObject", version: version, name: c.name(), object: a})
	r.Values = func(key string) ([]string, bool) {
		if tag, ok := strings.CutPrefix(key, iam.ExistingTag); ok {
			return tagValues(a.Tags, tag), false
		}
		return nil, true // The other keys describe the recipient's request.
	}
	if policy.Decide(r) == iam.Denied {
		warnings = append(warnings, "the policy of bucket "+c.bucket+" has a Deny statement that can block this link; the gateway checks the policy at each download")
	}
	return warnings, nil
}

// findLink sets c.client for a request with the access key of a share link.
func (c *call) findLink() (err error) {
	if !c.claim.Presigned || c.claim.Version2 || c.op.Name != "GetObject" {
		return s3err.AccessDenied.With("A share link allows only a GET request for its object.")
	}
	if c.client, err = c.cfg.Clients.FindLink(c.claim.AccessKey, c.name(), c.query.Get("versionId"), c.cfg.Now()); err != nil {
		return s3err.InvalidAccessKey.Because(err)
	}
	return nil
}

// checkRevoked fails if the client, or the owner of a link, has lost access. Call it after the signature
// has been verified.
func (c *call) checkRevoked() error {
	if c.client.Link == nil {
		if err := c.cfg.Denied(c.client.Principal()); err != nil {
			return s3err.AccessDenied.Because(err)
		}
		return nil
	}
	if c.cfg.Revoked == nil {
		return s3err.AccessDenied.With("This gateway does not accept share links.")
	}
	if err := c.cfg.Revoked(*c.client.Link); err != nil {
		return s3err.AccessDenied.With("The credential that created this link has been revoked.").Because(err)
	}
	return nil
}

// linkAllows reports whether an access is the download that the request's link was signed for.
func (c *call) linkAllows(q *access) bool {
	return c.client.Link != nil && q.call == "GetObject" && q.name == c.name() && q.version == c.query.Get("versionId")
}

// sandboxShared keeps a page that is opened through a link out of the gateway's origin, which all buckets
// share. Browsers may not show PDF, audio and video in a sandbox, so these types are exempt.
func sandboxShared(h http.Header) {
	h.Set("X-Content-Type-Options", "nosniff")
	t, _, err := mime.ParseMediaType(h.Get("Content-Type"))
	exempt := t == "application/pdf" || strings.HasPrefix(t, "audio/") || strings.HasPrefix(t, "video/")
	if err != nil || !exempt || strings.HasSuffix(t, "+xml") {
		h.Set("Content-Security-Policy", "sandbox allow-scripts")
	}
}
