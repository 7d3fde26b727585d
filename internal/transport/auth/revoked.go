package auth

import (
	"crypto/hmac"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// A process refuses the peers on two lists. The first list is its deny file, which can name any peer. The second list
// holds the cluster's revocations, to which any administrator can add an entry. Revocations therefore never apply to
// members, or to a client that connects with the cluster key. Without these exceptions, an administrator could stop the
// cluster for good, or lock out the only person who can lift the revocation.
//
// An entry is a line of a deny file in its canonical spelling: "name client/NAME" or "serial HEX".

// NameEntry returns the entry that revokes all credentials of a client.
func NameEntry(client string) string { return "name " + string(rights.Client(client)) }

// SerialEntry returns the entry that revokes the certificate with the given serial number, which has no leading zeros.
func SerialEntry(serial []byte) string {
	if len(serial) == 0 {
		return "serial 00"
	}
	return "serial " + hex.EncodeToString(serial)
}

// ParseEntry returns the entry for a line of a deny file. It fails with Invalid if the cluster cannot store the line.
func ParseEntry(line string) (string, error) {
	d := newDenyList()
	kind, what, _ := strings.Cut(line, " ")
	isValid := d.add(kind, what)
	entries := d.clientEntries()
	refusal := &foci.Error{Kind: foci.Invalid, Where: foci.Clip(what)}
	switch {
	case len(entries) == 1:
		return entries[0], nil
	case !isValid && kind == "serial":
		refusal.Msg, refusal.Fix = "this is not a serial number", fmt.Sprintf("give at most %d hexadecimal digits", 2*maxSerial)
	case !isValid:
		refusal.Msg, refusal.Fix = "this is not the name of a client", "give the name from the first line of the credential file"
	case d.names[rights.Client(keyClient)]:
		refusal.Msg, refusal.Fix = "the cluster key cannot be revoked", "replace the key with foci cluster-key"
	default:
		refusal.Msg, refusal.Fix = "the cluster stores only the revocations of clients", `add the line "name `+what+`" to the deny file of each node`
	}
	return "", refusal
}

// clientEntries returns the sorted entries that the cluster can store.
func (d *denyList) clientEntries() (entries []string) {
	for p := range d.names {
		if !p.IsNode() && p != rights.Client(keyClient) {
			entries = append(entries, "name "+string(p))
		}
	}
	for serial := range d.serials {
		entries = append(entries, SerialEntry([]byte(serial)))
	}
	slices.Sort(entries)
	return entries
}

// FileEntries returns the sorted entries of the deny file that the cluster can store. It reloads a changed file first. A nil
// c has no entries.
func (c *Certificates) FileEntries() []string {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.denyFile == nil {
		return nil
	}
	c.reloadDenied()
	return c.denyFile.list.clientEntries()
}

// SetRevoked replaces the cluster's revocations, which must be sorted, and reports whether they have changed. It does
// nothing if c is nil. The caller must serialize the calls.
func (c *Certificates) SetRevoked(entries []string) (changed bool) {
	if c == nil || slices.Equal(entries, c.RevokedEntries()) {
		return false
	}
	c.revoked.Store(&entries)
	c.changes.Add(1)
	return true
}

// RevokedEntries returns the last argument of [Certificates.SetRevoked]. A nil c has no entries.
func (c *Certificates) RevokedEntries() []string {
	if c == nil {
		return nil
	}
	if entries := c.revoked.Load(); entries != nil {
		return *entries
	}
	return nil
}

// checkRevoked fails with Denied if the cluster has revoked a client. The serial number is nil if the client's certificate
// is unknown.
func (c *Certificates) checkRevoked(p rights.Principal, serial []byte) error {
	entries := c.RevokedEntries()
	if len(entries) == 0 || p.IsNode() || p == rights.Client(keyClient) {
		return nil
	}
	_, isRevoked := slices.BinarySearch(entries, "name "+string(p))
	if !isRevoked && serial != nil {
		_, isRevoked = slices.BinarySearch(entries, SerialEntry(serial))
	}
	if !isRevoked {
		return nil
	}
	return &foci.Error{
		Kind: foci.Denied, Msg: string(p) + " is denied, because the cluster has revoked its credential",
		Fix: "ask the holder of the cluster key for a credential with another name",
	}
}

// LiftProof returns a proof that a holder of the key has asked to lift a revocation. The proof depends on the time at
// which the entry was stored, so it cannot lift a later revocation of the same client.
func (k Key) LiftProof(entry string, stored time.Time) []byte {
	proof := k.Derive(fmt.Sprintf("foci lift revocation 1 %q %d", entry, stored.UnixNano()))
	return proof[:]
}

// AcceptsLift reports whether one of the current keys has made the proof; see [Key.LiftProof].
func (k *Keys) AcceptsLift(entry string, stored time.Time, proof []byte, now time.Time) bool {
	return slices.ContainsFunc(k.All(now), func(key Key) bool { return hmac.Equal(key.LiftProof(entry, stored), proof) })
}

// OwnEntries returns the entries that would revoke this process's certificate. A nil c has no entries.
func (c *Certificates) OwnEntries() []string {
	if c == nil {
		return nil
	}
	return EntriesOf(c.cur.Load().own.Leaf)
}

// EntriesOf returns the entries that would revoke a certificate. It returns nil unless the certificate is a client's.
func EntriesOf(leaf *x509.Certificate) []string {
	n, err := nameOf(leaf)
	if err != nil || n.Client == "" {
		return nil
	}
	return []string{NameEntry(n.Client), SerialEntry(leaf.SerialNumber.Bytes())}
}
