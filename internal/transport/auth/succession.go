package auth

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
)

// A restored cluster has a new key, but its clients have credentials of the old cluster's key. A "succession" lets those
// clients connect, without giving the old key to any node:
//
//  1. The holder of the old key signs an "endorsement": a certificate for the authority of the new key.
//  2. The nodes find the old authority's certificate and the endorsement in [SuccessionFile].
//  3. A node presents the endorsement with its own certificate, so that an old client trusts the node. The node in turn
//     accepts the client's certificate from the old authority.
//  4. The client notices that the node's authority differs from its own, and renews its credential as it would after a
//     key rotation. The old cluster refuses the renewed credential, so a trial restore renews none; see
//     [Certificates.IsFormer].
//
// These invariants keep the old key from regaining its former power:
//
//  1. The old authority never authenticates a node. It also never authenticates a client that is exempt from
//     revocations.
//  2. Only a client with a credential file trusts an endorsement. The nodes of the old cluster might still be running,
//     and this rule keeps them from accepting a node of the restored cluster as a member.
//  3. A succession ends when its endorsement expires, by which time every old credential has expired. A rotation of the
//     new key also ends it.

// successionLife covers the lifetime of a credential that was issued just before the restore.
const successionLife = certificateLife + clockSkew

// succession is one former authority, and its endorsement of the present authority.
type succession struct{ former, endorsement *x509.Certificate }

// SuccessionFile returns the path of an optional file that accompanies a cluster key file. That file holds the result
// of [Succession]. Nodes that share a key file through links also share this file.
func SuccessionFile(keyFile string) string {
	if target, err := filepath.EvalSymlinks(keyFile); err == nil {
		keyFile = target
	}
	return keyFile + ".former.pem"
}

// Succession returns the text that lets nodes with a new key, given in the next argument, accept the clients of the
// former keys. The text holds no secret.
func Succession(former []Key, next Key, now time.Time) ([]byte, error) {
	if len(former) > MaxKeys {
		return nil, foci.Errorf(foci.Invalid, "a cluster has at most %d keys at a time, not %d", MaxKeys, len(former))
	}
	successor, err := next.Authority()
	if err != nil {
		return nil, err
	}
	text := []byte("# The nodes accept the client credentials of a former cluster key. Delete this file to end that.\n")
	for _, key := range former {
		old, err := key.Authority()
		if err != nil {
			return nil, err
		}
		endorsement, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
			SerialNumber: serial(), RawSubject: successor.cert.RawSubject, SubjectKeyId: successor.cert.SubjectKeyId,
			NotBefore: now.Add(-clockSkew), NotAfter: now.Add(successionLife),
			KeyUsage: x509.KeyUsageCertSign, IsCA: true, MaxPathLenZero: true, BasicConstraintsValid: true,
		}, old.cert, successor.key.Public(), old.key)
		if err != nil {
			return nil, foci.Errorf(foci.Internal, "endorsing the new cluster key: %w", err)
		}
		text = append(text, certPEM(old.cert.Raw, endorsement)...)
	}
	return text, nil
}

// parseSuccessions parses the result of [Succession].
func parseSuccessions(text []byte) (all []succession, err error) {
	certs, err := parseCertificates(text)
	if err != nil {
		return nil, err
	}
	if len(certs) == 0 || len(certs)%2 != 0 || len(certs) > 2*MaxKeys {
		return nil, foci.Errorf(foci.Invalid, "the file has %d certificates, want 1 to %d pairs", len(certs), MaxKeys)
	}
	for pair := range slices.Chunk(certs, 2) {
		s := succession{former: pair[0], endorsement: pair[1]}
		if !s.isSigned() {
			return nil, foci.Errorf(foci.Invalid, "a certificate is not signed by the former authority that comes before it in the file")
		}
		all = append(all, s)
	}
	return all, nil
}

// isSigned reports whether the authority of a cluster key has signed the endorsement. A separate authority endorses
// nothing, because an endorsement would evade the constraints on that authority's intermediates.
func (s succession) isSigned() bool {
	isOfKey := slices.Equal(s.former.Subject.Organization, []string{AnyCluster})
	return isOfKey && s.endorsement.IsCA && s.endorsement.CheckSignatureFrom(s.former) == nil
}

func (s succession) hasEnded(now time.Time) bool { return now.After(s.endorsement.NotAfter) }

// successionFile reads [SuccessionFile]. A nil *successionFile has no successions.
type successionFile struct {
	fs   files.FS
	path string
	log  *slog.Logger
}

func (f *successionFile) stamp() string {
	if f == nil {
		return ""
	}
	return stamps(f.fs, f.path)
}

// read returns the successions that endorse an authority. An unusable file only locks out the old clients, so it must not
// keep a node from starting.
func (f *successionFile) read(present *x509.Certificate) []succession {
	if f == nil {
		return nil
	}
	text, err := files.ReadTextFile(f.fs, f.path, maxPEM)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var all []succession
	if err == nil {
		all, err = parseSuccessions(text)
	}
	if err != nil {
		f.log.Error("the credentials of the former cluster key are refused; copy the file again, or delete it", "file", f.path, "err", err)
	}
	return slices.DeleteFunc(all, func(s succession) bool {
		return !bytes.Equal(s.endorsement.RawSubjectPublicKeyInfo, present.RawSubjectPublicKeyInfo)
	})
}

// endorsed returns the certificate that the process presents when it accepts a connection.
func (l *certSet) endorsed() tls.Certificate {
	own := l.own
	for _, s := range l.successions {
		own.Certificate = append(slices.Clip(own.Certificate), s.endorsement.Raw)
	}
	return own
}

// IsFormer reports whether a former cluster key has signed a peer's certificate. Both c and peer may be nil.
func (c *Certificates) IsFormer(peer *PeerCertificate) bool {
	if c == nil || peer == nil || len(peer.chain) == 0 {
		return false
	}
	return slices.ContainsFunc(c.current().successions, func(s succession) bool { return peer.chain[0].CheckSignatureFrom(s.former) == nil })
}

// isInherited reports whether a succession makes a certificate chain valid, although no trusted authority has signed
// the chain.
func (c *Certificates) isInherited(l *certSet, chain []*x509.Certificate, options x509.VerifyOptions, now time.Time) bool {
	isIssuedBy := func(authority *x509.Certificate) bool {
		options.Roots, options.Intermediates = x509.NewCertPool(), nil
		options.Roots.AddCert(authority)
		_, err := chain[0].Verify(options)
		return err == nil
	}
	if _, isClient := c.source.(*bundleSource); !isClient {
		n, err := nameOf(chain[0])
		if err != nil || !n.Node.IsZero() || n.Client == keyClient {
			return false
		}
		return slices.ContainsFunc(l.successions, func(s succession) bool { return !s.hasEnded(now) && isIssuedBy(s.former) })
	}
	// A signed route and a renewed certificate come without the endorsement, so the client remembers the endorsement
	// from the handshake.
	candidates := slices.Clone(chain[1:])
	if known := c.successor.Load(); known != nil {
		candidates = append(candidates, known)
	}
	for _, endorsement := range candidates {
		isEndorsed := slices.ContainsFunc(l.authorities, func(trusted *x509.Certificate) bool {
			s := succession{former: trusted, endorsement: endorsement}
			return !s.hasEnded(now) && s.isSigned()
		})
		if isEndorsed && isIssuedBy(endorsement) {
			c.successor.Store(endorsement)
			return true
		}
	}
	return false
}
