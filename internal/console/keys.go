package console

import (
	"net/http"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/s3/account"
)

var keySection = section{Name: "keys", Title: "Access keys", Path: "/keys", audience: people}

// keyHandlers serves the page on which a person manages their own named keys. The request's [Visit] stores the keys.
type keyHandlers struct {
	ui *renderer
}

func (h *keyHandlers) route(rt *router) {
	rt.page("/keys", func(w http.ResponseWriter, r *http.Request) error { return h.renderKeys(w, r, keyForm{}) })
	rt.action("/keys", h.addOwnKey)
	rt.action("/keys/remove", h.removeOwnKey)
}

// keyTable is the data of a table of named keys.
type keyTable struct {
	Rows      []keyRow
	RemoveURL string // RemoveURL is the action that removes a key.
}

// keyRow describes a named key.
type keyRow struct {
	account.Key
	Rights  *rightsForm // Rights is nil if the key has all rights of its owner.
	Expired bool
}

func newKeyTable(keys []account.Key, removeURL string) keyTable {
	t := keyTable{RemoveURL: removeURL}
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
	Narrow        bool // Narrow reports whether the key gets only Rights.
	Rights        rightsForm
	Err           error // Err is the reason why the submitted form was refused, or nil.
}

// spec validates the form.
func (f *keyForm) spec(now time.Time) (account.KeySpec, error) {
	k := account.KeySpec{Name: f.Name}
	if f.Expires != "" {
		d, err := display.ParseDuration(f.Expires)
		if err != nil || d <= 0 {
			return k, invalidf("lifetime %.80q: want a positive duration, such as 12h or 30d", f.Expires)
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

func (h *keyHandlers) renderKeys(w http.ResponseWriter, r *http.Request, f keyForm) error {
	visit := visitOf(r.Context())
	page := struct {
		Client *account.Client
		Keys   keyTable
		Form   keyForm
	}{Client: visit.Client(), Form: f}
	if page.Client.MayManageKeys() {
		keys, err := visit.Keys(r.Context())
		if err != nil {
			return err
		}
		page.Keys = newKeyTable(keys, "/keys/remove")
	}
	v := view{Title: "Access keys", Nav: "keys", Template: "keys", Data: page}
	if f.Err != nil {
		v.Status = describe(f.Err).Status
	}
	return h.ui.render(w, r, v)
}

// addOwnKey shows the new key in its response, because another node may serve the browser's next request. A form
// that is sent twice fails, because the key's name is then taken.
func (h *keyHandlers) addOwnKey(w http.ResponseWriter, r *http.Request) error {
	form := r.PostForm
	f := keyForm{Name: form.Get("name"), Expires: strings.TrimSpace(form.Get("expires")), Narrow: form.Get("scope") == "some", Rights: readRightsForm(form)}
	var pair account.Pair
	k, err := f.spec(time.Now())
	if err == nil {
		pair, err = visitOf(r.Context()).AddKey(r.Context(), k)
	}
	if f.Err = err; err != nil {
		recordRefusal(r, err)
		return h.renderKeys(w, r, f)
	}
	recordChange(r, "Created the access key "+pair.AccessKey+".")
	return h.ui.render(w, r, view{Title: "Secret key", Nav: "keys", Template: "keys-new", Data: struct {
		account.Pair
		Name, Done string
	}{pair, f.Name, "/keys"}})
}

// keyRemoval returns the confirmation for the removal of a named key.
func keyRemoval(name, cancel string) confirmation {
	return confirmation{
		Title: "Remove the key " + name + "?", Button: "Remove key", Cancel: cancel,
		Text: "The key, its temporary credentials and its console sessions stop working within seconds, and cannot be restored.",
	}
}

func (h *keyHandlers) removeOwnKey(w http.ResponseWriter, r *http.Request) error {
	name := r.PostForm.Get("key")
	if ok, err := h.ui.confirmed(w, r, keyRemoval(name, "/keys")); !ok {
		return err
	}
	if err := visitOf(r.Context()).RemoveKey(r.Context(), name); err != nil {
		return err
	}
	return h.ui.redirect(w, r, "/keys", "Removed the key "+name+".")
}
