package console

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3/delivery"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

var keySection = section{Name: "keys", Title: "Access keys", Path: "/keys", audience: people}

// keyHandlers serves the page on which a person manages their own named keys. The request's [Visit] stores the keys.
type keyHandlers struct {
	ui       *renderer
	viewer   *viewer
	policies account.Policies
}

func (h *keyHandlers) route(rt *router) {
	rt.page("/keys", func(w http.ResponseWriter, r *http.Request) error { return h.renderKeys(w, r, keyForm{}) })
	rt.action("/keys", h.addOwnKey)
	rt.action("/keys/remove", h.removeOwnKey)
	rt.action("/keys/disable", h.setOwnKeyDisabled(true))
	rt.action("/keys/enable", h.setOwnKeyDisabled(false))
}

// keyTable is the data of a table of named keys.
type keyTable struct {
	Rows []keyRow
	// RemoveURL, DisableURL and EnableURL are the actions on a key.
	RemoveURL, DisableURL, EnableURL string
}

// keyRow describes a named key.
type keyRow struct {
	account.Key
	Rights  *rightsForm // Rights is nil if the key has all rights of its owner.
	Expired bool
}

// OwnPolicies returns the key's policy names as an ordinary user sees them. Each name that is not built in is replaced
// with "", because the user must not learn which stored policies an administrator has attached to the key.
func (k keyRow) OwnPolicies() []string {
	names := slices.Clone(k.Policies)
	for i, name := range names {
		if _, builtIn := iam.BuiltIn(name); !builtIn {
			names[i] = ""
		}
	}
	return names
}

// newKeyTable describes named keys. The function action returns the URL for "remove", "disable" or "enable".
func newKeyTable(keys []account.Key, action func(verb string) string) keyTable {
	t := keyTable{RemoveURL: action("remove"), DisableURL: action("disable"), EnableURL: action("enable")}
	for _, k := range keys {
		row := keyRow{Key: k, Expired: !k.Expires.IsZero() && k.Expires.Before(time.Now())}
		if k.Limit != nil {
			row.Rights = new(rightsFormOf(*k.Limit))
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

// keyForm holds the fields of the form that creates a key.
type keyForm struct {
	Name, Expires string
	Policy        string // Policy names an identity policy that restricts the key's access, or is empty.
	Narrow        bool   // Narrow reports whether the key is restricted to the Rights field.
	Rights        rightsForm
	Err           error // Err is the reason why the submitted form was refused, or nil.
}

// spec validates the form.
func (f *keyForm) spec(now time.Time) (account.KeySpec, error) {
	k := account.KeySpec{Name: f.Name}
	if err := account.CheckKeyName(f.Name); err != nil {
		return k, inField("name", err)
	}
	if f.Policy != "" {
		k.Policies = []string{f.Policy}
	}
	if f.Expires != "" {
		d, err := display.ParseDuration(f.Expires)
		if err != nil || d <= 0 {
			return k, inField("expires", invalidf("lifetime %.80q: want a positive duration, such as 12h or 30d", f.Expires))
		}
		k.Expires = now.Add(d)
	}
	allowed, err := f.Rights.parse()
	switch {
	case err != nil:
		return k, err
	case f.Narrow:
		k.Limit = &allowed
	case allowed.String() != "":
		return k, invalidf("the form lists rights, but gives the key all your rights; choose \"Only these rights\", or clear the list")
	}
	return k, nil
}

// offeredPolicies returns the policies that the viewer may use to restrict a key. Only administrators may learn which
// policies are stored, so other people get the built-in policies.
func (h *keyHandlers) offeredPolicies(ctx context.Context) (names []string, err error) {
	if !h.viewer.isAdmin() {
		return iam.BuiltInNames(), nil
	}
	all, err := h.policies.All(ctx)
	for _, p := range all {
		names = append(names, p.Name)
	}
	return names, err
}

// checkOffered fails unless the viewer may use a policy to restrict a key. The error does not reveal whether the policy
// exists.
func (h *keyHandlers) checkOffered(ctx context.Context, policy string) error {
	offered, err := h.offeredPolicies(ctx)
	if err == nil && !slices.Contains(offered, policy) {
		return inField("policy", invalidf("the policy is not available for your keys; choose a policy from the list"))
	}
	return err
}

// keyUse holds what the page of a new key shows beside the key pair.
type keyUse struct {
	Endpoint string    // Endpoint is empty if the console knows no S3 gateway.
	Expires  time.Time // Expires is zero for a key that does not expire.
	Done     string    // Done is the path of the next page.
}

// s3Endpoint returns the URL of an S3 gateway, or "".
func s3Endpoint(r *http.Request, v *viewer) string {
	if visit := visitOf(r.Context()); visit != nil {
		return visit.S3Endpoint()
	}
	return v.s3
}

func (h *keyHandlers) renderKeys(w http.ResponseWriter, r *http.Request, f keyForm) error {
	visit := visitOf(r.Context())
	page := struct {
		Client   *account.Client
		Keys     keyTable
		Form     keyForm
		Policies []string
	}{Client: visit.Client(), Form: f}
	if page.Client.MayManageKeys() {
		keys, err := visit.Keys(r.Context())
		if err != nil {
			return err
		}
		page.Keys = newKeyTable(keys, func(verb string) string { return "/keys/" + verb })
		if page.Policies, err = h.offeredPolicies(r.Context()); err != nil {
			return err
		}
	}
	return h.ui.renderForm(w, r, view{Title: "Access keys", Nav: "keys", Template: "keys", Data: page}, f.Err)
}

// addOwnKey shows the new key in its response, because another node may serve the browser's next request. A form
// that is sent twice fails, because the key's name is then taken.
func (h *keyHandlers) addOwnKey(w http.ResponseWriter, r *http.Request) error {
	form := r.PostForm
	f := keyForm{
		Name: form.Get("name"), Expires: strings.TrimSpace(form.Get("expires")), Policy: form.Get("policy"),
		Narrow: form.Get("scope") == "some", Rights: readRightsForm(form),
	}
	visit := visitOf(r.Context())
	var pair account.Pair
	k, err := f.spec(time.Now())
	if err == nil && f.Policy != "" {
		err = h.checkOffered(r.Context(), f.Policy)
	}
	if err == nil {
		pair, err = visit.AddKey(r.Context(), k)
		err = inFieldIfTaken("name", err)
	}
	if f.Err = err; err != nil {
		return h.renderKeys(w, r, f)
	}
	recordChange(r, "Created the access key "+pair.AccessKey+".")
	use := keyUse{Endpoint: visit.S3Endpoint(), Expires: cmp.Or(k.Expires, visit.Client().KeyLimit()), Done: "/keys"}
	return h.ui.render(w, r, view{Title: "Secret key", Nav: "keys", Template: "keys-new", Data: struct {
		account.Pair
		keyUse
		Name string
	}{pair, use, f.Name}})
}

// keyRemoval returns the confirmation for the removal of a named key.
func keyRemoval(name, cancel string) confirmation {
	return confirmation{
		Title: "Remove the key " + name + "?", Button: "Remove key", Cancel: cancel,
		Text: "The key, its temporary credentials and its console sessions stop working within seconds, and cannot be restored.",
	}
}

// offerRemoval lists the notification rules and access logs of keys that are about to end, and offers to remove them. An
// error of the listing is only shown, because it must not keep a stolen key alive.
func (c *confirmation) offerRemoval(all []delivery.Delivery, err error) {
	for _, d := range all {
		c.Items = append(c.Items, "This continues with the user's rights: "+d.String()+".")
	}
	if err != nil && foci.KindOf(err) != foci.NotFound {
		c.Items = append(c.Items, "Some notification rules or access logs could not be listed.")
	}
	if len(c.Items) > 0 {
		c.Option = "Also remove these rules and logs, because the key may be stolen"
	}
}

// removedWith completes the notice for the removal of a key.
func removedWith(r *http.Request, all []delivery.Delivery) string {
	if len(all) == 0 || !choseOption(r) {
		return ""
	}
	return " Also removed the notification rules and access logs that the key has set."
}

func (h *keyHandlers) removeOwnKey(w http.ResponseWriter, r *http.Request) error {
	visit, name := visitOf(r.Context()), r.PostForm.Get("key")
	c := keyRemoval(name, "/keys")
	c.offerRemoval(visit.KeyDeliveries(r.Context(), name))
	if ok, err := h.ui.confirmed(w, r, c); !ok {
		return err
	}
	all, err := visit.RemoveKey(r.Context(), name, choseOption(r))
	if err != nil {
		return err
	}
	return h.ui.redirect(w, r, "/keys", "Removed the key "+name+"."+removedWith(r, all))
}

// keySwitch returns the confirmation for disabling or enabling a named key, and the start of the notice that follows.
func keySwitch(name, cancel string, disabled bool) (c confirmation, done string) {
	if disabled {
		return confirmation{
			Title: "Disable the key " + name + "?", Button: "Disable key", Cancel: cancel,
			Text: "The key, its temporary credentials and its console sessions stop working within seconds, until you enable the key again.",
		}, "Disabled the key " + name
	}
	return confirmation{
		Title: "Enable the key " + name + "?", Button: "Enable key", Cancel: cancel,
		Text: "The key works again, and so do its sessions that have not expired. If the key was stolen, remove it instead.",
	}, "Enabled the key " + name
}

// setOwnKeyDisabled returns the handler that disables or enables a key of the person.
func (h *keyHandlers) setOwnKeyDisabled(disabled bool) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		name := r.PostForm.Get("key")
		c, done := keySwitch(name, "/keys", disabled)
		if ok, err := h.ui.confirmed(w, r, c); !ok {
			return err
		}
		if err := visitOf(r.Context()).SetKeyDisabled(r.Context(), name, disabled); err != nil {
			return err
		}
		return h.ui.redirect(w, r, "/keys", done+".")
	}
}
