package account

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/base32"
	"encoding/base64"
	"encoding/json"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/transport/auth"
)

// MaxToken limits a session token, in bytes.
const MaxToken = 16 << 10

// A token is the base64url encoding of a header and of the content, which is encrypted with AES-256-GCM. The header is
// the format and a random ID. The ID determines the access key. The cluster key and the access key determine the secret
// and the encryption key, so every session has its own encryption key.
const (
	tokenFormat = 1
	tokenHeader = 1 + 15

	labelTokenKey      = "foci s3 session token "
	labelSessionSecret = "foci s3 session secret "
)

var errAltered = refuse(ErrBadToken, "it is malformed or altered, or was issued with another cluster key")

// tokenContent is the content of a session token.
type tokenContent struct {
	Identity Identity `json:"id"`
	Rights   string   `json:"rights"` // Rights holds the rights that the session had when it was issued.
	Name     string   `json:"name,omitempty"`
	Issued   int64    `json:"issued"` // Issued and Expires are Unix times.
	Expires  int64    `json:"expires"`

	policy []byte // policy is stored after the JSON, because escaping would enlarge it.
}

// sessionKeys derives the key pair and the cipher of the token with the given header.
func sessionKeys(key auth.Key, header []byte) (Pair, cipher.AEAD) {
	access := sessionPrefix + base32.StdEncoding.EncodeToString(header[1:])
	derived := key.Derive(labelTokenKey + access)
	block, _ := aes.NewCipher(derived[:])          // The key has a valid length.
	aead, _ := cipher.NewGCMWithRandomNonce(block) // The cipher is AES.
	return Pair{access, secret(key.Derive(labelSessionSecret + access))}, aead
}

// sealToken returns a new token and its key pair.
func sealToken(key auth.Key, content *tokenContent) (string, Pair, error) {
	text, err := json.Marshal(content)
	if err != nil {
		return "", Pair{}, foci.Errorf(foci.Internal, "encoding a session token: %w", err)
	}
	header := make([]byte, tokenHeader)
	_, _ = rand.Read(header) // never fails
	header[0] = tokenFormat
	pair, aead := sessionKeys(key, header)
	sealed := aead.Seal(nil, nil, codec.AppendBytes(codec.AppendBytes(nil, text), content.policy), header)
	token := base64.RawURLEncoding.EncodeToString(append(header, sealed...))
	if len(token) > MaxToken {
		return "", Pair{}, &foci.Error{Kind: foci.TooLarge, Msg: "the session token would be too long", Fix: "request a single role, or use a shorter session policy"}
	}
	return token, pair, nil
}

// openToken returns the content and the key pair of a token that one of the keys has sealed.
func openToken(keys []auth.Key, token string) (*tokenContent, Pair, error) {
	b, err := base64.RawURLEncoding.Strict().DecodeString(token)
	// The decoder skips line breaks, so the length must be checked too.
	if err != nil || len(b) < tokenHeader || b[0] != tokenFormat || base64.RawURLEncoding.EncodedLen(len(b)) != len(token) {
		return nil, Pair{}, errAltered
	}
	for _, key := range keys {
		pair, aead := sessionKeys(key, b[:tokenHeader])
		plain, err := aead.Open(nil, nil, b[tokenHeader:], b[:tokenHeader])
		if err != nil {
			continue
		}
		r, content := codec.NewReader(plain), new(tokenContent)
		text := r.Bytes(MaxToken)
		if policy := r.Bytes(MaxPolicy); len(policy) > 0 {
			content.policy = policy
		}
		if r.Bad() || r.More() || json.Unmarshal(text, content) != nil {
			break
		}
		return content, pair, nil
	}
	return nil, Pair{}, errAltered
}
