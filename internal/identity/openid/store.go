package openid

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/sealing"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Store reads and changes the providers of a cluster. It caches nothing, and is safe for concurrent use.
type Store struct {
	// Session must belong to a node or to an administrator.
	Session *client.Session
}

// Secrets changes the secrets of a provider. A nil field keeps the stored secret, and an empty string removes it.
type Secrets struct {
	ClientSecret *string // ClientSecret authenticates the console's logins.
	BearerToken  *string // BearerToken authenticates the requests for the discovery document and the keys.
}

// The kinds of secret. The values are part of the purpose for which a secret is sealed.
const (
	clientSecret = "client secret"
	bearerToken  = "bearer token"
)

// record is the stored form of a provider.
type record struct {
	Provider
	Secrets sealedSecrets `json:"secrets,omitzero"`
	Ended   []endedBlock  `json:"ended_blocks,omitempty"`
}

func (s Store) table() table.Table[record] {
	return table.New[record](s.Session, reserved.Bucket, reserved.Providers)
}

// provider returns the provider of a record that was read. It fails with NotFound if the record does not exist.
func (r record) provider(name string, version foci.Version) (*Provider, error) {
	p := &r.Provider
	p.Name, p.Version, p.sealed, p.ended = name, version, r.Secrets, r.Ended
	p.Rules = withoutGuards(p.Rules)
	if version.IsZero() {
		return nil, p.fail(foci.NotFound, "there is no such provider", "list the providers", "foci provider ls")
	}
	return p, nil
}

// Get returns a provider. It fails with NotFound if the provider does not exist.
func (s Store) Get(ctx context.Context, name string) (*Provider, error) {
	if err := CheckName(name); err != nil {
		return nil, err
	}
	r, version, err := s.table().Get(ctx, name)
	if err != nil {
		return nil, err
	}
	return r.provider(name, version)
}

// All returns the providers in the order of their names.
func (s Store) All(ctx context.Context) ([]*Provider, error) {
	return table.Collect(ctx, s.table(), s.Get)
}

// Add registers a provider without contacting it. It fails with PreconditionFailed if the name is taken.
func (s Store) Add(ctx context.Context, p Provider, secrets Secrets) error {
	s.Session = peer.With(s.Session, peer.Options{Ordinary: true})
	p.Created, p.Version, p.sealed, p.Rules = time.Now().UTC(), foci.Version{}, sealedSecrets{}, slices.Clone(p.Rules)
	for i := range p.Rules {
		p.Rules[i].ID = ""
	}
	r, err := s.newRecord(ctx, p, secrets)
	if err != nil {
		return err
	}
	_, err = s.table().Put(ctx, p.Name, r, foci.Version{})
	if foci.KindOf(err) == foci.PreconditionFailed {
		return p.fail(foci.PreconditionFailed, "the provider already exists", "change it", "foci provider set "+p.Name)
	}
	return err
}

// Update changes a provider. It calls change with the current definition, and again whenever another request has
// changed the record first. The name and the issuer cannot change.
func (s Store) Update(ctx context.Context, name string, secrets Secrets, change func(*Provider) error) error {
	if err := CheckName(name); err != nil {
		return err
	}
	return s.table().Update(ctx, name, func(r *record, version foci.Version) (table.Action, error) {
		old, err := r.provider(name, version)
		if err != nil {
			return table.Keep, err
		}
		p := *old
		p.Blocked, p.Rules = slices.Clone(old.Blocked), slices.Clone(old.Rules)
		if err := change(&p); err != nil {
			return table.Keep, err
		}
		if p.Name != old.Name || p.Issuer != old.Issuer {
			return table.Keep, old.fail(foci.Invalid, "the name and the issuer of a provider cannot change", "add another provider")
		}
		p.Created, p.Version, p.sealed, p.ended = old.Created, old.Version, old.sealed, old.ended
		if err := p.endBlocks(old, time.Now()); err != nil {
			return table.Keep, err
		}
		*r, err = s.newRecord(ctx, p, secrets)
		return table.Put, err
	})
}

// Validate fails unless the cluster can store a definition. It writes nothing, and does not contact the provider.
func (s Store) Validate(ctx context.Context, p *Provider) error {
	if err := p.Validate(); err != nil {
		return err
	}
	return s.checkOthers(ctx, p)
}

// newRecord validates p, and returns its stored form.
func (s Store) newRecord(ctx context.Context, p Provider, secrets Secrets) (r record, err error) {
	if err := s.Validate(ctx, &p); err != nil {
		return r, err
	}
	for i := range p.Rules {
		if p.Rules[i].ID == "" {
			p.Rules[i].ID = rand.Text()
		}
	}
	r.Provider, r.Ended = p, p.ended
	if r.Secrets.ClientSecret, err = s.seal(ctx, &p, clientSecret, secrets.ClientSecret, p.sealed.ClientSecret); err != nil {
		return r, err
	}
	if r.Secrets.BearerToken, err = s.seal(ctx, &p, bearerToken, secrets.BearerToken, p.sealed.BearerToken); err != nil {
		return r, err
	}
	if p.ClientID == "" && r.Secrets.ClientSecret != nil {
		return r, p.refuseField("client_id", "a client secret has no effect without a client ID", "set a client ID, or remove the secret", `--client-secret ""`)
	}
	return r, nil
}

// checkOthers fails if p exceeds the number of providers, or if a token could belong to p and to another provider.
func (s Store) checkOthers(ctx context.Context, p *Provider) error {
	others, err := s.All(ctx)
	if err != nil {
		return err
	}
	others = slices.DeleteFunc(others, func(o *Provider) bool { return o.Name == p.Name })
	if p.Version.IsZero() && len(others) >= MaxProviders {
		return p.fail(foci.TooLarge, fmt.Sprintf("the cluster has %d providers, which is the limit", MaxProviders), "remove a provider")
	}
	for _, o := range others {
		if o.Issuer == p.Issuer && o.audienceIn(p.audiences()) != "" {
			return p.fail(foci.Invalid, "the provider "+o.Name+" has the same issuer and audience", "add rules to that provider, or use another audience")
		}
	}
	return nil
}

// purpose binds a secret to its provider, so a secret that is copied into another record is useless.
func (p *Provider) purpose(kind string) string {
	return fmt.Sprintf("foci openid %s %q %q", kind, p.Name, p.Issuer)
}

// seal returns the secret to store; see [Secrets].
func (s Store) seal(ctx context.Context, p *Provider, kind string, text *string, stored *sealing.Secret) (*sealing.Secret, error) {
	switch {
	case text == nil:
		return stored, nil
	case *text == "":
		return nil, nil
	case len(*text) > MaxSecret || !isWord(strings.ReplaceAll(*text, " ", "")):
		return nil, p.fail(foci.Invalid, "the "+kind+" is malformed", fmt.Sprintf("use one line of at most %d KiB of printable ASCII characters", MaxSecret>>10))
	}
	sealed, err := sealing.Seal(ctx, s.Session, p.purpose(kind), []byte(*text))
	return &sealed, err
}

// open decrypts a secret with the cluster keys. It returns "" for a nil secret.
func (s Store) open(ctx context.Context, keys *auth.Keys, p *Provider, kind string, secret *sealing.Secret) (string, error) {
	if secret == nil {
		return "", nil
	}
	pairs, _, err := sealing.PrivateKeys(ctx, s.Session, keys, time.Now())
	if err != nil {
		return "", err
	}
	text, ok := auth.UnsealAny(pairs, p.purpose(kind), secret.Sealed)
	if !ok {
		return "", p.fail(foci.NotReady, "the "+kind+" is encrypted with a cluster key that the server does not have", "ask an administrator to run foci doctor")
	}
	return string(text), nil
}

// Remove deletes a provider and its secrets. It fails with NotFound if the provider does not exist.
func (s Store) Remove(ctx context.Context, name string) error {
	if _, err := s.Get(ctx, name); err != nil && foci.KindOf(err) != foci.Corrupt {
		return err
	}
	return s.table().Delete(ctx, name)
}

// LockedOut returns the providers with a secret that cannot be decrypted, because no responding node is known to have
// the necessary cluster key.
func (s Store) LockedOut(ctx context.Context, nodes []peer.NodeStatus) (names []string, err error) {
	lost, err := sealing.LostKeys(ctx, s.Session, nodes)
	if err != nil || len(lost) == 0 {
		return nil, err
	}
	isLost := func(secret *sealing.Secret) bool { return secret != nil && lost.Seals(*secret) }
	all, err := s.All(ctx)
	for _, p := range all {
		if isLost(p.sealed.ClientSecret) || isLost(p.sealed.BearerToken) {
			names = append(names, p.Name)
		}
	}
	return names, err
}
