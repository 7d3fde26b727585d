package declare

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
)

// endpoint is a destination.
type endpoint struct {
	Kind       destination.Kind       `yaml:"kind"`
	Address    string                 `yaml:"address"`
	Secret     *secretRef             `yaml:"secret,omitempty"`
	Region     string                 `yaml:"region,omitempty"`
	Addressing destination.Addressing `yaml:"addressing,omitempty"`
	Subject    string                 `yaml:"subject,omitempty"`
	Cluster    string                 `yaml:"cluster_name,omitempty"`
	ListedOnly bool                   `yaml:"listed_only,omitempty"`
	CA         document               `yaml:"ca"`
	Users      []string               `yaml:"allow_users"`
	Buckets    []string               `yaml:"allow_buckets"`

	// url is the declared URL of a webhook if Address hides a part of it. Keeping the URL separate prevents a diff or an
	// error from showing it.
	url string

	stamp      time.Time // stamp is the value for [secretSlot].
	secretMade time.Time // secretMade is when the secret was stored. Unlike the stamp field, it changes when a credential is renewed.
}

func (v endpoint) secretTimes() []time.Time { return []time.Time{v.secretMade} }

func endpointOf(d *destination.Destination) endpoint {
	v := endpoint{
		Kind: d.Kind, Address: d.Address, Region: d.Region, Addressing: d.Addressing, Subject: d.Subject, Cluster: d.Cluster,
		ListedOnly: d.Stay, CA: document(d.CA), Users: sorted(d.Users), Buckets: sorted(d.Buckets), stamp: d.SecretSet(), secretMade: d.SecretSet(),
	}
	if d.Kind == destination.Foci && !v.stamp.IsZero() { // The cluster renews the credential, and the declared credential must not replace the renewed one.
		v.stamp = d.Created
	}
	return v
}

func (v endpoint) copyTo(d *destination.Destination) {
	d.Kind, d.Address, d.Region, d.Addressing, d.Subject, d.Cluster = v.Kind, v.Address, v.Region, v.Addressing, v.Subject, v.Cluster
	d.Stay, d.CA, d.Users, d.Buckets = v.ListedOnly, string(v.CA), v.Users, v.Buckets
}

// destinations implements kind.
type destinations struct{}

func (destinations) read(ctx context.Context, c *cluster, _ selection) (map[string]endpoint, error) {
	stored, err := destination.NewStore(c.session).All(ctx)
	all := map[string]endpoint{}
	for _, d := range stored {
		v := endpointOf(d)
		v.Secret = c.printedRef(!v.stamp.IsZero(), "destination-"+d.Name)
		all[d.Name] = v
	}
	return all, err
}

func (destinations) blank() endpoint { return endpoint{} }

func (destinations) normalize(_ *entry, _ endpoint, next *endpoint) {
	next.Users, next.Buckets = sorted(next.Users), sorted(next.Buckets)
	declared := destination.Destination{Kind: next.Kind, Address: next.Address}
	if shown := declared.ShownAddress(); shown != next.Address {
		next.Address, next.url = shown, next.Address
	}
}

func (destinations) references(string, endpoint) []reference { return nil }

func (k destinations) plan(ctx context.Context, p *Plan, e *entry, old, next endpoint) error {
	definition := destination.Destination{Name: e.name}
	next.copyTo(&definition)
	definition.Address = cmp.Or(next.url, next.Address)
	if err := definition.Validate(); err != nil {
		return e.fail("", err)
	}
	moves := !e.isNew() && old.Address != next.Address
	if !e.isNew() && !moves && next.url != "" && old.Kind == next.Kind {
		stored, err := destination.NewStore(p.session).URL(ctx, e.name)
		if kind := foci.KindOf(err); err != nil && kind != foci.NotReady && kind != foci.Corrupt { // An unreadable URL is replaced.
			return err
		}
		if moves = stored != next.url; moves {
			e.Differences = append(e.Differences, Difference{"address", "(stored URL)", "(declared URL)"})
		}
	}
	switch {
	case !e.isNew() && old.Kind != next.Kind:
		return e.refuse("kind", "the kind cannot change: declare a destination with another name")
	case next.Kind == destination.Webhook && next.Secret == nil && (e.isNew() || e.has("secret")):
		return e.refuse("secret", "a webhook needs a secret: %s", destination.SecretHelp(next.Kind))
	case moves && !old.stamp.IsZero() && !e.has("secret"):
		return e.refuse("address", "the stored secret is valid only for the present address: declare the secret too")
	case moves:
		if slices.ContainsFunc(p.jobs, func(j job.Job) bool { return j.Destination == e.name }) {
			e.risk("the destination's jobs send their data to the new address")
		}
		if next.Secret != nil {
			old.stamp = time.Time{} // The secret must be sealed again.
		}
	}
	text, err := p.newSecret(ctx, secretSlot{e, "secret", old.stamp}, next.Secret)
	if err != nil || !e.changed() {
		return err
	}
	if text != nil {
		var secret destination.Secret
		if *text != "" {
			if secret, err = destination.ParseSecret(next.Kind, []byte(*text)); err != nil {
				return e.fail("secret", err)
			}
		}
		if err := definition.CheckURL(secret, !e.isNew() && !moves); err != nil {
			return e.fail("address", err)
		}
		p.destinationSecrets[e.name] = secret
	}
	meet := old
	meet.Users, meet.Buckets = common(old.Users, next.Users), common(old.Buckets, next.Buckets)
	if !equal(meet, old) {
		p.add(narrowing, e, func(ctx context.Context) error { return k.store(ctx, p, e, old, meet, nil) })
	}
	p.add(widening, e, func(ctx context.Context) error { return k.store(ctx, p, e, meet, next, text) })
	if e.isNew() && next.Kind == destination.S3 {
		p.add(starting, e, func(ctx context.Context) error { return p.reportLimits(ctx, e) })
	}
	return nil
}

// store creates or changes a destination. The text argument is the result of [Plan.newSecret].
func (destinations) store(ctx context.Context, p *Plan, e *entry, from, to endpoint, text *string) (err error) {
	store, secret := destination.NewStore(p.session), new(p.destinationSecrets[e.name])
	hasSecret := text != nil && *text != ""
	if e.isNew() {
		d := destination.Destination{Name: e.name}
		to.copyTo(&d)
		d.Address = cmp.Or(to.url, d.Address)
		err = store.Add(ctx, d, *secret)
	} else {
		if text == nil {
			secret = nil
		}
		err = store.Update(ctx, e.name, secret, func(d *destination.Destination) error {
			withChanges(endpointOf(d), from, to).copyTo(d)
			if hasSecret { // A plan that changes the URL always stores the secret.
				d.Address = cmp.Or(to.url, d.Address)
			}
			return nil
		})
	}
	if err != nil || !hasSecret {
		return err
	}
	d, err := store.Get(ctx, e.name)
	if err != nil {
		return err
	}
	return p.rememberSecret(ctx, secretSlot{e, "secret", endpointOf(d).stamp}, *text)
}

func (destinations) remove(p *Plan, name string) (phase, action) {
	return concluding, func(ctx context.Context) error { return destination.NewStore(p.session).Remove(ctx, name) }
}

// requireDestination fails unless a destination will have one of the given kinds.
func (p *Plan) requireDestination(name string, kinds ...destination.Kind) error {
	d := destination.Destination{Name: name, Kind: p.next.Destinations[name].Kind}
	return d.Require(kinds...)
}
