package s3

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/sharelink"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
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
			Fix: "choose a shorter time, or create a new credential with foci client-credential",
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
	reply.URL = sigv4.Presign(*u, c.req.Query, pair.AccessKey, pair.SecretKey, now, expiry)
	return reply, nil
}

// linkEndpoint returns the scheme and host of a link: the requested address, the public address or the
// listen address, in that order of preference.
func (s *Server) linkEndpoint(requested string) (*url.URL, error) {
	text := cmp.Or(requested, s.cfg.PublicURL)
	if text == "" {
		addr, ok := s.addr.(*net.TCPAddr)
		if !ok || addr.IP.IsUnspecified() && s.cfg.Host == nil {
			return nil, &foci.Error{
				Kind: foci.Invalid, Msg: "the S3 gateway listens on all addresses (" + s.cfg.Listen + "), so the node does not know which address to put in the link",
				Fix: "give the gateway's URL with --endpoint, or set public_url under [s3] in the node's foci.toml",
			}
		}
		scheme, host := "http://", addr.String()
		if s.RequiresHTTPS() {
			scheme = "https://"
		}
		if s.cfg.Host != nil {
			host = net.JoinHostPort(s.cfg.Host(), strconv.Itoa(addr.Port))
		}
		text = scheme + host
	}
	u, err := sharelink.ParseEndpoint(text)
	if err != nil {
		return nil, err
	}
	if s.cfg.sites().Contains(u.Host) {
		return nil, &foci.Error{
			Kind: foci.Invalid, Msg: "the host " + u.Host + " belongs to the websites, which ignore signatures",
			Fix: "use the address of the S3 gateway",
		}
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
	c := s.newCall(request.Request{
		HTTP: r, Sent: r, Query: url.Values{}, Origin: request.Origin{Secure: endpoint.Scheme == "https"},
		Bucket: q.Name.Bucket, Key: q.Name.Key, Client: account.LinkClient(owner),
	})
	if q.VersionID != "" {
		c.req.Query.Set("versionId", q.VersionID)
	}
	return c
}

// checkShared fails if a link to the call's object could not work. A bucket policy causes only a
// warning, because its conditions can depend on the recipient.
func (c *call) checkShared(version string) (warnings []string, err error) {
	refuse := func(kind foci.Kind, why, fix string) ([]string, error) {
		return nil, &foci.Error{Kind: kind, Msg: c.req.Name().String() + " cannot be shared: " + why, Fix: fix}
	}
	if c.server.s.Client().Bucket(c.req.Bucket).FileSystem {
		return refuse(foci.Invalid, "the bucket holds the internal objects of a file system", "export the file system with foci fs export add, and share the file in the export")
	}
	info, err := c.server.catalog.LookUp(c.req.Context(), c.req.Name(), version)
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
	denied, err := c.access.PolicyDeniesLink(version, a)
	if denied {
		warnings = append(warnings, "the policy of bucket "+c.req.Bucket+" has a Deny statement that can block this link; the gateway checks the policy at each download")
	}
	return warnings, err
}
