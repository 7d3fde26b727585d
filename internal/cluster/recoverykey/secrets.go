package recoverykey

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/subtle"
	"encoding/json"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/transport/auth"
)

// maxSecrets limits [Secrets.All]. A repository whose secret has been dropped still opens with a recovery key.
const maxSecrets = 64

// The labels separate the keys of the two kinds of encrypted values. Every client can read the layout, so a stored copy must
// not be valid as a change.
const (
	labelStored = "foci recovery layout 1"
	labelChange = "foci recovery change 1"
)

// Secrets is the nodes' knowledge of the recovery key.
type Secrets struct {
	Recipient string `json:"recipient"`
	// Ending holds the key's last characters. It is encrypted like the other fields, so it helps nobody to guess the key.
	Ending string `json:"ending"`
	// All begins with the secret of the recovery key. The secrets of replaced keys follow, newest first, because existing
	// repositories depend on them.
	All [][]byte `json:"secrets"`
}

func (k *Key) forNodes() Secrets { return Secrets{k.Recipient(), k.Ending(), k.secrets()} }

// add appends the secrets that s lacks.
func (s *Secrets) add(more [][]byte) {
	for _, secret := range more {
		if len(s.All) < maxSecrets && !slices.ContainsFunc(s.All, func(has []byte) bool { return bytes.Equal(has, secret) }) {
			s.All = append(s.All, secret)
		}
	}
}

// aeadOf returns a symmetric cipher, so that a value that decrypts is also known to come from a holder of the cluster key.
func aeadOf(key auth.Key, label string) cipher.AEAD {
	derived := key.Derive(label)
	block, err := aes.NewCipher(derived[:])
	if err != nil {
		panic(err) // The key size is constant.
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic(err) // The block cipher is AES.
	}
	return aead
}

func encrypt(key auth.Key, label string, v any) []byte {
	text, _ := json.Marshal(v) // The values have only strings, bytes and booleans.
	return aeadOf(key, label).Seal(nil, nil, text, nil)
}

// decrypt decodes the first copy that one of the keys can decrypt, and reports whether there is such a copy.
func decrypt(keys []auth.Key, label string, copies [][]byte, v any) bool {
	for _, key := range keys {
		for _, sealed := range copies {
			if text, err := aeadOf(key, label).Open(nil, nil, sealed, nil); err == nil {
				return json.Unmarshal(text, v) == nil
			}
		}
	}
	return false
}

func (s *Secrets) store(keys []auth.Key, confirmed bool) *layout.Recovery {
	r := &layout.Recovery{Recipient: s.Recipient, Confirmed: confirmed}
	for _, key := range keys {
		r.Copies = append(r.Copies, encrypt(key, labelStored, s))
	}
	return r
}

// Initial returns the entry for the first layout of a new cluster.
func (k *Key) Initial(keys []auth.Key) *layout.Recovery {
	s := k.forNodes()
	return s.store(keys, false)
}

// Require fails unless the cluster has a recovery key that its owner has confirmed.
func Require(r *layout.Recovery) error {
	switch {
	case r == nil:
		return &foci.Error{
			Kind: foci.PreconditionFailed, Msg: "the cluster has no recovery key, which encrypted backups need",
			Fix: "run foci recovery-key create on a node",
		}
	case !r.Confirmed:
		return &foci.Error{
			Kind: foci.PreconditionFailed, Msg: "the recovery key is not confirmed, and an encrypted backup would be useless without that key",
			Fix: "copy the file " + File + " from the node's directory to a safe place away from the server, and run foci recovery-key confirm",
		}
	}
	return nil
}

// Open returns the secrets in a layout. It fails with NotReady if none of the cluster keys decrypts them.
func Open(r *layout.Recovery, keys []auth.Key) (*Secrets, error) {
	if r == nil {
		return nil, Require(r)
	}
	s := new(Secrets)
	if !decrypt(keys, labelStored, r.Copies, s) || s.Recipient != r.Recipient || len(s.All) == 0 {
		return nil, &foci.Error{
			Kind: foci.NotReady, Msg: "the recovery key was set under a cluster key that the node does not have",
			Fix: "on a node, run foci recovery-key create --from FILE with your copy of " + File + "; without a copy, run foci recovery-key create --replace",
		}
	}
	return s, nil
}

// Confirm returns the entry marked as confirmed, if the given ending matches the last characters of the recovery key.
func Confirm(r *layout.Recovery, keys []auth.Key, ending string) (*layout.Recovery, error) {
	s, err := Open(r, keys)
	if err != nil {
		return nil, err
	}
	if subtle.ConstantTimeCompare([]byte(ending), []byte(s.Ending)) != 1 {
		return nil, &foci.Error{
			Kind: foci.Invalid, Msg: "these are not the last characters of the cluster's recovery key",
			Fix: "enter the end of the line that begins with " + keyPrefix + ", from the file that names the public key " + Abbreviate(r.Recipient),
		}
	}
	return &layout.Recovery{Recipient: r.Recipient, Confirmed: true, Copies: r.Copies}, nil
}

// Extend returns the entry with a copy for each of the cluster keys. It returns r if there is nothing to add, or if
// neither those keys nor the former keys can decrypt r. Extend keeps the other copies, because another node may be at
// another step of a rotation.
func Extend(r *layout.Recovery, keys, former []auth.Key) *layout.Recovery {
	s, err := Open(r, slices.Concat(keys, former))
	if err != nil {
		return r
	}
	copies := slices.Clone(r.Copies)
	for _, key := range keys {
		if _, err := Open(r, []auth.Key{key}); err != nil {
			copies = append(copies, encrypt(key, labelStored, s))
		}
	}
	if len(copies) == len(r.Copies) {
		return r
	}
	return &layout.Recovery{Recipient: r.Recipient, Confirmed: r.Confirmed, Copies: copies[max(0, len(copies)-layout.MaxRecoveryCopies):]}
}

// Change sets the recovery key.
type Change struct {
	Secrets
	// Replaces is the public half that the change expects in the layout, or is empty. It prevents the replay of a change.
	Replaces  string `json:"replaces"`
	Confirmed bool   `json:"confirmed"`
	// Inherit applies if the cluster already has another confirmed key. The cluster then keeps that key, and adds only
	// the secrets.
	Inherit bool `json:"inherit"`
}

// NewChange returns the change from a layout's entry, which may be nil, to the key k. If the bundle is not nil, the
// cluster also gets the bundle's secrets.
func NewChange(from *layout.Recovery, k *Key, b *Bundle) *Change {
	c := &Change{Secrets: k.forNodes()}
	if from != nil {
		c.Replaces = from.Recipient
	}
	if b != nil {
		c.add(b.Secrets)
	}
	return c
}

// Seal returns the value of [Request.Change].
func (c *Change) Seal(key auth.Key) []byte { return encrypt(key, labelChange, c) }

// Apply returns the entry that results from a sealed [Change]. It fails with Denied unless a holder of one of the cluster keys
// has sealed the change.
func Apply(r *layout.Recovery, keys []auth.Key, sealed []byte) (*layout.Recovery, error) {
	var c Change
	if !decrypt(keys, labelChange, [][]byte{sealed}, &c) {
		return nil, &foci.Error{
			Kind: foci.Denied, Msg: "only a holder of this cluster's key can set the recovery key",
			Fix: "run the command on a node, and name the node's cluster.key with --key",
		}
	}
	if r == nil {
		r = new(layout.Recovery)
	}
	if r.Recipient != c.Replaces && r.Recipient != c.Recipient {
		return nil, &foci.Error{Kind: foci.PreconditionFailed, Msg: "another command has changed the recovery key", Fix: "run foci recovery-key show"}
	}
	old, err := Open(r, keys)
	switch {
	case err != nil: // The cluster has no recovery key, or has lost the cluster key under which it was set.
		return c.store(keys, c.Confirmed), nil
	case c.Inherit && r.Confirmed:
		old.add(c.All)
		return old.store(keys, true), nil
	}
	c.add(old.All)
	return c.store(keys, c.Confirmed || r.Confirmed && r.Recipient == c.Recipient), nil
}
