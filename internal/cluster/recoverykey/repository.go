package recoverykey

import (
	"bytes"
	"crypto/hmac"
	"encoding/json"
	"io"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/transport/auth"
)

// MaxBundle limits the size of a sealed bundle, in bytes.
const MaxBundle = 256 << 10

// Header identifies the key of a repository. It is not secret.
type Header struct {
	ID []byte `json:"id"`
	// Check derives from the repository's key. Nobody can make a valid header without a secret, so the operator of a store
	// cannot substitute a repository whose key the operator knows.
	Check []byte `json:"check"`
}

func repositoryKey(secret, id []byte) []byte {
	return derive(secret, "foci repository key "+string(id))
}

func checkOf(key []byte) []byte { return derive(key, "foci repository check") }

// Matches reports whether key is the key of the header's repository.
func (h *Header) Matches(key []byte) bool {
	return len(key) == keySize && hmac.Equal(checkOf(key), h.Check)
}

// keyFrom returns the repository's key, or nil if that key derives from none of the secrets.
func (h *Header) keyFrom(secrets [][]byte) []byte {
	for _, secret := range secrets {
		if key := repositoryKey(secret, h.ID); h.Matches(key) {
			return key
		}
	}
	return nil
}

// NewHeader returns the header of a new repository. The result depends only on the secret and the location. Two
// processes that create the repository at once therefore write the same header, which matters because a store has no
// conditional writes.
func (s *Secrets) NewHeader(location string) *Header {
	id := derive(s.All[0], "foci repository id "+location)
	return &Header{id, checkOf(repositoryKey(s.All[0], id))}
}

// KeyOf returns the key of a repository, or nil if the repository belongs to another recovery key.
func (s *Secrets) KeyOf(h *Header) []byte { return h.keyFrom(s.All) }

// KeyOf returns the key of a repository that was created under this recovery key, or nil. A repository that is older than
// the recovery key has its key in [Bundle.RepositoryKey].
func (k *Key) KeyOf(h *Header) []byte { return h.keyFrom(k.secrets()) }

// Bundle holds the keys that a restore needs.
type Bundle struct {
	Sealed        time.Time `json:"sealed"`
	RepositoryKey []byte    `json:"repository_key"`
	Secrets       [][]byte  `json:"secrets"` // Secrets is [Secrets.All].
	// ClusterKey and MasterKeys are the contents of the files cluster.key and master.key. MasterKeys may be empty.
	ClusterKey string `json:"cluster_key"`
	MasterKeys string `json:"master_keys,omitempty"`
	// S3Authority is the authority that the S3 clients trust, or nil. It is here and not in the manifest, because an
	// administrator can write a manifest, and must not be able to choose the authority of a restored cluster.
	S3Authority *layout.Authority `json:"s3_authority,omitempty"`
}

// Sealed is a bundle that only the recovery key opens.
type Sealed struct {
	// Fingerprint is the same for all bundles with the same keys, and reveals nothing about those keys.
	Fingerprint []byte `json:"fingerprint"`
	Age         []byte `json:"age"` // Age is a file in age's format.
}

// Seal encrypts a node's keys to the recovery key.
func (s *Secrets) Seal(repositoryKey []byte, keys []auth.Key, masters *keyring.Masters, s3 *layout.Authority, now time.Time) (*Sealed, error) {
	//lint:ignore SA1019 A cluster keeps the X25519 key of release 0.9.0 until its owner replaces that key.
	recipients, err := age.ParseRecipients(strings.NewReader(s.Recipient))
	if err != nil {
		return nil, err
	}
	b := Bundle{RepositoryKey: repositoryKey, Secrets: s.All, ClusterKey: string(auth.KeysText(keys...)), MasterKeys: string(masters.Text())}
	b.S3Authority = s3
	undated, _ := json.Marshal(b) // A bundle has only strings, bytes and a valid time.
	b.Sealed = now.UTC()
	text, _ := json.MarshalIndent(b, "", "  ")
	encrypted, err := age.EncryptReader(bytes.NewReader(text), recipients...)
	if err != nil {
		return nil, err
	}
	file, err := io.ReadAll(encrypted)
	return &Sealed{derive(s.All[0], "foci bundle fingerprint "+string(undated))[:8], file}, err
}

// Unseal opens a bundle. It fails with Corrupt if the bundle is damaged, forged or sealed to another key.
func (k *Key) Unseal(sealed []byte) (*Bundle, error) {
	secrets := k.secrets()
	for i, identity := range k.identities {
		r, err := age.Decrypt(bytes.NewReader(sealed), identity)
		if err != nil {
			continue
		}
		var b Bundle
		text, err := io.ReadAll(r)
		if err == nil && json.Unmarshal(text, &b) == nil && len(b.Secrets) > 0 && hmac.Equal(b.Secrets[0], secrets[i]) {
			return &b, nil
		}
	}
	return nil, foci.Errorf(foci.Corrupt, "the sealed keys are damaged, or belong to another recovery key")
}
