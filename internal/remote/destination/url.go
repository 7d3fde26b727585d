package destination

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/remote/sealing"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/transport/auth"
)

// The path and the query of a webhook's URL are often the only secret of a chat service. A record therefore holds the
// URL in sealed form, and its address ends in [HiddenPath] instead. The sealed URL is bound to that address, and the
// destination's other secret is bound to the complete URL.

// HiddenPath replaces the path and the query in a webhook's address.
const HiddenPath = "/..."

// ShownAddress returns the address without a webhook's path and query.
func (d *Destination) ShownAddress() string {
	scheme, rest, _ := strings.Cut(d.Address, "://")
	end := strings.IndexAny(rest, "/?#")
	if d.Kind != Webhook || end < 0 || rest[end:] == "/" {
		return d.Address
	}
	return scheme + "://" + rest[:end] + HiddenPath
}

// HidesURL reports whether the address ends in [HiddenPath]. Such an address stands for the URL in the secret, or else
// for the stored URL.
func (d *Destination) HidesURL() bool {
	return d.Kind == Webhook && strings.HasSuffix(d.Address, HiddenPath) && d.Address == d.ShownAddress()
}

// urlBinding returns the part of the definition to which a webhook's sealed URL is bound, in addition to the name.
func (d *Destination) urlBinding() string { return "url " + d.ShownAddress() }

// CheckURL fails with Invalid unless d has a complete URL with the given secret. If hasStored is true, a URL with d's scheme
// and host is already stored.
func (d *Destination) CheckURL(secret Secret, hasStored bool) error {
	given := Destination{Name: d.Name, Kind: Webhook, Address: secret.URL}
	switch {
	case secret.URL == "" && d.HidesURL() && !hasStored:
		return d.errNoURL("the address hides its path, and the full URL is neither given nor stored")
	case secret.URL == "":
		return nil
	case !d.HidesURL() || given.HidesURL() || given.ShownAddress() != d.Address:
		return d.fail(foci.Invalid, "the URL in the secret does not match the address",
			"use a URL with a path or a query, and give its scheme and host as the address, followed by "+HiddenPath)
	}
	return given.checkAddress()
}

func (d *Destination) errNoURL(why string) error {
	return d.fail(foci.Invalid, why, `give the complete URL as the address, or add the line "`+URLPrefix+` https://HOST/PATH" to the secret`)
}

// URL returns a webhook's complete URL. The result is a secret.
func (s *Store) URL(ctx context.Context, name string) (string, error) {
	sealed, err := s.Sealed(ctx, name, Webhook)
	if err != nil {
		return "", err
	}
	return sealed.address(s.unsealer(ctx))
}

// completeAddress returns the address that d will have with a new secret, including a webhook's path and query. The
// argument old is the stored definition, or nil.
func (s *Store) completeAddress(ctx context.Context, d, old *Destination, secret Secret) (string, error) {
	if err := d.CheckURL(secret, old != nil && old.Address == d.Address); err != nil {
		return "", err
	}
	switch {
	case secret.URL != "":
		return secret.URL, nil
	case !d.HidesURL():
		return d.Address, nil
	}
	sealed, err := s.withKeys(ctx, old)
	if err != nil {
		return "", err
	}
	url, err := sealed.address(s.unsealer(ctx))
	if foci.KindOf(err) == foci.NotReady {
		return "", d.errNoURL("the stored URL is encrypted with a cluster key that the nodes do not have")
	}
	return url, err
}

// hideURL seals the address of a record that is about to be stored, if the address has a secret part.
func (s *Store) hideURL(ctx context.Context, r *record) error {
	shown := r.ShownAddress()
	if shown == r.Address {
		return nil
	}
	sealed, err := sealing.Seal(ctx, s.session, auth.DestinationPurpose(r.Name, r.urlBinding()), []byte(r.Address))
	r.Address, r.URL = shown, &sealed
	return err
}

// SealURLs seals the URLs that releases before 0.9.0 stored in plain text. It can be repeated, and leaves damaged
// records alone.
func (s *Store) SealURLs(ctx context.Context) error {
	for name, err := range s.table().Keys(ctx, "") {
		if err != nil {
			return err
		}
		err := s.table().Update(ctx, name, func(r *record, _ foci.Version) (table.Action, error) {
			if r.ShownAddress() == r.Address {
				return table.Keep, nil
			}
			r.Name = name
			return table.Put, s.hideURL(ctx, r)
		})
		if err != nil && foci.KindOf(err) != foci.Corrupt {
			return err
		}
	}
	return nil
}

// Migrate repeats [Store.SealURLs] until it succeeds or ctx ends. Every node runs it at its start.
func (s *Store) Migrate(ctx context.Context, log *slog.Logger) {
	delays := backoff.Policy{First: time.Second, Max: time.Minute}
	for attempt := 0; ; attempt++ {
		err := s.SealURLs(ctx)
		if err == nil || !wait.For(ctx, delays.Delay(attempt)) {
			return
		}
		log.Debug("the URLs of webhooks could not be checked or encrypted yet", "err", err)
	}
}
