package console

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/s3/catalog"
	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/request"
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
	subject, q, err := readExplainForm(page.Form)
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

// readExplainForm returns the client and the request that a form describes.
func readExplainForm(form url.Values) (s account.Subject, q access.Query, err error) {
	field := func(name string) string { return strings.TrimSpace(form.Get(name)) }
	s = account.Subject{User: field("user"), Key: field("key-name"), Roles: splitNames(field("roles"))}
	if s.Claims, err = parsePairs("claim", field("claims")); err != nil {
		return s, q, err
	}
	bucket, key, _ := strings.Cut(strings.TrimPrefix(form.Get("resource"), "arn:aws:s3:::"), "/")
	if q, err = access.NewQuery(field("operation"), bucket, key, field("version-id")); err != nil {
		return s, q, err
	}
	if form.Has("recursive") {
		q.Listing.Del("delimiter")
	}
	addr, err := netip.ParseAddr(field("source-ip"))
	if err != nil && field("source-ip") != "" {
		return s, q, invalidf("address %.80q: want an IP address, such as 10.0.0.7", field("source-ip"))
	}
	q.Origin = request.OriginAt(addr, !form.Has("plain-http"))
	tags, err := parsePairs("tag", field("tags"))
	encoded := url.Values{}
	for name, value := range tags {
		encoded.Set(name, value)
	}
	q.Tags = encoded.Encode()
	return s, q, err
}

// parsePairs parses lines of the form NAME=VALUE.
func parsePairs(what, text string) (map[string]string, error) {
	all := map[string]string{}
	for _, line := range nonEmptyLines(text) {
		name, value, ok := strings.Cut(line, "=")
		if _, repeated := all[name]; !ok || repeated {
			return nil, invalidf("%s %.80q: want one line of the form NAME=VALUE for each name", what, line)
		}
		all[name] = value
	}
	return all, nil
}
