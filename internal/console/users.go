package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/delivery"
)

const usersPerPage = 100

var userSection = section{Name: "users", Title: "Users", Path: "/users", nested: true}

// userHandlers serves the pages that manage S3 users.
type userHandlers struct {
	ui       *renderer
	viewer   *viewer
	users    account.Users
	policies account.Policies

	keys newKeys
}

func (h *userHandlers) route(rt *router) {
	rt.page("/users", rt.adminOnly("Managing users", h.list))
	rt.page("/users/new", rt.adminOnly("Adding a user", h.showNew))
	rt.page("/users/user", rt.adminOnly("Managing users", h.showUser))
	rt.page("/users/key", rt.adminOnly("Managing users", h.showKey))
	rt.action("/users/new", rt.adminOnly("Adding a user", h.add))
	rt.action("/users/rights", rt.adminOnly("Changing rights", h.setRights))
	rt.action("/users/attach", rt.adminOnly("Changing a user's policies", h.setPolicies))
	rt.action("/users/join", rt.adminOnly("Changing a user's user groups", h.setGroups))
	rt.action("/users/disable", rt.adminOnly("Disabling a user", h.setDisabled(true)))
	rt.action("/users/enable", rt.adminOnly("Enabling a user", h.setDisabled(false)))
	rt.action("/users/rotate", rt.adminOnly("Rotating a key", h.rotate))
	rt.action("/users/remove", rt.adminOnly("Removing a user", h.remove))
	rt.action("/users/add-key", rt.adminOnly("Adding a key", h.addChosenKey))
	rt.action("/users/remove-key", rt.adminOnly("Removing a key", h.removeKey))
	rt.action("/users/disable-key", rt.adminOnly("Disabling a key", h.setKeyDisabled(true)))
	rt.action("/users/enable-key", rt.adminOnly("Enabling a key", h.setKeyDisabled(false)))
}

// userRow describes a user, without the secrets.
type userRow struct {
	Name         string
	Version      foci.Version
	Rights       rightsForm
	Policies     []string
	Groups       []string
	Disabled     bool
	NewKey       chosenKeyForm // NewKey holds the fields of a refused form.
	storedRights string
	Keys         []time.Time // Keys holds the creation times of the valid secrets, newest first.
	PreviousEnd  time.Time   // PreviousEnd is the time at which the second key expires, if there is one.
}

func newUserRow(u *account.User) (userRow, error) {
	allowed, err := rights.Parse(u.Rights)
	row := userRow{Name: u.Name, Version: u.Version, Rights: rightsFormOf(allowed), Policies: u.Policies, Groups: u.Groups, Disabled: u.Disabled, storedRights: u.Rights}
	now := time.Now()
	row.PreviousEnd = u.PreviousUntil(now)
	for _, secret := range u.ValidSecrets(now) {
		row.Keys = append(row.Keys, secret.Made)
	}
	return row, err
}

func (h *userHandlers) list(w http.ResponseWriter, r *http.Request) error {
	page := struct {
		Users       []userRow
		After, Next string
	}{After: r.URL.Query().Get("after")}
	for u, err := range h.users.After(r.Context(), page.After) {
		if err != nil {
			return err
		}
		if len(page.Users) == usersPerPage {
			page.Next = page.Users[usersPerPage-1].Name
			break
		}
		row, err := newUserRow(u)
		if err != nil {
			return err
		}
		page.Users = append(page.Users, row)
	}
	return h.ui.render(w, r, view{Title: "Users", Nav: "users", Template: "users", Data: page})
}

// userForm is the data of the pages that add and edit a user.
type userForm struct {
	userRow
	Choices      []policyChoice
	GroupChoices []policyChoice
	Warnings     []string
	Named        keyTable // Named lists the user's named keys.
	Err          error    // Err is the reason why the submitted form was refused, or nil.
	// WasRemoved reports that the form was refused because its name belonged to a removed user.
	WasRemoved bool
}

func (h *userHandlers) renderForm(w http.ResponseWriter, r *http.Request, title, template string, f userForm) (err error) {
	if f.Choices, err = policyChoices(r.Context(), h.policies, f.Policies); err != nil {
		return err
	}
	if f.GroupChoices, err = userGroupChoices(r.Context(), account.UserGroups(h.policies), f.Groups); err != nil {
		return err
	}
	return h.ui.renderForm(w, r, view{Title: title, Nav: "users", Template: template, Data: f}, f.Err)
}

func (h *userHandlers) showNew(w http.ResponseWriter, r *http.Request) error {
	return h.renderForm(w, r, "Add a user", "user-new", userForm{})
}

func (h *userHandlers) add(w http.ResponseWriter, r *http.Request) error {
	f := userForm{userRow: userRow{Name: r.PostForm.Get("name"), Rights: readRightsForm(r.PostForm), Policies: r.PostForm["policy"]}}
	f.Groups = r.PostForm["user-group"]
	secret := cmp.Or(strings.TrimSpace(r.PostForm.Get("secret")), account.NewSecret())
	key := newKey{Pair: account.Pair{AccessKey: f.Name, SecretKey: secret}, Added: true}
	allowed, err := f.Rights.parse()
	if err == nil {
		key.Warnings, err = h.warnings(r.Context(), &f.userRow, allowed.String())
	}
	if err == nil {
		s := declare.Settings{"secret": declare.Secret(secret), "rights": allowed.String(), "policies": f.Policies, "user_groups": f.Groups}
		err = change{declare.Users, f.Name, s}.create(r, h.users.Session)
	}
	if err != nil {
		f.Err, f.WasRemoved = err, errors.Is(err, account.ErrRemovedName)
		return h.renderForm(w, r, "Add a user", "user-new", f)
	}
	if allowed.String() == "" && len(f.Policies)+len(f.Groups) == 0 {
		key.Warnings = append(key.Warnings, "the user has no rights yet; grant rights or attach a policy on the user's page")
	}
	return h.revealKey(w, r, key, "Added the user "+f.Name+".")
}

// warnings compares a user's rights with the policies of the user and of the user's user groups.
func (h *userHandlers) warnings(ctx context.Context, row *userRow, rightsText string) ([]string, error) {
	inherited, err := account.UserGroups(h.policies).Policies(ctx, row.Groups)
	if err != nil {
		return nil, err
	}
	return h.policies.Warnings(ctx, row.Name, rightsText, append(inherited, row.Policies...))
}

// revealKey ends an action that has created a key. A person sees the key in the action's response, because another
// node may serve the next request, and because replacing their own key can end their session.
func (h *userHandlers) revealKey(w http.ResponseWriter, r *http.Request, key newKey, change string) error {
	if !h.viewer.personal {
		return h.ui.redirect(w, r, link("/users/key", "name", key.AccessKey, "once", h.keys.put(key)), "")
	}
	recordChange(r, change)
	return h.renderKey(w, r, key)
}

func (h *userHandlers) renderKey(w http.ResponseWriter, r *http.Request, key newKey) error {
	return h.ui.render(w, r, view{Title: "Secret key", Nav: "users", Template: "user-key", Data: struct {
		newKey
		keyUse
	}{key, keyUse{Endpoint: s3Endpoint(r, h.viewer), Done: "/users"}}})
}

// find reads the user that the request names.
func (h *userHandlers) find(r *http.Request, users account.Users) (userRow, error) {
	u, err := users.Find(r.Context(), r.FormValue("name"))
	if err != nil {
		return userRow{}, err
	}
	return newUserRow(u)
}

// findUnchanged reads the user that a form names. It fails if the user has changed since the form was shown. A change
// through the returned Users fails in the same case. A form that is sent twice therefore takes effect once.
func (h *userHandlers) findUnchanged(r *http.Request) (account.Users, userRow, error) {
	users := h.users
	version, err := foci.ParseVersion(r.PostForm.Get("version"))
	if err != nil || version.IsZero() {
		return users, userRow{}, invalidf("the form does not include the version of the user's record; reload the page and try again")
	}
	users.IfVersion = version
	row, err := h.find(r, users)
	return users, row, err
}

func (h *userHandlers) showUser(w http.ResponseWriter, r *http.Request) error {
	row, err := h.find(r, h.users)
	if err != nil {
		return err
	}
	return h.renderUser(w, r, row, nil)
}

// renderUser sends the page of a user. The error of a refused form may be nil.
func (h *userHandlers) renderUser(w http.ResponseWriter, r *http.Request, row userRow, refused error) error {
	keys, err := h.users.Keys(r.Context(), row.Name)
	if err != nil {
		return err
	}
	action := func(verb string) string { return link("/users/"+verb+"-key", "name", row.Name) }
	f := userForm{userRow: row, Named: newKeyTable(keys, action), Err: refused}
	if refused == nil {
		if f.Warnings, err = h.warnings(r.Context(), &row, row.storedRights); err != nil {
			return err
		}
	}
	return h.renderForm(w, r, "User "+row.Name, "user", f)
}

func (h *userHandlers) setRights(w http.ResponseWriter, r *http.Request) error {
	_, row, err := h.findUnchanged(r)
	if err != nil {
		return err
	}
	row.Rights = readRightsForm(r.PostForm)
	allowed, err := row.Rights.parse()
	if err != nil {
		return h.renderUser(w, r, row, err)
	}
	if err := h.set(r, "rights", allowed.String()); err != nil {
		return err
	}
	return h.ui.redirect(w, r, link("/users/user", "name", row.Name), "Saved the rights of "+row.Name+". They apply within a second.")
}

func (h *userHandlers) rotate(w http.ResponseWriter, r *http.Request) error {
	users, row, err := h.findUnchanged(r)
	if err != nil {
		return err
	}
	key := newKey{Pair: account.Pair{AccessKey: row.Name, SecretKey: account.NewSecret()}}
	c := confirmation{Title: "Rotate the key of " + row.Name + "?", Button: "Rotate key", Cancel: link("/users/user", "name", row.Name)}
	switch choice := r.PostForm.Get("revoke"); choice {
	case "":
		key.PreviousEnd = time.Now().Add(account.DefaultGrace)
		c.Text = "The current key stops working in 24 hours, so you can update your programs one at a time."
		if len(row.Keys) > 1 {
			c.Text += " The previous key stops working within a second."
		}
	case "secret":
		c.Text = "The user's secret keys and their sessions stop working within two seconds. Named keys stay valid."
	case "on":
		key.RevokeAll = true
		c.Text = "The user's secret keys, named keys, sessions and share links stop working within two seconds. The named keys cannot be restored."
		c.offerRemoval(delivery.OfUser(r.Context(), users.Session, row.Name))
	default:
		return invalidf("the choice %.80q for the existing keys is unknown; reload the page and try again", choice)
	}
	if ok, err := h.ui.confirmed(w, r, c); !ok {
		return err
	}
	if err := users.Renew(r.Context(), row.Name, key.SecretKey, key.Rotation); err != nil {
		return err
	}
	notice := "Rotated the key of " + row.Name + "."
	if key.RevokeAll && choseOption(r) {
		all, err := delivery.OfUser(r.Context(), users.Session, row.Name)
		if err := errors.Join(err, delivery.Remove(r.Context(), users.Session, all)); err != nil {
			notice += " Some notification rules or access logs were not removed, so review them." // An error must not hide the new secret.
		} else {
			notice += removedWith(r, all)
		}
	}
	return h.revealKey(w, r, key, notice)
}

func (h *userHandlers) remove(w http.ResponseWriter, r *http.Request) error {
	users, row, err := h.findUnchanged(r)
	if err != nil {
		return err
	}
	if ok, err := h.ui.confirmed(w, r, confirmation{
		Title: "Remove the user " + row.Name + "?", Button: "Remove user", Cancel: link("/users/user", "name", row.Name),
		Text: "The user's keys stop working within a second, and cannot be restored. Objects that the user stored are kept.",
	}); !ok {
		return err
	}
	disable := func(a *account.Access) { a.Disabled = true }
	if err := administrators(r, users.Session).CheckUser(r.Context(), row.Name, disable); err != nil {
		return err
	}
	if err := users.Remove(r.Context(), row.Name); err != nil {
		return err
	}
	return h.ui.redirect(w, r, "/users", "Removed the user "+row.Name+".")
}

// removeKey lets an administrator remove a named key of a user.
func (h *userHandlers) removeKey(w http.ResponseWriter, r *http.Request) error {
	user, name := r.FormValue("name"), r.PostForm.Get("key")
	page := link("/users/user", "name", user)
	c := keyRemoval(name, page)
	c.offerRemoval(delivery.OfKey(r.Context(), h.users.Session, user, name))
	if ok, err := h.ui.confirmed(w, r, c); !ok {
		return err
	}
	all, err := delivery.RemoveKey(r.Context(), h.users.Session, user, name, choseOption(r))
	if err != nil {
		return err
	}
	return h.ui.redirect(w, r, page, "Removed the key "+name+" of "+user+"."+removedWith(r, all))
}

// setKeyDisabled returns the handler with which an administrator disables or enables a named key of a user.
func (h *userHandlers) setKeyDisabled(disabled bool) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		user, name := r.FormValue("name"), r.PostForm.Get("key")
		c, done := keySwitch(name, link("/users/user", "name", user), disabled)
		if ok, err := h.ui.confirmed(w, r, c); !ok {
			return err
		}
		if err := h.users.SetKeyDisabled(r.Context(), user, name, disabled); err != nil {
			return err
		}
		return h.ui.redirect(w, r, c.Cancel, done+" of "+user+".")
	}
}

// showKey shows a new secret key on the first request, and an explanation on later requests.
func (h *userHandlers) showKey(w http.ResponseWriter, r *http.Request) error {
	var key newKey
	if r.Method == http.MethodGet { // A response to HEAD has no body in which to show the key.
		key = h.keys.take(r.URL.Query().Get("once"))
	}
	if key.SecretKey == "" {
		key.AccessKey = r.URL.Query().Get("name")
	}
	return h.renderKey(w, r, key)
}

// newKey is a key pair that was just created.
type newKey struct {
	account.Pair
	account.Rotation // Rotation says what has happened to the other keys of an existing user.

	Added    bool     // Added reports whether the user is new.
	Warnings []string // Warnings lists the problems of a new user's rights and policies.
}

// newKeyLifetime is how long a new key waits for the browser to follow the redirect.
const newKeyLifetime = time.Minute

// newKeys holds each new key in memory, between the form that creates it and the page that shows it.
// The key is not in the response to the form, because reloading that response would send the form again.
type newKeys struct{ byID sync.Map }

func (k *newKeys) put(key newKey) (id string) {
	id = rand.Text()
	k.byID.Store(id, key)
	time.AfterFunc(newKeyLifetime, func() { k.byID.Delete(id) })
	return id
}

// take returns a key and forgets it. It returns the zero value for an unknown ID.
func (k *newKeys) take(id string) newKey {
	stored, _ := k.byID.LoadAndDelete(id)
	key, _ := stored.(newKey)
	return key
}
