package console

import (
	"context"
	"net/http"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/operate/declare"
)

// userGroupHandlers serves the pages that manage user groups.
type userGroupHandlers struct {
	ui       *renderer
	groups   account.UserGroups
	policies account.Policies
	users    account.UserCache // users caches the users, so that a page need not read them all to find the members.
}

func (h *userGroupHandlers) route(rt *router) {
	const activity = "Managing user groups"
	rt.page("/users/groups", rt.adminOnly(activity, func(w http.ResponseWriter, r *http.Request) error { return h.list(w, r, &account.UserGroup{}, nil) }))
	rt.page("/users/group", rt.adminOnly(activity, func(w http.ResponseWriter, r *http.Request) error { return h.show(w, r, nil) }))
	rt.action("/users/groups", rt.adminOnly(activity, h.add))
	rt.action("/users/group/attach", rt.adminOnly(activity, h.setPolicies))
	rt.action("/users/group/join", rt.adminOnly(activity, h.setMember(true)))
	rt.action("/users/group/leave", rt.adminOnly(activity, h.setMember(false)))
	rt.action("/users/group/disable", rt.adminOnly(activity, h.setDisabled(true)))
	rt.action("/users/group/enable", rt.adminOnly(activity, h.setDisabled(false)))
	rt.action("/users/group/remove", rt.adminOnly(activity, h.remove))
}

// userGroupRow describes a user group.
type userGroupRow struct {
	*account.UserGroup
	Members []string
}

// userGroupForm is the data of the form that adds or edits a user group.
type userGroupForm struct {
	userGroupRow
	Choices []policyChoice
	Err     error // Err is the reason why the submitted form was refused, or nil.
}

func userGroupURL(name string) string { return link("/users/group", "name", name) }

// list sends the list of the user groups, and the form for a new user group. The error says why a submitted form was
// refused, or is nil.
func (h *userGroupHandlers) list(w http.ResponseWriter, r *http.Request, entered *account.UserGroup, refused error) error {
	page := struct {
		Rows []userGroupRow
		Form userGroupForm
	}{Form: userGroupForm{userGroupRow: userGroupRow{UserGroup: entered}, Err: refused}}
	all, err := h.groups.All(r.Context())
	if err != nil {
		return err
	}
	members, err := h.groups.Members(r.Context(), &h.users)
	if err != nil {
		return err
	}
	for _, g := range all {
		page.Rows = append(page.Rows, userGroupRow{g, members[g.Name]})
	}
	if page.Form.Choices, err = policyChoices(r.Context(), h.policies, entered.Policies); err != nil {
		return err
	}
	return h.ui.renderForm(w, r, view{Title: "User groups", Nav: "users", Template: "user-groups", Data: page}, refused)
}

func (h *userGroupHandlers) add(w http.ResponseWriter, r *http.Request) error {
	g := account.UserGroup{Name: r.PostForm.Get("name"), Policies: r.PostForm["policy"]}
	err := change{declare.UserGroups, g.Name, declare.Settings{"policies": g.Policies}}.create(r, h.groups.Session)
	if err != nil {
		return h.list(w, r, &g, err)
	}
	return h.ui.redirect(w, r, userGroupURL(g.Name), "Added the user group "+g.Name+".")
}

// show sends the page of a user group. The error says why a submitted form was refused, or is nil.
func (h *userGroupHandlers) show(w http.ResponseWriter, r *http.Request, refused error) error {
	g, err := h.groups.Get(r.Context(), r.FormValue("name"))
	if err != nil {
		return err
	}
	members, err := h.groups.Members(r.Context(), &h.users)
	if err != nil {
		return err
	}
	f := userGroupForm{userGroupRow: userGroupRow{g, members[g.Name]}, Err: refused}
	if f.Choices, err = policyChoices(r.Context(), h.policies, g.Policies); err != nil {
		return err
	}
	return h.ui.renderForm(w, r, view{Title: "User group " + g.Name, Nav: "users", Template: "user-group", Data: f}, refused)
}

// checkUnchanged fails if the user group that a form names has changed since the form was shown.
func (h *userGroupHandlers) checkUnchanged(r *http.Request) error {
	g, err := h.groups.Get(r.Context(), r.FormValue("name"))
	if err == nil && g.Version.String() != r.PostForm.Get("version") {
		return errChanged("the user group", remedyReopen)
	}
	return err
}

// set changes one setting of the user group that a form names, and responds.
func (h *userGroupHandlers) set(w http.ResponseWriter, r *http.Request, notice, setting string, value any) error {
	name := r.FormValue("name")
	err := change{declare.UserGroups, name, declare.Settings{setting: value}}.save(r, h.groups.Session, func() error { return h.checkUnchanged(r) })
	if err != nil {
		return h.show(w, r, err)
	}
	return h.ui.redirect(w, r, userGroupURL(name), notice)
}

func (h *userGroupHandlers) setPolicies(w http.ResponseWriter, r *http.Request) error {
	selected := r.PostForm["policy"]
	notice := "Saved the policies of the user group " + r.FormValue("name") + ": " + listNames(selected) + "."
	return h.set(w, r, notice, "policies", selected)
}

// setDisabled returns the handler that disables or enables a user group.
func (h *userGroupHandlers) setDisabled(disabled bool) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		name := r.FormValue("name")
		done, c := "Enabled", confirmation{
			Title: "Enable the user group " + name + "?", Button: "Enable user group", Text: "The members get the access that its policies allow.",
		}
		if disabled {
			done, c = "Disabled", confirmation{
				Title: "Disable the user group " + name + "?", Button: "Disable user group",
				Text: "Within two seconds, the members lose the access that its policies allow. Its Deny statements still apply.",
			}
		}
		c.Cancel = userGroupURL(name)
		if ok, err := h.ui.confirmed(w, r, c); !ok {
			return err
		}
		return h.set(w, r, done+" the user group "+name+".", "disabled", disabled)
	}
}

// setMember returns the handler that adds one member or takes one member out.
func (h *userGroupHandlers) setMember(joins bool) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		name, user := r.FormValue("name"), r.PostForm.Get("user")
		groups := declare.ListChange{Remove: []string{name}}
		if joins {
			groups = declare.ListChange{Add: []string{name}}
		}
		err := change{declare.Users, user, declare.Settings{"user_groups": groups}}.save(r, h.groups.Session, nil)
		switch {
		case err != nil && joins:
			return h.show(w, r, inField("user", err))
		case err != nil:
			return h.show(w, r, err)
		case joins:
			return h.ui.redirect(w, r, userGroupURL(name), "Added "+user+" to the user group "+name+".")
		}
		return h.ui.redirect(w, r, userGroupURL(name), "Took "+user+" out of the user group "+name+".")
	}
}

func (h *userGroupHandlers) remove(w http.ResponseWriter, r *http.Request) error {
	name := r.FormValue("name")
	if err := h.checkUnchanged(r); err != nil {
		return err
	}
	if ok, err := h.ui.confirmed(w, r, confirmation{
		Title: "Remove the user group " + name + "?", Button: "Remove user group", Cancel: userGroupURL(name), Text: "Its policies are kept.",
	}); !ok {
		return err
	}
	if err := h.groups.Remove(r.Context(), name); err != nil {
		return h.show(w, r, err)
	}
	return h.ui.redirect(w, r, "/users/groups", "Removed the user group "+name+".")
}

// userGroupChoices returns a checkbox for each user group, and for each selected name that has no user group.
func userGroupChoices(ctx context.Context, groups account.UserGroups, selected []string) (choices []policyChoice, err error) {
	all, err := groups.All(ctx)
	return checkboxes(all, func(g *account.UserGroup) string { return g.Name }, selected), err
}
