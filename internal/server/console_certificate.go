package server

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/console"
	"github.com/foci-store/foci/internal/server/settings"
)

// consoleCertificate is the TLS certificate of a node's console.
type consoleCertificate struct {
	log     *slog.Logger
	current atomic.Pointer[tls.Certificate]

	mu        sync.Mutex
	cert, key string    // cert and key name the files, and are empty for a self-signed certificate; guarded by mu.
	checked   time.Time // guarded by mu
	failure   string    // failure is the last logged error; guarded by mu.
}

// certificateCheck is the shortest time between two reads of the certificate's files.
const certificateCheck = time.Second

// loadConsoleCertificate returns nil if the console has no TLS.
func loadConsoleCertificate(c *settings.Node, hostname string, log *slog.Logger) (*consoleCertificate, error) {
	held := &consoleCertificate{log: log}
	switch {
	case c.Console.Cert != "":
		return held, held.use(c.Console.Cert, c.Console.Key)
	case !c.Console.SelfSigned:
		return nil, nil
	}
	names := []string{"localhost", "127.0.0.1", "::1"}
	if public, _ := c.Console.URL(); public != nil { // The settings have been validated.
		names = append(names, public.Hostname())
	}
	pair, err := selfSigned(filepath.Join(c.Dir, selfSignedFile), names, hostname, log)
	if err != nil {
		return nil, err
	}
	held.current.Store(&pair)
	fingerprint := strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(pair.Leaf.Raw)), " ", ":")
	log.Info("the console has a self-signed certificate; compare its fingerprint when a browser warns", "sha256", fingerprint)
	return held, nil
}

// use switches to the certificate in the given files. If it fails, the previous certificate stays in use.
func (c *consoleCertificate) use(cert, key string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.load(cert, key)
}

// load is like the use method, but for a caller that holds c.mu.
func (c *consoleCertificate) load(cert, key string) error {
	c.checked = time.Now()
	pair, err := LoadKeyPair(cert, key)
	if err != nil {
		return foci.Errorf(foci.Invalid, "console: %w", err)
	}
	c.cert, c.key, c.failure = cert, key, ""
	c.current.Store(&pair)
	return nil
}

// get returns the certificate, after reading its files again if that is due.
func (c *consoleCertificate) get() *tls.Certificate {
	if c.mu.TryLock() { // One caller reads the files, so the other callers need not wait for the disk.
		defer c.mu.Unlock()
		if c.cert == "" || time.Since(c.checked) < certificateCheck {
			return c.current.Load()
		}
		if err := c.load(c.cert, c.key); err != nil && err.Error() != c.failure {
			c.failure = err.Error()
			c.log.Error("the console's new certificate cannot be used; the old one stays in use", "err", err)
		}
	}
	return c.current.Load()
}

const (
	selfSignedFile  = "console-self-signed.pem"
	selfSignedLife  = 825 * 24 * time.Hour // Apple's systems refuse a longer lifetime.
	selfSignedRenew = 90 * 24 * time.Hour  // selfSignedRenew is the remaining lifetime below which the server replaces the certificate at startup.
)

// selfSigned returns the certificate in a file, so that a browser's exception for it survives a restart. It replaces the
// file if that certificate is missing, expires soon or lacks one of the names. A new certificate also covers the host name.
func selfSigned(path string, names []string, hostname string, log *slog.Logger) (tls.Certificate, error) {
	old, err := LoadKeyPair(path, path)
	lacks := func(name string) bool { return !console.Certifies(&old, name) }
	if err == nil && time.Until(old.Leaf.NotAfter) > selfSignedRenew && !slices.ContainsFunc(names, lacks) {
		return old, nil
	}
	if hostname != "" && !strings.ContainsFunc(hostname, func(r rune) bool { return r > '~' }) {
		names = append(names, hostname)
	}
	text, err := newSelfSigned(names)
	if err != nil {
		return tls.Certificate{}, foci.Errorf(foci.Internal, "creating the console's certificate: %w", err)
	}
	if err := files.OS().WriteSecret(path, text); err != nil { // A full disk must not keep the console from starting.
		log.Warn("the console's certificate cannot be stored, so it changes at the next start", "err", err)
	}
	return tls.X509KeyPair(text, text)
}

// newSelfSigned returns a certificate and its private key as PEM. The key uses ECDSA, because browsers do not accept Ed25519.
func newSelfSigned(names []string) ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	begins := time.Now().Add(-24 * time.Hour)
	c := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Foci console"}, NotBefore: begins, NotAfter: begins.Add(selfSignedLife),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, BasicConstraintsValid: true,
	}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else {
			c.DNSNames = append(c.DNSNames, name)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	return append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...), err
}
