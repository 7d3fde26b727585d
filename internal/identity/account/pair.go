package account

import (
	"encoding/base64"
	"encoding/hex"
	"regexp"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Pair is the key pair with which a client signs its requests.
type Pair struct {
	AccessKey string `json:"access_key"`
	SecretKey string `json:"secret_key"`
}

// separator separates the name from the rights in an access key. Neither may contain it.
const separator = "~"

// CheckName fails with Invalid unless name can be given to a user or to a credential.
func CheckName(name string) error {
	if IsPerson(name) {
		return foci.Errorf(foci.Invalid, "client name %q: names of this form are reserved for people from an OpenID provider", name)
	}
	if strings.HasPrefix(name, "token.") && tokenName.MatchString(name) {
		return foci.Errorf(foci.Invalid, "client name %q: names of this form are reserved for API tokens", name)
	}
	return auth.CheckClientName(name)
}

// CheckNewName is like [CheckName] for a client that is about to be created. It also refuses the name that is used for
// connections with the cluster key, because revocations do not apply to that name.
func CheckNewName(name string) error {
	if err := CheckName(name); err != nil {
		return err
	}
	if _, err := auth.ParseEntry(auth.NameEntry(name)); err != nil {
		return foci.Errorf(foci.Invalid, "client name %q: the name stands for the cluster key, so the client could not be revoked; choose another name", name)
	}
	return nil
}

// tokenName matches the client name of an API token; see package apitoken.
var tokenName = regexp.MustCompile(`^token\..+\.[0-9a-f]{16}$`)

// NewPair derives the key pair of a client. It fails with Invalid if [CheckNewName] refuses the name.
func NewPair(key auth.Key, name string, r rights.Rights) (Pair, error) {
	if err := CheckNewName(name); err != nil {
		return Pair{}, err
	}
	access := name
	if text := r.String(); text != rights.Data().String() {
		access += separator + base64.RawURLEncoding.EncodeToString([]byte(text))
	}
	return Pair{access, secret(key.Derive(label + access))}, nil
}

// Open is the well-known key of clusters that have no cluster key. Anyone can derive its pairs, but
// anyone may read and write such a cluster anyway.
var Open auth.Key

const label = "foci s3 client "

// secretLen is the length of a secret in bytes. It encodes to 40 characters, like an AWS secret.
// The encoding is hexadecimal, so that a secret needs no quoting in a shell.
const secretLen = 20

func secret(derived [auth.KeySize]byte) string {
	return hex.EncodeToString(derived[:secretLen])
}

const maxAccess = 256 // length limit of an access key in bytes, enough for rights on a few buckets

// parse splits an access key into the client's name and, for a derived pair, its rights.
func parse(access string) (name string, r rights.Rights, err error) {
	name, encoded, given := strings.Cut(access, separator)
	if len(access) > maxAccess || CheckName(name) != nil {
		return "", r, noKey(access)
	}
	if !given {
		return name, rights.Data(), nil
	}
	text, err := base64.RawURLEncoding.DecodeString(encoded)
	if err == nil {
		r, err = rights.Parse(string(text))
	}
	if err != nil {
		return "", r, noKey(access)
	}
	return name, r, nil
}

func noKey(access string) error {
	return foci.Errorf(foci.Denied, "%q is not a valid access key", foci.Clip(access))
}
