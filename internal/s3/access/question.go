package access

import (
	"net/netip"
	"net/url"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3/request"
)

// Question describes a request whose access decision is to be explained. Its fields hold unparsed user input.
type Question struct {
	// User, KeyName, Roles and Claims describe the client, as in [account.Subject]. Each claim has the form NAME=VALUE.
	User, KeyName string
	Roles, Claims []string

	// Action is an operation such as ListObjectsV2, or an action such as s3:ListBucket, in any letter case.
	Action string
	// Resource is BUCKET[/KEY] or its ARN. For a listing, the key is the prefix.
	Resource string
	Version  string
	// Delimiter is the delimiter of a listing, or empty for a recursive listing.
	Delimiter string
	// Tags holds the tags that the request sets, each in the form NAME=VALUE.
	Tags []string
	// Address is the client's IP address, or empty if the address is unknown.
	Address   string
	PlainHTTP bool
}

// Parse returns the arguments of [Authorizer.ExplainFor]. It fails with Invalid.
func (u *Question) Parse() (s account.Subject, q Query, err error) {
	bucket, key, _ := strings.Cut(strings.TrimPrefix(u.Resource, "arn:aws:s3:::"), "/")
	if q, err = newQuery(u.Action, bucket, key, u.Version); err != nil {
		return s, q, err
	}
	if q.Listing != nil && u.Delimiter != "" {
		q.Listing.Set("delimiter", u.Delimiter)
	}
	addr, err := netip.ParseAddr(u.Address)
	if err != nil && u.Address != "" {
		return s, q, foci.Errorf(foci.Invalid, "source address %.80q: want an IP address, such as 10.0.0.7", u.Address)
	}
	q.Origin = request.OriginAt(addr, !u.PlainHTTP)
	tags, err := parsePairs("tag", u.Tags)
	if err != nil {
		return s, q, err
	}
	encoded := url.Values{}
	for name, value := range tags {
		encoded.Set(name, value)
	}
	q.Tags = encoded.Encode()

	s = account.Subject{User: u.User, Key: u.KeyName, Roles: u.Roles}
	if s.Claims, err = parsePairs("claim", u.Claims); err != nil {
		return s, q, err
	}
	return s, q, s.Check()
}

// parsePairs parses texts of the form NAME=VALUE. The noun names a pair in errors.
func parsePairs(noun string, pairs []string) (map[string]string, error) {
	all := map[string]string{}
	for _, pair := range pairs {
		name, value, ok := strings.Cut(pair, "=")
		if _, repeated := all[name]; !ok || repeated {
			return nil, foci.Errorf(foci.Invalid, "%s %.80q: want the form NAME=VALUE, once for each name", noun, pair)
		}
		all[name] = value
	}
	return all, nil
}
