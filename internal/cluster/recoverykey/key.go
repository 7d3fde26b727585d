package recoverykey

import (
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
	"strings"

	"filippo.io/age"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/storage/vfs"
)

const (
	// File is the name of a new recovery key's file, beside the file with the cluster key.
	File = "recovery.key"
	// EndingLength is how many of the key's last characters the owner must enter to prove possession of the key.
	EndingLength = 8

	keyPrefix   = "AGE-SECRET-KEY-"
	maxFileSize = 64 << 10

	// hybridPrefix begins the public half of a post-quantum key.
	hybridPrefix = "age1pq1"
	// shortLength is the length of the public half of an X25519 key.
	shortLength = 62
)

// Key is the content of a recovery key file. Its first identity is the recovery key. Any further identities are earlier
// recovery keys, which are used only to decrypt backups.
type Key struct{ identities []identity }

// identity is a post-quantum hybrid identity of age, or an X25519 identity.
type identity interface {
	age.Identity
	fmt.Stringer
}

// Generate returns a new random key. The key is a post-quantum hybrid, because every client can read its public half
// in the layout, and a backup may be kept for decades.
func Generate() (*Key, error) {
	hybrid, err := age.GenerateHybridIdentity()
	if err != nil {
		return nil, foci.Errorf(foci.Internal, "generating a recovery key: %w", err)
	}
	return &Key{[]identity{hybrid}}, nil
}

// Load reads a recovery key file. It accepts any permissions, because the file often comes from a USB stick.
func Load(path string) (*Key, error) {
	text, err := files.ReadTextFile(files.OS(), path, maxFileSize)
	if err != nil {
		return nil, &foci.Error{
			Kind: foci.Invalid, Where: path, Msg: "the recovery key cannot be read", Err: vfs.Cause(err),
			Fix: "give the path of your copy of " + File,
		}
	}
	k, err := Parse(text)
	if err != nil {
		return nil, foci.Errorf(foci.Invalid, "%s: %w", path, err)
	}
	return k, nil
}

// Parse parses a recovery key file. It ignores comments, letter case and spaces, because the key may have been typed from
// paper. An error never quotes the text.
func Parse(text []byte) (*Key, error) {
	k := new(Key)
	for i, line := range strings.Split(string(text), "\n") {
		line, _, _ = strings.Cut(line, "#")
		line = normalize(line)
		if line == "" {
			continue
		}
		if !strings.HasPrefix(line, keyPrefix) {
			return nil, &foci.Error{
				Kind: foci.Invalid, Msg: fmt.Sprintf("line %d is not a recovery key, which begins with %s", i+1, keyPrefix),
				Fix: "give your copy of " + File + ", not cluster.key or master.key",
			}
		}
		parsed, err := age.ParseIdentities(strings.NewReader(line))
		if err != nil {
			return nil, &foci.Error{
				Kind: foci.Invalid, Msg: fmt.Sprintf("the recovery key in line %d is incomplete or has a wrong character", i+1),
				Fix: "compare the line with the original",
			}
		}
		k.identities = append(k.identities, parsed[0].(identity))
	}
	if len(k.identities) == 0 {
		return nil, &foci.Error{Kind: foci.Invalid, Msg: "the file holds no recovery key", Fix: "give your copy of " + File}
	}
	return k, nil
}

func normalize(text string) string { return strings.ToUpper(strings.Join(strings.Fields(text), "")) }

// Text returns the content of the key's file, which age's own tool also reads. The text is secret.
func (k *Key) Text() []byte {
	const header = "# Foci recovery key. Encrypted backups cannot be restored without it, so keep a copy away from the server.\n"
	return fmt.Appendf(nil, "%s# public key: %s\n%s\n", header, Abbreviate(k.Recipient()), k.identities[0])
}

// Recipient returns the public half of the key.
func (k *Key) Recipient() string {
	if hybrid, ok := k.identities[0].(*age.HybridIdentity); ok {
		return hybrid.Recipient().String()
	}
	return k.identities[0].(*age.X25519Identity).Recipient().String()
}

// IsPostQuantum reports whether a public half belongs to a post-quantum key.
func IsPostQuantum(recipient string) bool { return strings.HasPrefix(recipient, hybridPrefix) }

// Abbreviate returns the beginning of a public half, for people to compare. The complete public half of a
// post-quantum key has about 2,000 characters.
func Abbreviate(recipient string) string {
	if len(recipient) <= shortLength {
		return recipient
	}
	return recipient[:shortLength] + "..."
}

// Ending returns the last [EndingLength] characters of the key.
func (k *Key) Ending() string { return EndingOf(k.identities[0].String()) }

// EndingOf returns the last [EndingLength] characters of a text that a person has entered, or all of a shorter text.
func EndingOf(text string) string {
	text = normalize(text)
	return text[max(0, len(text)-EndingLength):]
}

// secrets returns the secret of each identity.
func (k *Key) secrets() (all [][]byte) {
	for _, identity := range k.identities {
		all = append(all, derive([]byte(identity.String()), "foci recovery secret"))
	}
	return all
}

// keySize is the size of secrets and of the keys of repositories, in bytes.
const keySize = 32

// derive returns an independent secret for the given purpose.
func derive(secret []byte, purpose string) []byte {
	b, err := hkdf.Key(sha256.New, secret, nil, purpose, keySize)
	if err != nil {
		panic(err) // HKDF fails only for a size above 8160 bytes.
	}
	return b
}
