package console

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// explainHandlers serves the page that shows whether a request is allowed, and which rule decides the request.
type explainHandlers struct {
	ui      *renderer
	session *client.Session
}

func (h *explainHandlers) route(rt *router) {
	rt.page("/users/explain", rt.adminOnly("Explaining a decision", h.show))
}

// explainPage is the data of the page.
type explainPage struct {
	Form    url.Values
	Actions []string
	Err     error

	Result *access.Explanation // Result is nil until the form names an action.
	// Listing is the policy that has the deciding statement, and PolicyURL is the page of that policy.
	Listing   []listingLine
	PolicyURL string
}

func (h *explainHandlers) show(w http.ResponseWriter, r *http.Request) error {
	page := &explainPage{Form: r.URL.Query(), Actions: iam.SupportedActions()}
	if page.Form.Has("operation") {
		page.Err = h.explain(r.Context(), page)
	}
	return h.ui.renderForm(w, r, view{Title: "Explain a decision", Nav: "users", Template: "explain", Data: page}, page.Err)
}

func (h *explainHandlers) explain(ctx context.Context, page *explainPage) error {
	subject, q, err := readExplainForm(page.Form).Parse()
	if err != nil {
		return err
	}
	buckets := catalog.New(h.session, time.Now)
	e, err := access.Authorizer{Catalog: buckets, Now: time.Now}.ExplainFor(ctx, account.Users{Session: h.session}, subject, q)
	if err != nil {
		return err
	}
	page.Result = &e
	switch {
	case e.Statement.Number == 0:
	case e.Source == access.ByIdentityPolicy:
		p, err := account.Policies{Session: h.session}.Get(ctx, e.Policy)
		if err != nil {
			return err
		}
		page.Listing, page.PolicyURL = policyListing(p.Text, e.Statement.Line), policyURL(p.Name)
	case e.Source == access.ByBucketPolicy:
		text, err := buckets.Read(ctx, q.Bucket, catalog.Policy)
		if err != nil {
			return err
		}
		page.Listing, page.PolicyURL = policyListing(string(text), e.Statement.Line), link("/buckets/policy", "bucket", q.Bucket)
	}
	return nil
}

// readExplainForm returns the request that a form asks to explain.
func readExplainForm(form url.Values) *access.Question {
	field := func(name string) string { return strings.TrimSpace(form.Get(name)) }
	q := &access.Question{
		User: field("user"), KeyName: field("key-name"), Roles: splitNames(field("roles")), Claims: nonEmptyLines(field("claims")),
		Action: field("operation"), Resource: form.Get("resource"), Version: field("version-id"), Tags: nonEmptyLines(field("tags")),
		Address: field("source-ip"), PlainHTTP: form.Has("plain-http"),
	}
	if !form.Has("recursive") {
		q.Delimiter = "/"
	}
	return q
}
