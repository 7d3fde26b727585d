package account

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/transport/auth"
)

// linkPrefix starts the access key of a share link. No other access key has two separators, so gateways that
// do not know links reject such a key.
const linkPrefix = "link" + separator + separator

// maxLinkField limits the principal and the serial number in a link's access key, in bytes.
const maxLinkField = 128

// unnamedOwner is the user name of a link in a cluster without authentication.
const unnamedOwner = "link"

// IsLink reports whether an access key belongs to a share link.
func IsLink(access string) bool { return strings.HasPrefix(access, linkPrefix) }

// linkAccessKey encodes the certificate of a link's owner as an access key.
func linkAccessKey(owner auth.Reference) string {
	b := codec.AppendString(codec.AppendString(nil, string(owner.Principal)), owner.Serial)
	return linkPrefix + base64.RawURLEncoding.EncodeToString(append(b, owner.Authority[:]...))
}

// parseLink is the inverse of linkAccessKey.
func parseLink(access string) (owner auth.Reference, err error) {
	b, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(access, linkPrefix))
	if err != nil {
		return owner, noKey(access)
	}
	r := codec.NewReader(b)
	owner.Principal, owner.Serial = rights.Principal(r.String(maxLinkField)), r.String(maxLinkField)
	r.Fixed(owner.Authority[:])
	if r.Bad() || linkAccessKey(owner) != access {
		return auth.Reference{}, noKey(access)
	}
	return owner, nil
}

// linkSecrets returns the secrets of a link, one for each valid cluster key.
//
// The secret depends on the object, because signing the path is not enough. The link's owner chooses the
// host, and a host that names a bucket makes the same path refer to a different object.
func (b *Directory) linkSecrets(access string, n foci.Name, version string, now time.Time) (secrets []string) {
	for _, derived := range b.keys.Derive(fmt.Sprintf("foci s3 link %q %q %q %q", access, n.Bucket, n.Key, version), now) {
		secrets = append(secrets, secret(derived))
	}
	return secrets
}

// LinkPair returns the key pair that signs a link to an object. An empty version selects the current
// version. The secret must not leave the node, because it could sign a link with a later expiry.
func (b *Directory) LinkPair(owner auth.Reference, n foci.Name, version string, now time.Time) Pair {
	access := linkAccessKey(owner)
	return Pair{access, b.linkSecrets(access, n, version, now)[0]}
}

// FindLink is like [Directory.Find] for the access key of a link, in a request for the given object.
func (b *Directory) FindLink(access string, n foci.Name, version string, now time.Time) (*Client, error) {
	owner, err := parseLink(access)
	if err != nil {
		return nil, err
	}
	c := LinkClient(owner)
	c.Secrets = sigv4.NewSecrets(b.linkSecrets(access, n, version, now)...)
	return c, nil
}

// LinkClient returns the client that performs a link's requests. The client has the owner's name and no
// rights.
func LinkClient(owner auth.Reference) *Client {
	name := strings.TrimPrefix(string(owner.Principal), string(rights.Client("")))
	return &Client{Name: cmp.Or(name, unnamedOwner), Link: &owner}
}
