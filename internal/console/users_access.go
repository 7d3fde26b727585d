package console

import (
	"net/http"

	"github.com/foci-store/foci/internal/operate/declare"
)

// Each form of a user's page changes one setting, so no form can drop a restriction that it does not show.

func (h *userHandlers) setPolicies(w http.ResponseWriter, r *http.Request) error {
	_, row, err := h.findUnchanged(r)
	if err != nil {
		return err
	}
	selected := r.PostForm["policy"]
	if err := h.set(r, "policies", selected); err != nil {
		row.Policies = selected
		return h.renderUser(w, r, row, err)
	}
	return h.ui.redirect(w, r, link("/users/user", "name", row.Name), "Saved the policies of "+row.Name+": "+listNames(selected)+".")
}

func (h *userHandlers) setGroups(w http.ResponseWriter, r *http.Request) error {
	_, row, err := h.findUnchanged(r)
	if err != nil {
		return err
	}
	selected := r.PostForm["user-group"]
	if err := h.set(r, "user_groups", selected); err != nil {
		return h.renderUser(w, r, row, err)
	}
	return h.ui.redirect(w, r, link("/users/user", "name", row.Name), "Saved the user groups of "+row.Name+": "+listNames(selected)+".")
}

// setDisabled returns the handler that disables or enables a user.
func (h *userHandlers) setDisabled(disabled bool) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		_, row, err := h.findUnchanged(r)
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
		if err := h.set(r, "disabled", disabled); err != nil {
			return err
		}
		return h.ui.redirect(w, r, c.Cancel, done+" the user "+row.Name+".")
	}
}

// set changes one setting of the user that a form names.
func (h *userHandlers) set(r *http.Request, setting string, value any) error {
	return change{declare.Users, r.FormValue("name"), declare.Settings{setting: value}}.save(r, h.users.Session, func() error {
		_, _, err := h.findUnchanged(r)
		return err
	})
}
