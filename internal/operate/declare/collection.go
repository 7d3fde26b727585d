package declare

import (
	"context"
	"crypto/sha256"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Collection gives access to the individual resources of one section. Its methods need an administrator's client.
type Collection struct {
	// Section is the section's key in a declaration, such as "users".
	Section string
	// Noun names one resource, as in [Edit.Kind].
	Noun string

	section  section
	settings reflect.Type
}

// The collections that the command line and the console change.
var (
	Policies     = collectionOf(aPolicy)
	UserGroups   = collectionOf(aUserGroup)
	Users        = collectionOf(aUser)
	Roles        = collectionOf(aRole)
	Providers    = collectionOf(aProvider)
	Destinations = collectionOf(aDestination)
	Quotas       = collectionOf(aQuota)
	Buckets      = collectionOf(aBucket)
	Mirrors      = collectionOf("mirror")
	Backups      = collectionOf("backup")
	Alerts       = collectionOf("alerts")
)

func collectionOf(noun string) Collection {
	s := sectionFor(noun)
	key, _, settings := s.describe()
	return Collection{key, noun, s, settings}
}

// Collections returns a collection for each section of a declaration, except for the access keys. The API manages all
// named keys under their users.
func Collections() (all []Collection) {
	for _, s := range sections {
		if _, noun, _ := s.describe(); noun != anAccessKey {
			all = append(all, collectionOf(noun))
		}
	}
	return all
}

// Resource is the present state of one resource.
type Resource struct {
	Name string
	// Version is a hash of the settings, and of the times at which the secrets were stored.
	Version string
	// Settings holds the settings as [Export] prints them, but without the references to secrets.
	Settings map[string]any

	secrets string // secrets lists the times at which the secrets were stored.
}

// secretHolder is a resource that can have secrets.
type secretHolder interface {
	// secretTimes returns the times at which the secrets were stored.
	secretTimes() []time.Time
}

// lookUp returns the named resource, or the zero value if the state lacks the resource.
func lookUp(s section, in *state, name string) reflect.Value {
	return s.resources(in).MapIndex(reflect.ValueOf(name))
}

func (k Collection) errMissing(name string) error {
	return &foci.Error{Kind: foci.NotFound, Where: k.Noun + " " + foci.Clip(name), Msg: "there is no such " + k.Noun}
}

func (k Collection) read(ctx context.Context, cl *client.Client, which selection) (*state, error) {
	c, err := openCluster(ctx, cl, true)
	if err != nil {
		return nil, err
	}
	return &c.old, k.section.load(ctx, c, which)
}

func resourceOf(name string, v reflect.Value) (*Resource, error) {
	printed, r := encode(v), &Resource{Name: name}
	if holder, ok := v.Interface().(secretHolder); ok {
		for _, made := range holder.secretTimes() {
			r.secrets += " " + made.UTC().Format(time.RFC3339Nano)
		}
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %s%s", name, oneLine(printed), r.secrets))
	r.Version = fmt.Sprintf("%.12x", sum[:])
	return r, printed.Decode(&r.Settings)
}

// Get reads one resource. It fails with NotFound if the resource does not exist.
func (k Collection) Get(ctx context.Context, cl *client.Client, name string) (*Resource, error) {
	s, err := k.read(ctx, cl, selection{names: []string{name}})
	if err != nil {
		return nil, err
	}
	v := lookUp(k.section, s, name)
	if !v.IsValid() {
		return nil, k.errMissing(name)
	}
	return resourceOf(name, v)
}

// List returns up to limit resources, sorted by name and starting after the given name.
func (k Collection) List(ctx context.Context, cl *client.Client, after string, limit int) ([]*Resource, error) {
	s, err := k.read(ctx, cl, selection{after: after, limit: limit})
	if err != nil {
		return nil, err
	}
	var names []string
	for _, key := range k.section.resources(s).MapKeys() {
		if key.String() > after {
			names = append(names, key.String())
		}
	}
	slices.Sort(names)
	page := make([]*Resource, min(limit, len(names)))
	for i := range page {
		if page[i], err = resourceOf(names[i], lookUp(k.section, s, names[i])); err != nil {
			return nil, err
		}
	}
	return page, nil
}
