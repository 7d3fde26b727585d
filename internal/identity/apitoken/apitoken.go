// Package apitoken stores and verifies the bearer tokens of the HTTP API for administration.
//
// A token's *secret* is the text that a client sends. The cluster stores only its SHA-256 hash. A secret has 256 random
// bits, so it needs neither a salt nor a slow hash.
//
// One record in the reserved bucket holds all tokens. A node can therefore cache that record, and wrong secrets
// cause no extra reads. The record stays after the last token is removed, so that a revoked token gets 401. Without
// the record, the API would be off and return 404, which a client could mistake for a removed resource.
//
// The package has no state, goroutines or locks.
package apitoken

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	// MaxName is the length limit of a token's name. It leaves room for the other parts of [Token.ClientName].
	MaxName = 40
	// MaxTokens limits the tokens of a cluster, including expired tokens. The limit lets one audit line list
	// all tokens.
	MaxTokens = 250

	secretPrefix = "foci_" // secretPrefix lets a scanner recognize a leaked secret.
	secretBytes  = 32
	idBytes      = 8
)

// Token is a stored token.
type Token struct {
	Name     string    `json:"name"`
	ReadOnly bool      `json:"read_only"`
	Created  time.Time `json:"created"`
	Expires  time.Time `json:"expires"`
	// ID distinguishes the token from earlier tokens of the same name. It is not secret.
	ID string `json:"id"`
	// Hash is the SHA-256 hash of the secret.
	Hash []byte `json:"sha256"`
}

// ClientName returns the name in the token's client certificate. Users and credentials cannot get a name of this form.
func (t *Token) ClientName() string { return "token." + t.Name + "." + t.ID }

// Principal returns the token's identity in audit logs and deny lists.
func (t *Token) Principal() rights.Principal { return rights.Client(t.ClientName()) }

// Expired reports whether the token has expired at the given time.
func (t *Token) Expired(now time.Time) bool { return !now.Before(t.Expires) }

// CheckName fails with Invalid unless name is a valid name of a token.
func CheckName(name string) error {
	if auth.CheckName(name) != nil || len(name) > MaxName || strings.ContainsAny(name[:1], "-._") {
		// The error omits the name, which could be a secret that was passed by mistake.
		return foci.Errorf(foci.Invalid, "the token's name is not valid: want 1 to %d letters, digits, '-', '.' or '_', starting with a letter or a digit", MaxName)
	}
	return nil
}

// ParseHeader returns the secret in the value of an Authorization header. It reports false unless the value has the
// scheme Bearer and a well-formed secret.
func ParseHeader(value string) (secret string, ok bool) {
	scheme, secret, _ := strings.Cut(value, " ")
	secret = strings.TrimLeft(secret, " ")
	digits, prefixed := strings.CutPrefix(secret, secretPrefix)
	if !strings.EqualFold(scheme, "Bearer") || !prefixed || len(digits) != 2*secretBytes || strings.Trim(digits, "0123456789abcdef") != "" {
		return "", false
	}
	return secret, true
}

// Set is the record of all tokens.
type Set struct {
	// Tokens is sorted by name.
	Tokens []Token `json:"tokens"`
}

// Find returns the token that has the given secret, or nil. The token may have expired.
func (s *Set) Find(secret string) (found *Token) {
	hash := sha256.Sum256([]byte(secret))
	for i := range s.Tokens {
		if subtle.ConstantTimeCompare(hash[:], s.Tokens[i].Hash) == 1 {
			found = &s.Tokens[i]
		}
	}
	return found
}

func (s *Set) search(name string) (i int, found bool) {
	return slices.BinarySearchFunc(s.Tokens, name, func(t Token, name string) int { return strings.Compare(t.Name, name) })
}

var errDamaged = &foci.Error{
	Kind: foci.Corrupt, Msg: "the record of the API tokens is damaged",
	Fix: "revoke all tokens with foci rm " + reserved.Bucket + "/" + reserved.Tokens + ", and add them again",
}

func decode(_ string, data []byte) (s Set, err error) {
	if json.Unmarshal(data, &s) != nil {
		return Set{}, errDamaged
	}
	return s, nil
}

// Store reads and changes the tokens of a cluster. It caches nothing, and is safe for concurrent use.
type Store struct {
	// Session must belong to a node or to an administrator.
	Session *client.Session
}

func (s Store) table() table.Table[Set] {
	t := table.New[Set](s.Session, reserved.Bucket, "")
	t.Decode = decode
	return t
}

// Load returns all tokens. It returns nil if the cluster has never had a token.
func (s Store) Load(ctx context.Context) (*Set, error) {
	set, version, err := s.table().Get(ctx, reserved.Tokens)
	if err != nil || version.IsZero() {
		return nil, err
	}
	return &set, nil
}

// Add creates a token, and returns it with its secret. It fails with PreconditionFailed if the name is taken.
func (s Store) Add(ctx context.Context, name string, readOnly bool, expires time.Time) (t Token, secret string, err error) {
	s.Session = peer.With(s.Session, peer.Options{Ordinary: true})
	if err := CheckName(name); err != nil {
		return Token{}, "", err
	}
	secret = secretPrefix + randomHex(secretBytes)
	hash := sha256.Sum256([]byte(secret))
	t = Token{Name: name, ReadOnly: readOnly, Created: time.Now().UTC().Truncate(time.Second), Expires: expires.UTC(), ID: randomHex(idBytes), Hash: hash[:]}
	records := s.table()
	// Without a retry, a write with an unknown outcome could store a token whose secret is never printed.
	records.RetryUnknown = true
	err = records.Update(ctx, reserved.Tokens, func(set *Set, _ foci.Version) (table.Action, error) {
		i, taken := set.search(name)
		switch {
		case taken && set.Tokens[i].ID == t.ID:
			return table.Keep, nil
		case taken:
			return table.Keep, failure(foci.PreconditionFailed, name, "the token already exists", "choose another name, or revoke the token", "foci token rm "+name)
		case len(set.Tokens) >= MaxTokens:
			return table.Keep, failure(foci.TooLarge, name, "the cluster has the maximum number of tokens", "remove expired or unused tokens", "foci token rm")
		}
		set.Tokens = slices.Insert(set.Tokens, i, t)
		return table.Put, nil
	})
	if err != nil {
		return Token{}, "", err
	}
	return t, secret, nil
}

// Restore adds a token from a backup, unless its name is taken.
func (s Store) Restore(ctx context.Context, t Token) error {
	return s.table().Update(ctx, reserved.Tokens, func(set *Set, _ foci.Version) (table.Action, error) {
		i, taken := set.search(t.Name)
		switch {
		case taken:
			return table.Keep, nil
		case len(set.Tokens) >= MaxTokens:
			return table.Keep, failure(foci.TooLarge, t.Name, "the cluster has the maximum number of tokens", "remove expired or unused tokens", "foci token rm")
		}
		set.Tokens = slices.Insert(set.Tokens, i, t)
		return table.Put, nil
	})
}

// Remove revokes a token. It fails with NotFound if the token does not exist.
func (s Store) Remove(ctx context.Context, name string) error {
	if err := CheckName(name); err != nil {
		return err
	}
	return s.table().Update(ctx, reserved.Tokens, func(set *Set, _ foci.Version) (table.Action, error) {
		i, found := set.search(name)
		if !found {
			return table.Keep, failure(foci.NotFound, name, "there is no such token", "list the tokens", "foci token ls")
		}
		set.Tokens = slices.Delete(set.Tokens, i, i+1)
		return table.Put, nil
	})
}

func failure(kind foci.Kind, name, msg, fix string, commands ...string) error {
	return &foci.Error{Kind: kind, Where: "token " + name, Msg: msg, Fix: fix, Command: strings.Join(commands, " or ")}
}

func randomHex(size int) string {
	b := make([]byte, size)
	_, _ = rand.Read(b) // Read never fails.
	return hex.EncodeToString(b)
}
