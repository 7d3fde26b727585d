package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"net/url"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
)

const (
	destinationsPath = "/jobs/destinations"
	destinationPath  = "/jobs/destination"
)

// destinationHandlers lists, corrects and removes destinations. Like [jobSetupHandlers], it accepts only literal secrets.
type destinationHandlers struct {
	ui      *renderer
	client  *client.Client
	session *client.Session
}

func (h *destinationHandlers) route(rt *router) {
	const activity = "Managing destinations"
	rt.page(destinationsPath, rt.adminOnly(activity, h.list))
	rt.page(destinationPath, rt.adminOnly(activity, func(w http.ResponseWriter, r *http.Request) error { return h.show(w, r, nil) }))
	rt.action(destinationPath, rt.adminOnly(activity, h.save))
	rt.action(destinationPath+"/remove", rt.adminOnly(activity, h.remove))
}

// destinationRow is a destination, and the names of the jobs that use it.
type destinationRow struct {
	*destination.Destination
	Jobs []string
}

// SecretHelp describes the secret of the destination's kind.
func (d destinationRow) SecretHelp() string { return destination.SecretHelp(d.Kind) }

func (h *destinationHandlers) rows(ctx context.Context, all ...*destination.Destination) ([]destinationRow, error) {
	jobs, err := job.Store{Session: h.session}.List(ctx)
	rows := make([]destinationRow, len(all))
	for i, d := range all {
		rows[i].Destination = d
		for _, j := range jobs {
			if j.Destination == d.Name {
				rows[i].Jobs = append(rows[i].Jobs, j.Name)
			}
		}
	}
	return rows, err
}

func (h *destinationHandlers) list(w http.ResponseWriter, r *http.Request) error {
	all, err := destination.NewStore(h.session).All(r.Context())
	if err != nil {
		return err
	}
	rows, err := h.rows(r.Context(), all...)
	if err != nil {
		return err
	}
	return h.ui.render(w, r, view{Title: "Destinations", Nav: jobSection.Name, Template: "destinations", Data: rows})
}

// sent returns the destination that a request names.
func (h *destinationHandlers) sent(r *http.Request) (destinationRow, error) {
	d, err := destination.NewStore(h.session).Get(r.Context(), r.URL.Query().Get("name"))
	if err != nil {
		return destinationRow{}, err
	}
	rows, err := h.rows(r.Context(), d)
	return rows[0], err
}

// show sends the form of a destination. The error says why a submitted form was refused, or is nil.
func (h *destinationHandlers) show(w http.ResponseWriter, r *http.Request, refused error) error {
	form := r.PostForm
	if refused == nil { // The version is read first, so it is never newer than the settings that the form shows.
		stored, err := declare.Destinations.Get(r.Context(), h.client, r.URL.Query().Get("name"))
		if err != nil {
			return err
		}
		form = url.Values{"version": {stored.Version}}
	}
	d, err := h.sent(r)
	if err != nil {
		return cmp.Or(refused, err)
	}
	if refused == nil {
		form.Set("address", d.Address)
		form.Set("region", d.Region)
		form.Set("ca", d.CA)
	}
	if d.Kind == destination.Webhook { // The path of a webhook is a secret.
		form.Del("address")
	}
	return h.ui.renderForm(w, r, view{Title: "Destination " + d.Name, Nav: jobSection.Name, Template: "destination", Data: struct {
		destinationRow
		Form url.Values
		Err  error
	}{d, form, refused}}, refused)
}

// changedSettings returns the settings that a form gives to a destination. An empty secret keeps the stored secret.
func changedSettings(d *destination.Destination, form url.Values) (settings, error) {
	field := func(name string) string { return strings.TrimSpace(sentText(form, name)) }
	s, secret := settings{}, field("secret")
	if field("ca") != strings.TrimSpace(d.CA) {
		s["ca"] = field("ca")
	}
	moves := field("address") != "" && field("address") != d.Address
	if moves {
		s["address"] = field("address")
	}
	switch {
	case d.Kind == destination.Webhook && moves:
		secret = cmp.Or(secret, rand.Text()) // Every webhook has a signing key, although chat services ignore the signature.
	case moves && secret == "" && !d.SecretSet().IsZero():
		return nil, inField("secret", invalidf("the stored secret is valid only for the present address; enter the secret again"))
	case d.Kind != destination.S3:
	case field("access") == "" && secret != "":
		return nil, inField("access", invalidf("enter the access key too"))
	case field("access") != "" && secret == "":
		return nil, inField("secret", invalidf("enter the secret key too"))
	case secret != "":
		secret = field("access") + "\n" + secret
	}
	if d.Kind == destination.S3 {
		s["region"] = field("region")
	}
	if secret != "" {
		s["secret"] = secret
	}
	return s, nil
}

// save asks for no confirmation, because a confirmation page would send the secret back to the browser. The form names
// the affected jobs instead.
func (h *destinationHandlers) save(w http.ResponseWriter, r *http.Request) error {
	d, err := h.sent(r)
	if err != nil {
		return err
	}
	s, err := changedSettings(d.Destination, r.PostForm)
	if err == nil {
		err = h.perform(r, declare.Change, s, cmp.Or(r.PostForm.Get("version"), versionMissing))
	}
	switch kind := foci.KindOf(err); {
	case err == nil:
		return h.ui.redirect(w, r, destinationsPath, "Saved the destination "+d.Name+". Its jobs use the new settings within a few seconds.")
	case kind == foci.Conflict:
		return errChanged("the destination", remedyReopen)
	case kind == foci.PreconditionFailed:
		return err
	}
	return h.show(w, r, inSettingField(destinationFields, err))
}

func (h *destinationHandlers) remove(w http.ResponseWriter, r *http.Request) error {
	d, err := h.sent(r)
	if err != nil {
		return err
	}
	if len(d.Jobs) > 0 {
		return foci.Errorf(foci.PreconditionFailed, "the destination %s is in use by %s; remove those jobs first", d.Name, strings.Join(d.Jobs, ", "))
	}
	if ok, err := h.ui.confirmedFor(w, r, d.Version.String(), confirmation{
		Title: "Remove the destination " + d.Name + "?", Button: "Remove destination", Cancel: destinationsPath,
		Text: "Foci forgets the address " + d.Address + " and the secret. The data at the destination stays. To restore a backup from there, you need your own copy of the address and the keys.",
	}); !ok {
		return err
	}
	if err := h.perform(r, declare.Remove, nil, ""); err != nil {
		return err
	}
	return h.ui.redirect(w, r, destinationsPath, "Removed the destination "+d.Name+".")
}

// perform changes or removes the destination that a request names. The version may be empty; see [declare.Call].
func (h *destinationHandlers) perform(r *http.Request, action string, s settings, version string) error {
	call := declare.Call{Why: "foci console", AcceptRisks: true, Version: version}
	_, err := declare.Destinations.Perform(r.Context(), h.client, action, r.URL.Query().Get("name"), s, call)
	return err
}
