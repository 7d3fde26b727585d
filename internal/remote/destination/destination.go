package destination

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/sealing"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Kind is the type of system that a destination names.
type Kind string

// The kinds of destination. The values are stored.
const (
	S3      Kind = "s3"
	Foci    Kind = "foci"
	Webhook Kind = "webhook"
	NATS    Kind = "nats"
)

// Limits of a definition.
const (
	MaxName    = 63       // MaxName limits a name, in bytes.
	MaxAddress = 2048     // MaxAddress limits an address, in bytes.
	MaxCA      = 64 << 10 // MaxCA limits the CA certificates, in bytes.
	MaxAllowed = 256      // MaxAllowed limits the number of allowed users, and of allowed buckets.
	maxSetting = 255
)

// Destination is the definition of an outside system. A definition that a [Store] returns shows no secret, so it may be printed.
type Destination struct {
	Name string `json:"name"`
	Kind Kind   `json:"kind"`
	// Address depends on the kind:
	//
	//	s3       http://HOST[:PORT] or https://HOST[:PORT]
	//	foci     HOST:PORT or srv:NAME, or several separated by commas
	//	webhook  an http or https URL, whose path and query a Store replaces with [HiddenPath]
	//	nats     nats://HOST[:PORT] or tls://HOST[:PORT], or several separated by commas
	Address string `json:"address"`

	Region string `json:"region,omitempty"` // Region is the region of an S3 store. If it is empty, the store is asked.
	// Addressing says how a request to an S3 store names its bucket. The default is VirtualHost for the
	// providers that need it, and otherwise PathStyle.
	Addressing Addressing `json:"addressing,omitempty"`
	// CA holds certificates in PEM format. If it is set, only these authorities are trusted for TLS.
	CA      string `json:"ca,omitempty"`
	Subject string `json:"subject,omitempty"` // Subject is the NATS subject to which events are published.
	Cluster string `json:"cluster,omitempty"` // Cluster is the expected name of a Foci cluster, or empty.
	Stay    bool   `json:"stay,omitempty"`    // Stay restricts the connections to the listed nodes of a Foci cluster.

	Users   []string `json:"users,omitempty"`   // Users lists the users who may use the destination without being administrators.
	Buckets []string `json:"buckets,omitempty"` // Buckets lists the buckets that may use the destination, whoever configures them.

	// The store sets the remaining fields.

	Created time.Time    `json:"created,omitzero"`
	Version foci.Version `json:"-"` // Version is the version of the record that was read. Every change alters it.
	sealed  *sealing.Secret
	// sealedURL is a webhook's complete URL, or nil. plainURL takes its place until [Store.SealURLs] has changed the record.
	sealedURL *sealing.Secret
	plainURL  string
}

// Addressing is the place of the bucket's name in an S3 request.
type Addressing string

// The addressing styles. The values are stored.
const (
	PathStyle   Addressing = "path"
	VirtualHost Addressing = "virtual"
)

// Addresses splits the address of a Foci cluster or of NATS servers.
func (d *Destination) Addresses() []string { return strings.Split(d.Address, ",") }

// SecretSet returns the time at which the secret was stored, or the zero time if there is no secret.
func (d *Destination) SecretSet() time.Time {
	if d.sealed == nil {
		return time.Time{}
	}
	return d.sealed.Made
}

// binding returns the text to which the sealed secret is bound, in addition to the name. The address must be complete.
func (d *Destination) binding(address string) string { return string(d.Kind) + " " + address }

// Permit fails with Denied unless a user with the given rights may send a bucket's data or events to the
// destination. The caller checks the user's rights on the bucket. The name of an anonymous user is empty.
func (d *Destination) Permit(user string, r rights.Rights, bucket string) error {
	if r.Allows(rights.Admin, "") || slices.Contains(d.Users, user) || slices.Contains(d.Buckets, bucket) {
		return nil
	}
	return d.fail(foci.Denied, "only administrators, and the users and buckets in its definition, may use this destination",
		"ask an administrator to allow the user or the bucket", "foci destination set "+d.Name+" --allow-user or --allow-bucket")
}

// Require fails with Invalid unless the destination has one of the given kinds.
func (d *Destination) Require(kinds ...Kind) error {
	if slices.Contains(kinds, d.Kind) {
		return nil
	}
	var names []string
	for _, k := range kinds {
		names = append(names, string(k))
	}
	return d.fail(foci.Invalid, fmt.Sprintf("the destination has the kind %s, but this use needs %s", d.Kind, strings.Join(names, " or ")),
		"list the destinations", "foci destination ls")
}

// TLS returns the TLS configuration for connections to the destination.
func (d *Destination) TLS() *tls.Config {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if d.CA != "" {
		c.RootCAs = x509.NewCertPool()
		c.RootCAs.AppendCertsFromPEM([]byte(d.CA)) // Validate has parsed the certificates.
	}
	return c
}

func (d *Destination) fail(kind foci.Kind, msg, fix string, commands ...string) error {
	return &foci.Error{Kind: kind, Where: "destination " + d.Name, Msg: msg, Fix: fix, Command: strings.Join(commands, " or ")}
}

// refuse returns the error for an invalid setting.
func (d *Destination) refuse(field, msg, fix string) error {
	return &foci.Error{Kind: foci.Invalid, Where: "destination " + d.Name, Field: field, Msg: msg, Fix: fix}
}

// CheckName fails with Invalid unless name can be the name of a destination. A name never contains a colon or a
// slash, so it can be part of an ARN or be followed by a bucket.
func CheckName(name string) error {
	if auth.CheckName(name) != nil || len(name) > MaxName || strings.ContainsAny(name[:1], "-._") {
		return foci.Errorf(foci.Invalid, "destination name %q: want 1 to %d letters, digits, '-', '.' or '_', starting with a letter or a digit", foci.Clip(name), MaxName)
	}
	return nil
}

// Validate fails with Invalid if the definition is malformed, or has a setting that its kind does not use.
func (d *Destination) Validate() error {
	if err := CheckName(d.Name); err != nil {
		return err
	}
	for _, check := range []func() error{d.checkAddress, d.checkUnused, d.checkSettings, d.checkCA, d.checkAllowed} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// checkAddress validates the kind and the address. Its errors do not quote the address, which could hold a
// password.
func (d *Destination) checkAddress() error {
	var valid bool
	var want string
	switch d.Kind {
	case S3:
		valid, want = isURL(d.Address, false, "http", "https"), "use an endpoint without a bucket, such as https://s3.eu-west-1.amazonaws.com"
	case Webhook:
		valid, want = isURL(d.Address, true, "http", "https"), "use a URL such as https://example.com/events"
	case NATS:
		valid = !slices.ContainsFunc(d.Addresses(), func(a string) bool { return !isURL(a, false, "nats", "tls") })
		want = "use nats://HOST:PORT or tls://HOST:PORT, and separate several servers with commas"
	case Foci:
		valid = !slices.ContainsFunc(d.Addresses(), func(a string) bool { _, err := route.ParseRemote(a); return err != nil })
		want = "use HOST:PORT or srv:NAME, and separate several nodes with commas"
	default:
		return d.fail(foci.Invalid, fmt.Sprintf("the kind %q is unknown", foci.Clip(string(d.Kind))), "use s3, foci, webhook or nats")
	}
	if u, err := url.Parse(d.Address); err == nil && u.User != nil {
		return d.fail(foci.Invalid, "the address contains a user or a password, which would be stored and shown in plain text", "remove them from the address, and supply them as the secret")
	}
	if !valid || len(d.Address) > MaxAddress || !isWord(d.Address) {
		return d.fail(foci.Invalid, "the address is not valid for the kind "+string(d.Kind), want)
	}
	return nil
}

// isURL reports whether text is a URL with a host and one of the schemes. The URL may have a path and a query
// only if withPath is true.
func isURL(text string, withPath bool, schemes ...string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.User != nil || strings.Contains(text, "#") || !slices.Contains(schemes, u.Scheme) {
		return false
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); u.Port() != "" && (err != nil || port == 0) {
		return false
	}
	return withPath || (u.Path == "" || u.Path == "/") && !strings.Contains(text, "?")
}

// isWord reports whether text consists of printable ASCII characters other than the space.
func isWord(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

// checkUnused refuses the settings that the destination would ignore.
func (d *Destination) checkUnused() error {
	for _, s := range []struct {
		field, name string
		set         bool
		kind        Kind
	}{
		{"region", "a region", d.Region != "", S3},
		{"addressing", "the addressing", d.Addressing != "", S3},
		{"subject", "a subject", d.Subject != "", NATS},
		{"cluster_name", "a cluster name", d.Cluster != "", Foci},
		{"listed_only", "the restriction to the listed nodes", d.Stay, Foci},
	} {
		if s.set && d.Kind != s.kind {
			return d.refuse(s.field, fmt.Sprintf("%s applies only to the kind %s", s.name, s.kind), "remove the setting")
		}
	}
	return nil
}

func (d *Destination) checkSettings() error {
	switch {
	case len(d.Region) > maxSetting || !isWord(d.Region) || strings.ContainsAny(d.Region, "/,"):
		return d.fail(foci.Invalid, fmt.Sprintf("the region %q is malformed", foci.Clip(d.Region)), "use a name such as eu-west-1")
	case d.Addressing != "" && d.Addressing != PathStyle && d.Addressing != VirtualHost:
		return d.fail(foci.Invalid, fmt.Sprintf("the addressing style %q is unknown", foci.Clip(string(d.Addressing))), "use path or virtual")
	case len(d.Cluster) > maxSetting || !isWord(d.Cluster):
		return d.fail(foci.Invalid, fmt.Sprintf("the cluster name %q is malformed", foci.Clip(d.Cluster)), "use the name that foci status shows for that cluster")
	case d.Kind == NATS && !isSubject(d.Subject):
		return d.fail(foci.Invalid, fmt.Sprintf("%q is not a subject to which events can be published", foci.Clip(d.Subject)), "name a subject of a JetStream stream, without wildcards, such as foci.events")
	}
	return nil
}

func isSubject(s string) bool {
	// Subjects that start with a dollar sign are the APIs of the NATS server.
	return len(s) <= maxSetting && isWord(s) && !strings.ContainsAny(s, "*>") && !strings.HasPrefix(s, "$") && !slices.Contains(strings.Split(s, "."), "")
}

func (d *Destination) checkCA() error {
	if d.CA == "" {
		return nil
	}
	withoutTLS := func(a string) bool {
		scheme, _, _ := strings.Cut(strings.ToLower(a), ":")
		return scheme != "https" && scheme != "tls"
	}
	switch {
	case d.Kind == Foci:
		return d.refuse("ca", "a CA certificate does not apply to a Foci cluster, whose credential names its own authority", "remove the setting")
	case withoutTLS(d.Address) || d.Kind == NATS && slices.ContainsFunc(d.Addresses(), withoutTLS):
		return d.refuse("ca", "the CA certificate has no effect, because the address does not use TLS", "use an address that starts with https:// or tls://")
	case len(d.CA) > MaxCA || !onlyCertificates([]byte(d.CA)):
		return d.fail(foci.Invalid, fmt.Sprintf("the CA file must hold at most %d KiB of certificates in PEM format, and no private key", MaxCA>>10), "use the certificate of the authority that signed the server's certificate")
	}
	return nil
}

// onlyCertificates reports whether text has PEM blocks, and all of them are valid certificates.
func onlyCertificates(text []byte) bool {
	found := 0
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err != nil || block.Type != "CERTIFICATE" {
			return false
		}
		found++
	}
	return found > 0 && found == bytes.Count(text, []byte("-----BEGIN")) // Package pem skips a malformed block.
}

func (d *Destination) checkAllowed() error {
	if len(d.Users) > MaxAllowed || len(d.Buckets) > MaxAllowed {
		return d.fail(foci.Invalid, fmt.Sprintf("a destination can name at most %d users and %d buckets", MaxAllowed, MaxAllowed), "define a second destination with the same address")
	}
	for _, user := range d.Users {
		if err := auth.CheckClientName(user); err != nil {
			return err
		}
	}
	for _, bucket := range d.Buckets {
		if err := foci.ValidateBucket(bucket); err != nil {
			return err
		}
		if rights.IsReserved(bucket) {
			return d.fail(foci.Invalid, "the bucket "+bucket+" is reserved for the cluster", "name a bucket that holds users' objects")
		}
	}
	return nil
}
