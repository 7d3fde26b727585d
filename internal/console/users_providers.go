package console

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// providerHandlers serves the pages that manage OpenID providers, their rules and their blocks. The pages never contact
// a provider, and never show a secret.
type providerHandlers struct {
	ui        *renderer
	providers openid.Store
	users     account.Users
	roles     account.Roles
}

func (h *providerHandlers) route(rt *router) {
	const activity = "Managing providers"
	rt.page("/users/providers", rt.adminOnly(activity, h.list))
	rt.page("/users/providers/new", rt.adminOnly(activity, func(w http.ResponseWriter, r *http.Request) error { return h.renderNew(w, r, nil) }))
	rt.page("/users/provider", rt.adminOnly(activity, func(w http.ResponseWriter, r *http.Request) error { return h.render(w, r, nil) }))
	rt.action("/users/providers/new", rt.adminOnly(activity, h.add))
	rt.action("/users/provider", rt.adminOnly(activity, h.save))
	rt.action("/users/provider/map", rt.adminOnly(activity, h.addRule))
	rt.action("/users/provider/unmap", rt.adminOnly(activity, h.removeRule))
	rt.action("/users/provider/block", rt.adminOnly(activity, h.block))
	rt.action("/users/provider/unblock", rt.adminOnly(activity, h.unblock))
	rt.action("/users/provider/remove", rt.adminOnly(activity, h.remove))
}

func (h *providerHandlers) list(w http.ResponseWriter, r *http.Request) error {
	all, err := h.providers.All(r.Context())
	if err != nil {
		return err
	}
	return h.ui.render(w, r, view{Title: "Providers", Nav: "users", Template: "providers", Data: all})
}

// applyProviderForm copies the settings of a form to a provider. It keeps the name, the issuer, the rules and the blocks.
func applyProviderForm(form url.Values, p *openid.Provider) {
	field := func(name string) string { return strings.TrimSpace(form.Get(name)) }
	p.ClientID, p.NameClaim, p.InternalURL, p.JWKS = field("client-id"), field("name-claim"), field("internal-url"), field("jwks")
	p.Audiences, p.Hosts = nonEmptyLines(field("audiences")), nonEmptyLines(field("hosts"))
	p.Scopes, p.PolicyClaims = splitNames(field("scopes")), splitNames(field("policy-claims"))
	p.UserInfo, p.AllowHTTP = form.Has("user-info"), form.Has("allow-http")
	p.CA = sentText(form, "ca")
	if field("ca") == "" {
		p.CA = ""
	}
}

// sentSecrets returns the changes of a provider's secrets. An empty field leaves the stored secret unchanged.
func sentSecrets(form url.Values) (secrets openid.Secrets, err error) {
	read := func(field string) *string {
		text, remove := strings.TrimSpace(form.Get(field)), form.Has("remove-"+field)
		if text != "" && remove {
			err = invalidf("the form both replaces and removes a secret; clear the field or the checkbox")
		}
		if text == "" && !remove {
			return nil
		}
		return &text
	}
	secrets.ClientSecret = read("client-secret")
	secrets.BearerToken = read("bearer-token")
	return secrets, err
}

// providerPage is the data of the pages that add and edit a provider.
type providerPage struct {
	openid.Provider
	New                             bool
	Seen                            string // Seen is the value of the field "version".
	HasClientSecret, HasBearerToken bool
	Roles                           []string
	SharedAudiences                 []string // SharedAudiences lists the audiences that also appear in other applications' tokens.

	Err error // Err is the reason why the submitted form was refused, or nil.
	// SecretsDropped reports whether the refused form had a secret, which the user must enter again.
	SecretsDropped bool
	// Role, Conditions and Subject keep the input of a refused rule or block.
	Role, Conditions, Subject string
}

// keepSettings shows the settings of a refused form.
func (p *providerPage) keepSettings(form url.Values) {
	applyProviderForm(form, &p.Provider)
	if strings.Contains(p.CA, "PRIVATE KEY") {
		p.CA = ""
	}
	p.Seen, p.SecretsDropped = form.Get("version"), form.Get("client-secret")+form.Get("bearer-token") != ""
}

// HasRole reports whether a role exists.
func (p *providerPage) HasRole(name string) bool { return slices.Contains(p.Roles, name) }

func (h *providerHandlers) renderNew(w http.ResponseWriter, r *http.Request, refused error) error {
	page := &providerPage{New: true, Err: refused}
	page.Name, page.Issuer = r.PostForm.Get("name"), r.PostForm.Get("issuer")
	page.keepSettings(r.PostForm)
	return h.ui.renderForm(w, r, view{Title: "Add a provider", Nav: "users", Template: "provider", Data: page}, refused)
}

// render sends the page of a provider. The error of a refused form may be nil.
func (h *providerHandlers) render(w http.ResponseWriter, r *http.Request, refused error) error {
	p, err := h.providers.Get(r.Context(), r.FormValue("name"))
	if err != nil {
		return err
	}
	roles, err := h.roles.All(r.Context())
	if err != nil {
		return err
	}
	form := r.PostForm
	page := &providerPage{
		Provider: *p, Seen: versionField(p.Version), Err: refused,
		Role: form.Get("role"), Conditions: sentText(form, "conditions"), Subject: form.Get("subject"),
	}
	page.HasClientSecret, page.HasBearerToken = p.HasSecrets()
	for _, role := range roles {
		page.Roles = append(page.Roles, role.Name)
	}
	page.SharedAudiences = slices.DeleteFunc(slices.Clone(p.Audiences), func(a string) bool { return !p.IsSharedAudience(a) })
	if form.Has("version") { // Only the settings form has the field "version".
		page.keepSettings(form)
	}
	return h.ui.renderForm(w, r, view{Title: "Provider " + p.Name, Nav: "users", Template: "provider", Data: page}, refused)
}

func providerURL(name string) string { return link("/users/provider", "name", name) }

// checkIdentity validates the name and the issuer apart from the other settings, so that an error can mark its field.
func checkIdentity(p *openid.Provider) error {
	alone := openid.Provider{Name: p.Name, Issuer: p.Issuer, AllowHTTP: p.AllowHTTP, ClientID: "any"}
	return inField("issuer", cmp.Or(inField("name", openid.CheckName(p.Name)), alone.Validate()))
}

func (h *providerHandlers) add(w http.ResponseWriter, r *http.Request) error {
	p := openid.Provider{Name: r.PostForm.Get("name"), Issuer: strings.TrimSpace(r.PostForm.Get("issuer"))}
	applyProviderForm(r.PostForm, &p)
	secrets, err := sentSecrets(r.PostForm)
	if err == nil {
		err = checkIdentity(&p)
	}
	if err == nil {
		err = inFieldIfTaken("name", h.providers.Add(r.Context(), p, secrets))
	}
	if err != nil {
		return h.renderNew(w, r, err)
	}
	return h.ui.redirect(w, r, providerURL(p.Name), "Added the provider "+p.Name+".")
}

// update changes the provider that a request names, and responds. The argument done is the start of the notice, such as
// "Saved the settings of".
func (h *providerHandlers) update(w http.ResponseWriter, r *http.Request, secrets openid.Secrets, done string, change func(*openid.Provider) error) error {
	name := r.FormValue("name")
	err := h.providers.Update(r.Context(), name, secrets, func(p *openid.Provider) error {
		if err := change(p); err != nil {
			return err
		}
		return administrators(r, h.users.Session).CheckProvider(r.Context(), name, p)
	})
	if err != nil {
		return h.render(w, r, err)
	}
	return h.ui.redirect(w, r, providerURL(name), done+" the provider "+name+".")
}

func (h *providerHandlers) save(w http.ResponseWriter, r *http.Request) error {
	was, err := sentVersion(r.PostForm)
	if err != nil {
		return err
	}
	secrets, err := sentSecrets(r.PostForm)
	if err != nil {
		return h.render(w, r, err)
	}
	return h.update(w, r, secrets, "Saved the settings of", func(p *openid.Provider) error {
		if p.Version != was {
			return errChanged("the provider", remedyReopen)
		}
		applyProviderForm(r.PostForm, p)
		return nil
	})
}

// providerRuleText returns a rule in the form "ROLE if CLAIM=VALUE and CLAIM=VALUE".
func providerRuleText(rule openid.Rule) string {
	var conditions []string
	for _, m := range rule.Claims {
		conditions = append(conditions, m.String())
	}
	return rule.Role + " if " + strings.Join(conditions, " and ")
}

// addRule needs no version, because it changes only one element of the current list. The same holds for the other
// changes of rules and blocks.
func (h *providerHandlers) addRule(w http.ResponseWriter, r *http.Request) error {
	rule := openid.Rule{Role: r.PostForm.Get("role")}
	for _, line := range nonEmptyLines(r.PostForm.Get("conditions")) {
		m, err := openid.ParseMatch(line)
		if err != nil {
			return h.render(w, r, err)
		}
		rule.Claims = append(rule.Claims, m)
	}
	if _, err := h.roles.Get(r.Context(), rule.Role); err != nil {
		return h.render(w, r, err)
	}
	return h.update(w, r, openid.Secrets{}, "Added the rule ("+providerRuleText(rule)+") to", func(p *openid.Provider) error {
		if !slices.ContainsFunc(p.Rules, rule.Equal) {
			p.Rules = append(p.Rules, rule)
		}
		return nil
	})
}

func (h *providerHandlers) removeRule(w http.ResponseWriter, r *http.Request) error {
	p, err := h.providers.Get(r.Context(), r.FormValue("name"))
	if err != nil {
		return err
	}
	selected := func(rule openid.Rule) bool { return rule.ID == r.PostForm.Get("rule") }
	i := slices.IndexFunc(p.Rules, selected)
	if i < 0 {
		return errChanged("the rules", remedyReopen)
	}
	rule := providerRuleText(p.Rules[i])
	if ok, err := h.ui.confirmed(w, r, confirmation{
		Title: "Remove this rule?", Items: []string{rule}, Button: "Remove rule", Cancel: providerURL(p.Name),
		Text: "Sessions, logins and keys that got the role from this rule lose the role within two seconds.",
	}); !ok {
		return err
	}
	return h.update(w, r, openid.Secrets{}, "Removed the rule ("+rule+") from", func(p *openid.Provider) error {
		p.Rules = slices.DeleteFunc(p.Rules, selected)
		return nil
	})
}

func (h *providerHandlers) block(w http.ResponseWriter, r *http.Request) error {
	subject := strings.TrimSpace(r.PostForm.Get("subject"))
	if account.IsPerson(strings.TrimPrefix(subject, string(rights.Client("")))) {
		return h.render(w, r, invalidf("%q is Foci's ID for a person, so it would block nobody; use the subject that the audit log shows", foci.Clip(subject)))
	}
	return h.update(w, r, openid.Secrets{}, "Blocked "+subject+" at", func(p *openid.Provider) error {
		p.Blocked = slices.Compact(slices.Sorted(slices.Values(append(p.Blocked, subject))))
		return nil
	})
}

func (h *providerHandlers) unblock(w http.ResponseWriter, r *http.Request) error {
	subject := r.PostForm.Get("blocked")
	c := confirmation{
		Title: "Unblock " + subject + "?", Button: "Unblock", Cancel: providerURL(r.FormValue("name")),
		Text: "The person can log in again. Earlier sessions and keys stay invalid.",
	}
	if ok, err := h.ui.confirmed(w, r, c); !ok {
		return err
	}
	return h.update(w, r, openid.Secrets{}, "Unblocked "+subject+" at", func(p *openid.Provider) error {
		i := slices.Index(p.Blocked, subject)
		if i < 0 {
			return errChanged("the blocks", remedyReopen)
		}
		p.Blocked = slices.Delete(p.Blocked, i, i+1)
		return nil
	})
}

func (h *providerHandlers) remove(w http.ResponseWriter, r *http.Request) error {
	was, err := sentVersion(r.PostForm)
	if err != nil {
		return err
	}
	p, err := h.providers.Get(r.Context(), r.FormValue("name"))
	if err != nil {
		return err
	}
	if p.Version != was {
		return errChanged("the provider", remedyReopen)
	}
	if ok, err := h.ui.confirmed(w, r, confirmation{
		Title: "Remove the provider " + p.Name + "?", Button: "Remove provider", Type: p.Name, Cancel: providerURL(p.Name),
		Text: "The provider's rules and secrets are deleted. The sessions, logins and keys of its people stop working within two seconds, and cannot be restored.",
	}); !ok {
		return err
	}
	if err := administrators(r, h.users.Session).CheckProvider(r.Context(), p.Name, nil); err != nil {
		return err
	}
	if err := h.providers.Remove(r.Context(), p.Name); err != nil {
		return err
	}
	notice := "Removed the provider " + p.Name + "."
	if err := h.users.RemoveKeysOfProvider(r.Context(), p.Name); err != nil {
		notice += " The keys of its people are invalid, but lists may still show them."
	}
	return h.ui.redirect(w, r, "/users/providers", notice)
}
