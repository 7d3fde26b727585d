package console

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/operate/declare"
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

// providerSettings returns the settings of a form. An empty field leaves a stored secret unchanged.
func providerSettings(form url.Values) (declare.Settings, error) {
	var p openid.Provider
	applyProviderForm(form, &p)
	s := declare.Settings{
		"client_id": p.ClientID, "name_claim": p.NameClaim, "internal_url": p.InternalURL, "jwks": p.JWKS, "audiences": p.Audiences,
		"allow_hosts": p.Hosts, "scopes": p.Scopes, "policy_claims": p.PolicyClaims, "user_info": p.UserInfo, "allow_http": p.AllowHTTP, "ca": p.CA,
	}
	for field, setting := range map[string]string{"client-secret": "client_secret", "bearer-token": "bearer_token"} {
		switch text, remove := strings.TrimSpace(form.Get(field)), form.Has("remove-"+field); {
		case text != "" && remove:
			return s, invalidf("the form both replaces and removes a secret; clear the field or the checkbox")
		case text != "" || remove:
			s[setting] = declare.Secret(text)
		}
	}
	return s, nil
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

func (h *providerHandlers) add(w http.ResponseWriter, r *http.Request) error {
	name := r.PostForm.Get("name")
	s, err := providerSettings(r.PostForm)
	if err == nil {
		s["issuer"] = strings.TrimSpace(r.PostForm.Get("issuer"))
		err = change{declare.Providers, name, s}.create(r, h.users.Session)
	}
	if err != nil {
		return h.renderNew(w, r, err)
	}
	return h.ui.redirect(w, r, providerURL(name), "Added the provider "+name+".")
}

// checkVersion fails unless the provider that a request names still has the version that a form holds.
func (h *providerHandlers) checkVersion(r *http.Request, form url.Values) error {
	p, err := h.providers.Get(r.Context(), r.FormValue("name"))
	if err != nil {
		return err
	}
	return checkVersion(form, "the provider", p.Version)
}

// update changes the provider that a request names, and responds. The argument done is the start of the notice, such as
// "Saved the settings of".
func (h *providerHandlers) update(w http.ResponseWriter, r *http.Request, done string, s declare.Settings, unchanged func() error) error {
	name := r.FormValue("name")
	if err := (change{declare.Providers, name, s}).save(r, h.users.Session, unchanged); err != nil {
		return h.render(w, r, err)
	}
	return h.ui.redirect(w, r, providerURL(name), done+" the provider "+name+".")
}

func (h *providerHandlers) save(w http.ResponseWriter, r *http.Request) error {
	s, err := providerSettings(r.PostForm)
	if err != nil {
		return h.render(w, r, err)
	}
	return h.update(w, r, "Saved the settings of", s, func() error { return h.checkVersion(r, r.PostForm) })
}

// setRules replaces the rules of a provider that has just been read.
func (h *providerHandlers) setRules(w http.ResponseWriter, r *http.Request, done string, p *openid.Provider) error {
	var rules []declare.Settings
	for _, rule := range p.Rules {
		rules = append(rules, declare.Settings{"role": rule.Role, "claims": conditionsOf(rule)})
	}
	read := url.Values{"version": {versionField(p.Version)}}
	return h.update(w, r, done, declare.Settings{"rules": rules}, func() error { return h.checkVersion(r, read) })
}

func conditionsOf(rule openid.Rule) (all []string) {
	for _, m := range rule.Claims {
		all = append(all, m.String())
	}
	return all
}

// providerRuleText returns a rule in the form "ROLE if CLAIM=VALUE and CLAIM=VALUE".
func providerRuleText(rule openid.Rule) string {
	return rule.Role + " if " + strings.Join(conditionsOf(rule), " and ")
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
	p, err := h.providers.Get(r.Context(), r.FormValue("name"))
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(p.Rules, rule.Equal) {
		p.Rules = append(p.Rules, rule)
	}
	return h.setRules(w, r, "Added the rule ("+providerRuleText(rule)+") to", p)
}

func (h *providerHandlers) removeRule(w http.ResponseWriter, r *http.Request) error {
	p, err := h.providers.Get(r.Context(), r.FormValue("name"))
	if err != nil {
		return err
	}
	i := slices.IndexFunc(p.Rules, func(rule openid.Rule) bool { return rule.ID == r.PostForm.Get("rule") })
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
	p.Rules = slices.Delete(p.Rules, i, i+1)
	return h.setRules(w, r, "Removed the rule ("+rule+") from", p)
}

func (h *providerHandlers) block(w http.ResponseWriter, r *http.Request) error {
	subject := strings.TrimSpace(r.PostForm.Get("subject"))
	return h.update(w, r, "Blocked "+subject+" at", declare.Settings{"blocked": declare.ListChange{Add: []string{subject}}}, nil)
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
	return h.update(w, r, "Unblocked "+subject+" at", declare.Settings{"blocked": declare.ListChange{Remove: []string{subject}}}, nil)
}

func (h *providerHandlers) remove(w http.ResponseWriter, r *http.Request) error {
	name := r.FormValue("name")
	if err := h.checkVersion(r, r.PostForm); err != nil {
		return err
	}
	if ok, err := h.ui.confirmed(w, r, confirmation{
		Title: "Remove the provider " + name + "?", Button: "Remove provider", Type: name, Cancel: providerURL(name),
		Text: "The provider's rules and secrets are deleted. The sessions, logins and keys of its people stop working within two seconds, and cannot be restored.",
	}); !ok {
		return err
	}
	if err := administrators(r, h.users.Session).CheckProvider(r.Context(), name, nil); err != nil {
		return err
	}
	if err := h.providers.Remove(r.Context(), name); err != nil {
		return err
	}
	notice := "Removed the provider " + name + "."
	if err := h.users.RemoveKeysOfProvider(r.Context(), name); err != nil {
		notice += " The keys of its people are invalid, but lists may still show them."
	}
	return h.ui.redirect(w, r, "/users/providers", notice)
}
