// Package sharelink holds the rules for share links that clients, nodes and S3 gateways have in common. A
// share link is a presigned URL that a node signs on behalf of a client. The package has no state and no
// goroutines.
package sharelink

import (
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// MaxExpiry is the longest lifetime that Signature Version 4 allows.
const MaxExpiry = 7 * 24 * time.Hour

// Reply is a node's response to a request for a link. A probe's response has only the first two fields.
type Reply struct {
	// Serves reports whether the node serves S3. If it does not, the other fields are empty.
	Serves bool `json:"serves"`
	// Public reports whether the link's address comes from the request or from s3.public_url, not from the
	// listen address.
	Public bool `json:"public,omitempty"`

	URL      string    `json:"url,omitempty"`
	Endpoint string    `json:"endpoint,omitempty"` // Endpoint is the scheme and host of URL.
	Expires  time.Time `json:"expires,omitzero"`
	Warnings []string  `json:"warnings,omitempty"`
}

// Check fails with Invalid unless a link with this object name and lifetime is allowed.
func Check(n foci.Name, expiry time.Duration) error {
	if err := n.Validate(); err != nil {
		return err
	}
	if rights.IsReserved(n.Bucket) {
		return foci.Errorf(foci.Invalid, "bucket %s holds the cluster's internal records, which cannot be shared", n.Bucket)
	}
	return CheckExpiry(expiry)
}

// CheckExpiry fails with Invalid unless a link can have the given lifetime.
func CheckExpiry(d time.Duration) error {
	switch {
	case d > MaxExpiry:
		return &foci.Error{Kind: foci.Invalid, Msg: "a link cannot be valid for " + d.String() + ": the limit of a presigned URL is 7 days (168h)", Fix: "choose a shorter time"}
	case d < time.Second || d%time.Second != 0:
		return foci.Errorf(foci.Invalid, "a link cannot be valid for %v: want a whole number of seconds, from 1s to 7 days", d)
	}
	return nil
}

// maxHost is the longest DNS name, in bytes.
const maxHost = 253

// ParseEndpoint parses the address of an S3 gateway, such as https://s3.example.org. A signature covers the
// Host header, so the result has the form in which browsers send the host: lower case, with the
// shortest form of an IP address, and without a default port.
func ParseEndpoint(text string) (*url.URL, error) {
	refuse := func(why string) (*url.URL, error) {
		return nil, foci.Errorf(foci.Invalid, "the S3 address %s: want a URL like https://s3.example.org or http://10.0.0.5:9000", why)
	}
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
		return refuse("is not an http or https URL")
	case u.User != nil || u.Path != "" && u.Path != "/" || strings.ContainsAny(text, "?#"):
		return refuse("must not have a user, a path, a query or a fragment")
	}
	host := strings.ToLower(u.Hostname())
	switch addr, err := netip.ParseAddr(host); {
	case err != nil && (len(host) > maxHost || strings.Trim(host, "abcdefghijklmnopqrstuvwxyz0123456789.-_") != ""):
		return refuse("has an invalid host name (write an international name in its xn-- form)")
	case err != nil:
	case addr.Unmap().IsUnspecified() || addr.Zone() != "":
		return refuse("is a wildcard or has a zone, so other machines cannot connect to it")
	case addr.Unmap().Is4():
		host = addr.Unmap().String()
	default:
		host = "[" + addr.String() + "]"
	}
	if u.Port() != "" {
		port, err := strconv.ParseUint(u.Port(), 10, 16)
		if err != nil || port == 0 {
			return refuse("has an invalid port")
		}
		if isDefault := u.Scheme == "http" && port == 80 || u.Scheme == "https" && port == 443; !isDefault {
			host += ":" + strconv.FormatUint(port, 10)
		}
	}
	return &url.URL{Scheme: u.Scheme, Host: host}, nil
}

// BucketOfHost returns the bucket that a Host header names, if the host is a subdomain of the gateway's domain.
func BucketOfHost(host, domain string) (string, bool) {
	host, _, _ = strings.Cut(host, ":")
	if bucket, ok := strings.CutSuffix(host, "."+domain); ok && domain != "" {
		return bucket, true
	}
	return "", false
}
