package auth

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
)

// ReloadInterval is the minimum interval between checks of the files for changes. A process therefore uses the
// old content of a changed file for at most this long.
const ReloadInterval = time.Second

// Certificates holds this process's TLS certificate and the trusted
// authorities. They are reloaded when their source changes. If the new certificates are invalid,
// the error is logged and the old certificates stay in use.
type Certificates struct {
	now    func() time.Time
	log    *slog.Logger
	source source
	cur    atomic.Pointer[certSet]
	stored atomic.Pointer[x509.Certificate] // stored is the process's certificate in the source.
	// changes counts the updates that could invalidate an accepted certificate.
	changes atomic.Uint64

	denied    atomic.Pointer[denyList] // the active deny list; nil if nothing is denied
	revoked   atomic.Pointer[[]string] // the cluster's revocations; see revoked.go
	fileError atomic.Value             // the string that FileError returns
	denyError atomic.Value             // the string that DenyError returns

	nodeDigest atomic.Uint64 // the latest authority digest received from a node; 0 if none
	renewals   renewalLimiter
	// successor is the last endorsement through which a client has trusted a node; see succession.go.
	successor atomic.Pointer[x509.Certificate]

	mu          sync.Mutex
	checkedAt   time.Time
	loadedStamp string    // result of source.stamp for the certificates in use
	lastError             // the last reload error
	denyFile    *denyFile // nil if there is no deny file
}

// LoadCertificates loads certificates from the files in f and watches the files for changes.
func LoadCertificates(fs files.FS, f Files, log *slog.Logger) (*Certificates, error) {
	if f.Cert == "" || f.Key == "" || f.CA == "" {
		return nil, foci.Errorf(foci.Invalid, "[tls] needs all three of cert, key and ca")
	}
	return newCertificates(log, time.Now, &fileSource{fs, f})
}

func newCertificates(log *slog.Logger, now func() time.Time, from source) (*Certificates, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	c := &Certificates{now: now, log: log, source: from}
	c.loadedStamp, c.checkedAt = from.stamp(now()), now()
	l, err := c.load()
	if err != nil {
		return nil, err
	}
	c.stored.Store(l.own.Leaf)
	c.adopt(l)
	return c, nil
}

func (c *Certificates) load() (*certSet, error) {
	l, err := c.source.read(c.now())
	if err != nil {
		return nil, err
	}
	if expiresSoon(l.own.Leaf, c.now()) {
		c.log.Warn("this process's certificate expires soon or has expired, and must be replaced", "name", l.name, "ends", l.own.Leaf.NotAfter)
	}
	return l, nil
}

// adopt makes l the current set of certificates.
func (c *Certificates) adopt(l *certSet) {
	c.configure(l)
	c.cur.Store(l)
	c.changes.Add(1)
}

// current returns the current certificates, after reloading them if their source has changed.
func (c *Certificates) current() *certSet {
	if c.mu.TryLock() { // one goroutine reloads, so the others need not wait for the disk
		defer c.mu.Unlock()
		if now := c.now(); now.Sub(c.checkedAt) >= ReloadInterval || c.hasNewKeys(now) {
			c.checkedAt = now
			c.reload(now)
			c.reloadDenied()
		}
	}
	return c.cur.Load()
}

// hasNewKeys reports whether the cluster keys have changed since the last reload; c.mu is held. It has no rate limit,
// because [Keys] already limits how often the key file is checked. With a second rate limit here, a node could report
// new keys while its handshakes still use the old keys.
func (c *Certificates) hasNewKeys(now time.Time) bool {
	s, ok := c.source.(*keySource)
	return ok && !slices.Equal(s.keys.All(now), s.stamped)
}

// reload reads the source when it has changed; c.mu is held.
func (c *Certificates) reload(now time.Time) {
	old := c.cur.Load()
	stamp := c.source.stamp(now)
	if stamp == c.loadedStamp && c.last == "" && !c.source.needsReissue(old.own.Leaf, now) {
		return
	}
	l, err := c.load()
	if err == nil && !l.name.Equal(old.name) {
		err = foci.Errorf(foci.Denied, "the new certificate is for %v with rights %q, but this process is %v with rights %q", l.name, l.name.Rights, old.name, old.name.Rights)
	}
	if c.isNew(err) {
		c.log.Error("new certificates cannot be used; the old ones stay in use", "err", err)
	}
	c.fileError.Store(c.last)
	if err != nil {
		return // retry later: a fix such as chown may leave the stamp unchanged
	}
	c.loadedStamp = stamp
	c.stored.Store(l.own.Leaf)
	c.adopt(l)
	c.log.Info("certificates reloaded", "name", l.name, "ends", l.own.Leaf.NotAfter)
}

// FileError says why the last reload of the certificates failed, or returns "".
func (c *Certificates) FileError() string {
	why, _ := c.fileError.Load().(string)
	return why
}

// lastError remembers a file's last reload error, so that it is logged once.
type lastError struct{ last string }

// isNew reports whether err is an error that has not been logged yet.
func (c *lastError) isNew(err error) bool {
	text := ""
	if err != nil {
		text = err.Error()
	}
	isNew := text != "" && text != c.last
	c.last = text
	return isNew
}

// Name returns the identity in the process's own certificate.
func (c *Certificates) Name() Name { return c.cur.Load().name }

// Ends returns the expiry time of this process's certificate.
func (c *Certificates) Ends() time.Time { return c.cur.Load().own.Leaf.NotAfter }

// Conn is a connection with TLS to a peer that has a certificate.
type Conn struct {
	*tls.Conn
	certs *Certificates
	use   x509.ExtKeyUsage
}

// Dial returns the client side of TLS on conn. Its handshake fails unless the server presents a node's
// certificate.
func (c *Certificates) Dial(conn net.Conn) Conn {
	return Conn{tls.Client(conn, c.current().dial), c, x509.ExtKeyUsageServerAuth}
}

// DialMember is like Dial, for a node that expects a certain member of its cluster.
func (c *Certificates) DialMember(conn net.Conn) Conn {
	return Conn{tls.Client(conn, c.current().dialMember), c, x509.ExtKeyUsageServerAuth}
}

// IsRejectedAsMember examines the handshake error of an accepted connection. It reports whether the caller has used
// [Certificates.DialMember] and has then rejected this node's certificate. Nothing proves who the caller is.
func (c Conn) IsRejectedAsMember(err error) bool {
	// Package tls has no exported type for a received alert.
	alert, ok := errors.AsType[*net.OpError](err)
	const badCertificate = tls.AlertError(42)
	return ok && alert.Op == "remote error" && alert.Err.Error() == badCertificate.Error() &&
		c.ConnectionState().NegotiatedProtocol == memberProtocol
}

// Accept returns the server side of TLS on conn. Its handshake accepts any
// certificate, so the caller must validate the certificate with [Conn.Peer].
func (c *Certificates) Accept(conn net.Conn) Conn {
	return Conn{tls.Server(conn, c.current().listen), c, x509.ExtKeyUsageClientAuth}
}

// Peer validates and returns the peer's certificate after the handshake. It
// uses the current authorities and deny list, which may have changed since the
// handshake began, and fails with Denied.
func (c Conn) Peer() (*PeerCertificate, error) {
	// Load the counter first, so that a concurrent change causes a revalidation.
	s := &PeerCertificate{chain: c.ConnectionState().PeerCertificates, use: c.use, validatedAt: c.certs.changes.Load()}
	l := c.certs.current()
	var err error
	s.name, err = c.certs.check(l, s.chain, c.use, c.certs.now())
	return s, err
}
