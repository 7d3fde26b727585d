package destination

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/remote/sealing"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/network"
)

// Store reads and changes the destinations of a cluster. Its session must belong to a node or to an
// administrator; otherwise every method fails with Denied. A Store caches nothing, and is safe for concurrent use.
type Store struct {
	session *client.Session
	unseal  func(context.Context, *wire.OpenSecret) ([]byte, error)
}

// NewStore returns the Store of an administrator's command. Its Open method asks a node to decrypt the secret, and
// the node records that request in its audit log.
func NewStore(s *client.Session) *Store { return &Store{s, peer.Of(s.Client()).OpenSecret} }

// OnNode returns the Store of a node, which decrypts secrets with its cluster keys. The keys argument is nil if
// the cluster has no key.
func OnNode(s *client.Session, keys *auth.Keys) *Store {
	return &Store{s, func(_ context.Context, q *wire.OpenSecret) ([]byte, error) { return unsealWith(keys, q) }}
}

// Opened is a destination with its decrypted secret.
type Opened struct {
	Destination
	Secret Secret
	// Network reaches the destination. Nil means the operating system's network.
	Network network.Network

	store *Store // store receives a renewed Foci credential. It is nil if the value did not come from Open.
}

// record is the stored form of a destination.
type record struct {
	Destination
	Secret *sealing.Secret `json:"secret,omitempty"`
	URL    *sealing.Secret `json:"url,omitempty"` // URL is a webhook's complete URL if the address ends in [HiddenPath].
}

func (s *Store) table() table.Table[record] {
	return table.New[record](s.session, reserved.Bucket, reserved.Destinations)
}

// destination returns the destination of a record that was read. It fails with NotFound if the record does not exist.
func (r record) destination(name string, version foci.Version) (*Destination, error) {
	d := &r.Destination
	d.Name, d.Version, d.sealed, d.sealedURL = name, version, r.Secret, r.URL
	if shown := d.ShownAddress(); shown != d.Address {
		d.Address, d.plainURL = shown, d.Address
	}
	if version.IsZero() {
		return nil, d.fail(foci.NotFound, "there is no such destination", "list the destinations", "foci destination ls")
	}
	return d, nil
}

// Get returns a destination without its secret. It fails with NotFound if the destination does not exist.
func (s *Store) Get(ctx context.Context, name string) (*Destination, error) {
	if err := CheckName(name); err != nil {
		return nil, err
	}
	r, version, err := s.table().Get(ctx, name)
	if err != nil {
		return nil, explain(err)
	}
	return r.destination(name, version)
}

// explain rewords a denial, whose message names the reserved bucket.
func explain(err error) error {
	if foci.KindOf(err) != foci.Denied {
		return err
	}
	return &foci.Error{Kind: foci.Denied, Msg: "destinations need an administrator's credential", Err: err}
}

// All returns the destinations in the order of their names.
func (s *Store) All(ctx context.Context) ([]*Destination, error) {
	all, err := table.Collect(ctx, s.table(), s.Get)
	return all, explain(err)
}

// Open returns a destination with its secret. It fails with NotFound if the destination does not exist, with
// Invalid if kinds are given and the destination has another kind, and with NotReady if the nodes lack the cluster
// key that protects the secret.
func (s *Store) Open(ctx context.Context, name string, kinds ...Kind) (*Opened, error) {
	sealed, err := s.Sealed(ctx, name, kinds...)
	if err != nil {
		return nil, err
	}
	o, err := sealed.open(peer.Of(s.session.Client()).Network(), s.unsealer(ctx))
	if o != nil {
		o.store = s
	}
	return o, err
}

// Add creates a destination. It fails with PreconditionFailed if the name is taken.
func (s *Store) Add(ctx context.Context, d Destination, secret Secret) error {
	ordinary := *s
	ordinary.session = peer.With(s.session, peer.Options{Ordinary: true})
	d.Created, d.Version = time.Now().UTC(), foci.Version{}
	err := ordinary.write(ctx, d, &secret)
	if foci.KindOf(err) == foci.PreconditionFailed {
		return d.fail(foci.PreconditionFailed, "the destination already exists", "change it", "foci destination set "+d.Name)
	}
	return err
}

// Update changes a destination. It calls change with the current definition, and again whenever another request
// has changed the record first. A nil secret keeps the stored secret, which is possible only if the address stays
// the same. A webhook keeps its URL while its address ends in [HiddenPath]. The name and the kind cannot change.
func (s *Store) Update(ctx context.Context, name string, secret *Secret, change func(*Destination) error) error {
	if err := CheckName(name); err != nil {
		return err
	}
	return explain(s.table().Update(ctx, name, func(r *record, version foci.Version) (table.Action, error) {
		old, err := r.destination(name, version)
		if err != nil {
			return table.Keep, err
		}
		d := *old
		if err := change(&d); err != nil {
			return table.Keep, err
		}
		switch {
		case d.Name != old.Name || d.Kind != old.Kind:
			return table.Keep, old.fail(foci.Invalid, "the name and the kind of a destination cannot change", "add another destination")
		case secret == nil && old.sealed != nil && d.Address != old.Address:
			return table.Keep, old.fail(foci.Invalid, "the stored secret is valid only for the current address", "supply the secret together with the new address")
		}
		d.Created = old.Created
		*r, err = s.newRecord(ctx, d, old, secret)
		return table.Put, err
	}))
}

// write stores d with a new secret if the record still has d's version.
func (s *Store) write(ctx context.Context, d Destination, secret *Secret) error {
	r, err := s.newRecord(ctx, d, nil, secret)
	if err == nil {
		_, err = s.table().Put(ctx, d.Name, r, d.Version)
	}
	return explain(err)
}

// newRecord validates d, and returns its stored form. The old argument is the stored definition. If the secret is nil,
// the new record keeps the old secrets. If a secret is given, old may be nil.
func (s *Store) newRecord(ctx context.Context, d Destination, old *Destination, secret *Secret) (r record, err error) {
	if err := d.Validate(); err != nil {
		return r, err
	}
	r.Destination = d
	if secret == nil {
		r.Address, r.Secret, r.URL = cmp.Or(old.plainURL, d.Address), old.sealed, old.sealedURL
	} else {
		if r.Address, err = s.completeAddress(ctx, &d, old, *secret); err != nil {
			return r, err
		}
		if r.Secret, err = s.seal(ctx, &r.Destination, *secret); err != nil {
			return r, err
		}
	}
	err = s.hideURL(ctx, &r)
	return r, err
}

// seal encrypts a secret for d, whose address must be complete. It returns nil for the zero secret.
func (s *Store) seal(ctx context.Context, d *Destination, secret Secret) (*sealing.Secret, error) {
	if err := secret.validate(d.Kind); err != nil || secret.IsZero() {
		return nil, err
	}
	text, err := json.Marshal(plainSecret(secret))
	if err != nil || len(text) > MaxSecret+MaxSecret/2 { // Escapes make the JSON longer than the text.
		return nil, malformedSecret(d.Kind)
	}
	sealed, err := sealing.Seal(ctx, s.session, auth.DestinationPurpose(d.Name, d.binding(d.Address)), text)
	return &sealed, err
}

// Remove deletes a destination and its secret. It fails with NotFound if the destination does not exist. The
// caller must first check that no job uses the destination.
func (s *Store) Remove(ctx context.Context, name string) error {
	if _, err := s.Get(ctx, name); err != nil && foci.KindOf(err) != foci.Corrupt {
		return err
	}
	return s.table().Delete(ctx, name)
}

// LockedOut returns the destinations whose secret cannot be decrypted, because no responding node is known to have the
// necessary cluster key.
func (s *Store) LockedOut(ctx context.Context, nodes []peer.NodeStatus) (names []string, err error) {
	lost, err := sealing.LostKeys(ctx, s.session, nodes)
	if err != nil || len(lost) == 0 {
		return nil, err
	}
	all, err := s.All(ctx)
	for _, d := range all {
		if d.sealed != nil && lost.Seals(*d.sealed) || d.sealedURL != nil && lost.Seals(*d.sealedURL) {
			names = append(names, d.Name)
		}
	}
	return names, err
}
