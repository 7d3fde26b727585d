package client

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
)

// checkDefault validates the default encryption of a bucket.
func (e Encryption) checkDefault() error {
	switch {
	case e.Customer:
		return foci.Errorf(foci.Invalid, "a customer's key cannot be the default encryption, because Foci does not store that key")
	case e.Key != "":
		return keyring.CheckName(e.Key)
	}
	return nil
}

// CheckEncryption reports whether e could become the default encryption of a bucket, and changes nothing. It
// fails with Invalid if the master key is unused and a node lacks it. The zero value is always valid.
func (c *Client) CheckEncryption(ctx context.Context, e Encryption) error {
	l := c.layout.Load()
	if err := e.checkDefault(); err != nil || e.IsZero() || l.CurrentKey(e.Key) != nil {
		return err
	}
	_, err := peer.AgreedKey(c.peer.KeyReports(ctx, l.Nodes), e.Key)
	return err
}

// EncryptionKeys returns the sorted names of the master keys: the keys that are in use, and the unused keys
// that one of the nodes reports. The first write with an unused key fails unless every node has that key.
func (c *Client) EncryptionKeys(ctx context.Context) ([]string, error) {
	var s status.Keys // A node report includes these fields.
	if err := c.peer.AnyNode(func(n foci.NodeID) error { return c.peer.Ask(ctx, n, status.AskNode, &s) }); err != nil {
		return nil, err
	}
	return keyring.Names(slices.Concat(c.layout.Load().MasterKeys(), s.MasterKeys)), nil
}

// KeyState says whether the cluster needs a generation of a master key.
type KeyState string

// The states of a master key's generation.
const (
	KeyInUse  KeyState = "in use" // stored data needs this generation
	KeyUnused KeyState = "unused" // the newest generation of a name under which nothing has been encrypted
	KeyNext   KeyState = "next"   // a newer generation than the one in use; see [Client.RotateMasterKey]
	KeyOld    KeyState = "old"    // only earlier backups may need this generation
)

// MasterKey describes one generation of a master key, and lists the nodes by whether they have it.
type MasterKey struct {
	KeyFingerprint
	State   KeyState `json:"state"`
	Nodes   []string `json:"nodes,omitempty"`   // Nodes have the key.
	Missing []string `json:"missing,omitempty"` // Missing lists the nodes that lack the key.
	Unknown []string `json:"unknown,omitempty"` // Unknown lists the nodes that did not report their keys.
}

// MasterKeys lists the master keys that the layout uses or that any node has, sorted by name. It needs the right
// to read all buckets.
func (c *Client) MasterKeys(ctx context.Context) ([]MasterKey, error) {
	var latest NodeReport
	if err := c.peer.AnyNode(func(n foci.NodeID) error { return c.peer.Ask(ctx, n, status.AskNode, &latest) }); err != nil {
		return nil, err
	}
	if err := c.peer.AwaitLayout(ctx, latest.Epoch, c.peer.Now()+layoutAttemptTimeout); err != nil {
		return nil, err
	}
	l := c.layout.Load()
	reports := c.peer.KeyReports(ctx, l.Nodes)
	if !slices.ContainsFunc(reports, func(r peer.KeyReport) bool { return r.Err == nil }) {
		return nil, reports[0].Err
	}
	inUse := l.MasterKeys()
	all := slices.Clone(inUse)
	for _, r := range reports {
		for _, m := range r.MasterKeys {
			if !slices.Contains(all, m) {
				all = append(all, m)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b keyring.Master) int { return strings.Compare(a.Name, b.Name) })
	keys := make([]MasterKey, len(all))
	for i, m := range all {
		keys[i] = describeKey(m, inUse, reports)
	}
	return keys, nil
}

func describeKey(m keyring.Master, inUse []keyring.Master, reports []peer.KeyReport) MasterKey {
	k := MasterKey{KeyFingerprint: KeyFingerprint{m.Name, m.Fingerprint.String()}, State: KeyOld}
	isNewest := false
	for _, r := range reports {
		switch {
		case r.Err != nil:
			k.Unknown = append(k.Unknown, r.Node)
		case keyring.Has(r.MasterKeys, m.Fingerprint):
			k.Nodes = append(k.Nodes, r.Node)
		default:
			k.Missing = append(k.Missing, r.Node)
		}
		if newest, ok := keyring.Newest(r.MasterKeys, m.Name); ok && newest == m.Fingerprint {
			isNewest = true
		}
	}
	_, nameUsed := keyring.Newest(inUse, m.Name)
	switch {
	case keyring.Has(inUse, m.Fingerprint):
		k.State = KeyInUse
	case isNewest && nameUsed:
		k.State = KeyNext
	case isNewest:
		k.State = KeyUnused
	}
	return k
}

// RotateMasterKey makes the cluster use the newest generation of the named master key, and returns that
// generation. It rewrites no object. It requires administrator rights, and fails unless every node is up and
// has the same newest generation. The why argument is recorded in the layout history.
//
// The rotation is a single layout change, and the call can be repeated after any error.
func (c *Client) RotateMasterKey(ctx context.Context, name, why string) (KeyFingerprint, error) {
	if _, err := c.peer.RotateKey(ctx, name, cmp.Or(why, "a client in Go")); err != nil {
		return KeyFingerprint{}, err
	}
	d := c.layout.Load().CurrentKey(name)
	if d == nil {
		return KeyFingerprint{}, foci.Errorf(foci.Protocol, "the node reported a rotation of master key %q, but its layout has no such key", name)
	}
	return KeyFingerprint{name, d.Master.String()}, nil
}
