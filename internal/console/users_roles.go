package console

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// roleHandlers serves the pages that manage roles.
type roleHandlers struct {
	ui        *renderer
	roles     account.Roles
	policies  account.Policies
	providers openid.Store
}

func (h *roleHandlers) route(rt *router) {
	const activity = "Managing roles"
	rt.page("/users/roles", rt.adminOnly(activity, h.list))
	rt.page("/users/roles/new", rt.adminOnly(activity, h.showNew))
	rt.page("/users/role", rt.adminOnly(activity, h.show))
	rt.action("/users/roles/new", rt.adminOnly(activity, h.add))
	rt.action("/users/role", rt.adminOnly(activity, h.save))
	rt.action("/users/role/remove", rt.adminOnly(activity, h.remove))
}

// roleForm holds a role as the fields of a form.
type roleForm struct {
	Name                        string
	Version                     string // Version is the [roleState] that the user has seen. It is empty for a new role.
	Rights                      rightsForm
	Policies                    []string
	MaxDuration, MaxKeyDuration string
	Users                       string
}

// roleState returns a string that changes whenever a role's settings change.
func roleState(r *account.Role) string {
	settings := fmt.Appendf(nil, "%q %q %q %q %d %d", r.ID, r.Rights, r.Policies, r.Users, r.MaxDuration, r.MaxKeyDuration)
	return fmt.Sprintf("%x", sha256.Sum256(settings))
}

func roleFormOf(r *account.Role) (roleForm, error) {
	allowed, err := rights.Parse(r.Rights)
	f := roleForm{
		Name: r.Name, Version: roleState(r), Rights: rightsFormOf(allowed), Policies: r.Policies,
		MaxDuration: account.FormatDuration(r.MaxDuration), Users: strings.Join(r.Users, ", "),
	}
	if r.MaxKeyDuration != 0 {
		f.MaxKeyDuration = account.FormatDuration(r.MaxKeyDuration)
	}
	return f, err
}

func readRoleForm(r *http.Request) roleForm {
	form := r.PostForm
	return roleForm{
		Name: r.FormValue("name"), Version: form.Get("version"), Rights: readRightsForm(form), Policies: form["policy"], Users: form.Get("users"),
		MaxDuration: strings.TrimSpace(form.Get("max-duration")), MaxKeyDuration: strings.TrimSpace(form.Get("max-key-duration")),
	}
}

// change returns the request for the form's fields.
func (f *roleForm) change() (change, error) {
	allowed, err := f.Rights.parse()
	return change{declare.Roles, f.Name, declare.Settings{
		"rights": allowed.String(), "policies": f.Policies, "users": splitNames(f.Users),
		"max_duration": f.MaxDuration, "max_key_duration": cmp.Or(f.MaxKeyDuration, "0s"),
	}}, err
}

func (h *roleHandlers) list(w http.ResponseWriter, r *http.Request) error {
	all, err := h.roles.All(r.Context())
	if err != nil {
		return err
	}
	rows := make([]roleForm, len(all))
	for i, role := range all {
		if rows[i], err = roleFormOf(role); err != nil {
			return err
		}
	}
	return h.ui.render(w, r, view{Title: "Roles", Nav: "users", Template: "roles", Data: rows})
}

// rolePage is the data of the pages that add and edit a role.
type rolePage struct {
	roleForm
	New      bool
	Choices  []policyChoice
	Warnings []string
	Rules    []roleRule
	Err      error // Err is the reason why the submitted form was refused, or nil.
	// WasRemoved reports that the form was refused because its name belonged to a removed role.
	WasRemoved bool
}

// roleRule is a provider's rule that gives a role.
type roleRule struct {
	Provider string
	openid.Rule
}

func (h *roleHandlers) render(w http.ResponseWriter, r *http.Request, page *rolePage) (err error) {
	if page.Choices, err = policyChoices(r.Context(), h.policies, page.Policies); err != nil {
		return err
	}
	v := view{Title: "Add a role", Nav: "users", Template: "role", Data: page}
	if page.New {
		return h.ui.renderForm(w, r, v, page.Err)
	}
	providers, err := h.providers.All(r.Context())
	if err != nil {
		return err
	}
	for _, p := range providers {
		for _, rule := range p.Rules {
			if rule.Role == page.Name {
				page.Rules = append(page.Rules, roleRule{p.Name, rule})
			}
		}
	}
	v.Title = "Role " + page.Name
	return h.ui.renderForm(w, r, v, page.Err)
}

func (h *roleHandlers) showNew(w http.ResponseWriter, r *http.Request) error {
	return h.render(w, r, &rolePage{New: true, roleForm: roleForm{MaxDuration: account.FormatDuration(account.DefaultRoleDuration)}})
}

func (h *roleHandlers) show(w http.ResponseWriter, r *http.Request) error {
	role, err := h.roles.Inspect(r.Context(), r.FormValue("name"))
	if err != nil {
		return err
	}
	var page rolePage
	if page.roleForm, err = roleFormOf(role); err != nil {
		return err
	}
	if page.Warnings, err = h.policies.Warnings(r.Context(), "", role.Rights, role.Policies); err != nil {
		return err
	}
	return h.render(w, r, &page)
}

func roleURL(name string) string { return link("/users/role", "name", name) }

func (h *roleHandlers) add(w http.ResponseWriter, r *http.Request) error {
	f := readRoleForm(r)
	c, err := f.change()
	if err == nil {
		err = c.create(r, h.roles.Session)
	}
	if err != nil {
		return h.render(w, r, &rolePage{roleForm: f, New: true, Err: err, WasRemoved: errors.Is(err, account.ErrRemovedName)})
	}
	return h.ui.redirect(w, r, roleURL(f.Name), "Added the role "+f.Name+".")
}

func (h *roleHandlers) save(w http.ResponseWriter, r *http.Request) error {
	f := readRoleForm(r)
	c, err := f.change()
	if err == nil {
		err = c.save(r, h.roles.Session, func() error { return h.checkUnchanged(r) })
	}
	if err != nil {
		return h.render(w, r, &rolePage{roleForm: f, Err: err})
	}
	return h.ui.redirect(w, r, roleURL(f.Name), "Saved the role "+f.Name+".")
}

// checkUnchanged fails if the role that a form names has changed since the form was shown.
func (h *roleHandlers) checkUnchanged(r *http.Request) error {
	role, err := h.roles.Inspect(r.Context(), r.FormValue("name"))
	if err == nil && roleState(role) != r.PostForm.Get("version") {
		return errChanged("the role", remedyReopen)
	}
	return err
}

func (h *roleHandlers) remove(w http.ResponseWriter, r *http.Request) error {
	name := r.FormValue("name")
	if err := h.checkUnchanged(r); err != nil {
		return err
	}
	if ok, err := h.ui.confirmed(w, r, confirmation{
		Title: "Remove the role " + name + "?", Button: "Remove role", Cancel: roleURL(name),
		Text: "Sessions, logins and keys lose the role within two seconds. The providers keep their rules.",
	}); !ok {
		return err
	}
	if err := administrators(r, h.roles.Session).CheckRole(r.Context(), name, nil); err != nil {
		return err
	}
	if err := h.roles.Remove(r.Context(), name); err != nil {
		return err
	}
	return h.ui.redirect(w, r, "/users/roles", "Removed the role "+name+".")
}
