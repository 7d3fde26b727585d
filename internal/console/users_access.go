package console

import (
	"net/http"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
)

// Each form of a user's page changes one setting, so no form can drop a restriction that it does not show.

func (h *userHandlers) setPolicies(w http.ResponseWriter, r *http.Request) error {
	users, row, err := h.findUnchanged(r)
	if err != nil {
		return err
	}
	selected := r.PostForm["policy"]
	if err := changeAccess(r, users, row.Name, func(a *account.Access) { a.Policies = selected }); err != nil {
		row.Policies = selected
		return h.renderUser(w, r, row, err)
	}
	return h.ui.redirect(w, r, link("/users/user", "name", row.Name), "Saved the policies of "+row.Name+": "+listNames(selected)+".")
}

func (h *userHandlers) setGroups(w http.ResponseWriter, r *http.Request) error {
	users, row, err := h.findUnchanged(r)
	if err != nil {
		return err
	}
	selected := r.PostForm["user-group"]
	if err := changeAccess(r, users, row.Name, func(a *account.Access) { a.Groups = selected }); err != nil {
		return h.renderUser(w, r, row, err)
	}
	return h.ui.redirect(w, r, link("/users/user", "name", row.Name), "Saved the user groups of "+row.Name+": "+listNames(selected)+".")
}

// setDisabled returns the handler that disables or enables a user.
func (h *userHandlers) setDisabled(disabled bool) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		users, row, err := h.findUnchanged(r)
		if err != nil {
			return err
		}
		done, c := "Enabled", confirmation{
			Title: "Enable the user " + row.Name + "?", Button: "Enable user",
			Text: "All keys, sessions and links that have not expired work again. If they were stolen, first revoke the user's keys.",
		}
		if disabled {
			done, c = "Disabled", confirmation{
				Title: "Disable the user " + row.Name + "?", Button: "Disable user",
				Text: "The user's keys, sessions and share links stop working within two seconds, until you enable the user again.",
			}
		}
		c.Cancel = link("/users/user", "name", row.Name)
		if ok, err := h.ui.confirmed(w, r, c); !ok {
			return err
		}
		if err := changeAccess(r, users, row.Name, func(a *account.Access) { a.Disabled = disabled }); err != nil {
			return err
		}
		return h.ui.redirect(w, r, c.Cancel, done+" the user "+row.Name+".")
	}
}

// changeAccess changes a user's access, unless the console would lose its last administrator.
func changeAccess(r *http.Request, users account.Users, name string, change func(*account.Access)) error {
	if err := administrators(r, users.Session).CheckUser(r.Context(), name, change); err != nil {
		return err
	}
	return users.Change(r.Context(), name, change)
}

// administrators returns the check that keeps a request from removing the console's last administrator.
func administrators(r *http.Request, s *client.Session) account.Administrators {
	a := account.Administrators{Users: account.Users{Session: s}}
	if v := visitOf(r.Context()); v != nil {
		a.Actor, a.Denied = v.Client().Identity, v.Denied
	}
	return a
}
