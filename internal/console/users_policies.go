package console

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// identityPolicyHandlers serves the pages that manage identity policies.
type identityPolicyHandlers struct {
	ui       *renderer
	policies account.Policies
	users    account.UserCache // users caches the users, so that a page need not read them all to find the holders of a policy.
}

func (h *identityPolicyHandlers) route(rt *router) {
	const activity = "Managing policies"
	rt.page("/users/policies", rt.adminOnly(activity, h.list))
	rt.page("/users/policies/new", rt.adminOnly(activity, h.showNew))
	rt.page("/users/policy", rt.adminOnly(activity, func(w http.ResponseWriter, r *http.Request) error { return h.render(w, r, nil) }))
	rt.action("/users/policies/new", rt.adminOnly(activity, h.add))
	rt.action("/users/policy", rt.adminOnly(activity, h.save))
	rt.action("/users/policy/remove", rt.adminOnly(activity, h.remove))
}

// identityPolicy describes a policy for a page.
type identityPolicy struct {
	*account.Policy
	Holders  []string
	Warnings []iam.Problem
}

func describePolicy(p *account.Policy, holders map[string][]string) identityPolicy {
	_, warnings, _ := iam.ParseIdentityPolicy([]byte(p.Text)) // Only a damaged policy fails, and the page marks it.
	return identityPolicy{p, holders[p.Name], warnings}
}

func (h *identityPolicyHandlers) list(w http.ResponseWriter, r *http.Request) error {
	all, err := h.policies.All(r.Context())
	if err != nil {
		return err
	}
	holders, err := h.policies.HoldersWith(r.Context(), &h.users)
	if err != nil {
		return err
	}
	var rows []identityPolicy
	for _, p := range all {
		rows = append(rows, describePolicy(p, holders))
	}
	return h.ui.render(w, r, view{Title: "Policies", Nav: "users", Template: "policies", Data: rows})
}

// examplePolicy is the initial text of a new policy.
const examplePolicy = `{
  "Version": "2012-10-17",
  "Statement": [
    {
      "Effect": "Allow",
      "Action": ["s3:ListBucket", "s3:GetObject"],
      "Resource": ["arn:aws:s3:::example", "arn:aws:s3:::example/*"]
    }
  ]
}
`

func (h *identityPolicyHandlers) renderNew(w http.ResponseWriter, r *http.Request, name string, e policyEditor) error {
	return h.ui.renderForm(w, r, view{Title: "Add a policy", Nav: "users", Template: "policy-new", Data: struct {
		Name   string
		Editor policyEditor
	}{name, e}}, e.Err)
}

func (h *identityPolicyHandlers) showNew(w http.ResponseWriter, r *http.Request) error {
	e := policyEditor{Text: examplePolicy}
	if name := r.FormValue("copy"); name != "" {
		p, err := h.policies.Get(r.Context(), name)
		if err != nil {
			return err
		}
		e.Text = p.Text
	}
	return h.renderNew(w, r, "", e)
}

func policyURL(name string) string { return link("/users/policy", "name", name) }

func (h *identityPolicyHandlers) add(w http.ResponseWriter, r *http.Request) error {
	name, text := r.PostForm.Get("name"), sentText(r.PostForm, "text")
	err := change{declare.Policies, name, declare.Settings{"document": text}}.create(r, h.policies.Session)
	if err != nil {
		return h.renderNew(w, r, name, policyEditor{Text: text, Err: err})
	}
	return h.ui.redirect(w, r, policyURL(name), "Added the policy "+name+".")
}

// render sends the page of a policy, with the warnings about the stored text. The error of a refused form may be nil.
func (h *identityPolicyHandlers) render(w http.ResponseWriter, r *http.Request, refused error) error {
	p, err := h.policies.Get(r.Context(), r.FormValue("name"))
	if foci.KindOf(err) == foci.NotFound && refused != nil { // The policy was removed meanwhile, so offer to add it again.
		return h.renderNew(w, r, r.FormValue("name"), policyEditor{Text: sentText(r.PostForm, "text"), Err: err})
	}
	if err != nil {
		return err
	}
	holders, err := h.policies.HoldersWith(r.Context(), &h.users)
	if err != nil {
		return err
	}
	e := policyEditor{Text: p.Text, Version: versionField(p.Version)}
	if refused != nil {
		e.keep(r.PostForm, refused)
	}
	return h.ui.renderForm(w, r, view{Title: "Policy " + p.Name, Nav: "users", Template: "policy", Data: struct {
		identityPolicy
		Editor policyEditor
	}{describePolicy(p, holders), e}}, refused)
}

// checkUnchanged fails if the policy that a form names has changed since the form was shown.
func (h *identityPolicyHandlers) checkUnchanged(r *http.Request) error {
	p, err := h.policies.Get(r.Context(), r.FormValue("name"))
	if err != nil {
		return err
	}
	return checkVersion(r.PostForm, "the policy", p.Version)
}

func (h *identityPolicyHandlers) save(w http.ResponseWriter, r *http.Request) error {
	name, text := r.FormValue("name"), sentText(r.PostForm, "text")
	err := change{declare.Policies, name, declare.Settings{"document": text}}.save(r, h.policies.Session, func() error { return h.checkUnchanged(r) })
	if err != nil {
		return h.render(w, r, err)
	}
	return h.ui.redirect(w, r, policyURL(name), "Saved the policy "+name+". The change applies within two seconds.")
}

func (h *identityPolicyHandlers) remove(w http.ResponseWriter, r *http.Request) error {
	name := r.FormValue("name")
	if err := h.checkUnchanged(r); err != nil {
		return err
	}
	c := confirmation{Title: "Remove the policy " + name + "?", Text: "The policy's text cannot be restored.", Button: "Remove policy", Cancel: policyURL(name)}
	if ok, err := h.ui.confirmed(w, r, c); !ok {
		return err
	}
	if err := h.policies.Remove(r.Context(), name); err != nil {
		return err
	}
	return h.ui.redirect(w, r, "/users/policies", "Removed the policy "+name+".")
}

// policyChoice is a checkbox that attaches a policy.
type policyChoice struct {
	Name    string
	Checked bool
	Missing bool // Missing reports whether the policy does not exist, and therefore denies everything.
}

// policyChoices returns a checkbox for each policy. A selected policy gets a checkbox even if it does not exist.
// Otherwise, saving the form would detach that policy and lift its restriction.
func policyChoices(ctx context.Context, policies account.Policies, selected []string) ([]policyChoice, error) {
	all, err := policies.All(ctx)
	return checkboxes(all, func(p *account.Policy) string { return p.Name }, selected), err
}

// checkboxes returns a checkbox for each item, and for each selected name that has no item.
func checkboxes[T any](all []T, nameOf func(T) string, selected []string) (choices []policyChoice) {
	for _, item := range all {
		choices = append(choices, policyChoice{Name: nameOf(item), Checked: slices.Contains(selected, nameOf(item))})
	}
	for _, name := range selected {
		if !slices.ContainsFunc(choices, func(c policyChoice) bool { return c.Name == name }) {
			choices = append(choices, policyChoice{Name: name, Checked: true, Missing: true})
		}
	}
	return choices
}

// listNames lists names for a notice.
func listNames(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names, ", ")
}
