package console

import (
	"cmp"
	"errors"
	"net/http"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/operate/declare"
)

// change is the request that an administrator's form makes for one resource. Package declare validates and performs it.
type change struct {
	in       declare.Collection
	name     string
	settings declare.Settings
}

// formFields gives the form field of a setting, unless the field has the setting's name with hyphens. The empty setting
// stands for the resource as a whole.
var formFields = map[string]string{"": "name", "policies": "policy", "user_groups": "user-group", "allow_hosts": "hosts", "document": ""}

// create creates the resource. The name of a removed user or role needs the form's consent.
func (c change) create(r *http.Request, s *client.Session) error {
	confirm := func(e declare.Edit) error {
		if r.PostForm.Get("take-over") == c.name { // The checkbox holds the refused name, so the consent does not pass to another name.
			return nil
		}
		return &foci.Error{
			Kind: foci.PreconditionFailed, Where: c.in.Noun + " " + c.name, Msg: strings.Join(e.Risks, "; "),
			Err: foci.Cause(account.ErrRemovedName), Fix: "choose another name, or take over the name and its grants",
		}
	}
	return inFieldIfTaken("name", c.perform(r, s, declare.Create, declare.Call{Confirm: confirm}))
}

// save changes the resource, unless the console would lose its last administrator. The form has already confirmed the
// risks. The function unchanged fails if the resource has changed since the form was shown. It may be nil.
func (c change) save(r *http.Request, s *client.Session, unchanged func() error) error {
	return c.perform(r, s, declare.Change, declare.Call{AcceptRisks: true, Check: unchanged, Administrators: new(administrators(r, s))})
}

func (c change) perform(r *http.Request, s *client.Session, action string, call declare.Call) error {
	call.Direct, call.Why = true, "foci console: "+c.in.Noun+" "+c.name
	_, err := c.in.Perform(r.Context(), s.Client(), action, c.name, c.settings, call)
	fields := formFields
	if c.in.Noun == declare.Quotas.Noun {
		fields = map[string]string{"": "prefix"}
	}
	return inSettingField(fields, err)
}

// errUnconfirmed ends a request whose response already asks for a confirmation.
var errUnconfirmed = errors.New("the change is not confirmed yet")

// confirmRisks returns a function for [declare.Call.Confirm] that lists the risks on a confirmation page.
func (ui *renderer) confirmRisks(w http.ResponseWriter, r *http.Request, c confirmation) func(declare.Edit) error {
	return func(e declare.Edit) error {
		c.Text = "Note that " + strings.Join(e.Risks, ", and that ") + "."
		if ok, err := ui.confirmed(w, r, c); !ok {
			return cmp.Or(err, errUnconfirmed)
		}
		return nil
	}
}

// administrators returns the check that keeps a request from removing the console's last administrator.
func administrators(r *http.Request, s *client.Session) account.Administrators {
	a := account.Administrators{Users: account.Users{Session: s}}
	if v := visitOf(r.Context()); v != nil {
		a.Actor, a.Denied = v.Client().Identity, v.Denied
	}
	return a
}

// sizeSetting returns the setting for a field that holds a size. An empty field means no limit.
func sizeSetting(text string) string {
	return cmp.Or(spaceBeforeUnit.ReplaceAllString(strings.TrimSpace(text), "$1"), "0")
}
