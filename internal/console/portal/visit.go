package portal

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/console"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3op"
)

// visit is one request. Once it has a session and a client, it implements [console.Visit].
type visit struct {
	*Server
	r      *http.Request
	from   request.Request // from has the client's address and scheme, as the S3 gateway determines them.
	origin string          // origin is the scheme and host that the browser uses.

	session *session        // session is nil unless the request has an authentic cookie.
	client  *account.Client // client is nil until the person's rights are known.

	recorded error // recorded is the last denial that was written to the audit log, or nil.
}

// entry starts a line of the audit log.
func (v *visit) entry(action string) audit.Entry {
	e := audit.Entry{Interface: audit.Console, Action: action, Address: v.from.ClientAddr().String()}
	var id account.Identity
	if v.client != nil {
		id = v.client.Identity
	}
	if v.session != nil {
		id, e.Request, e.AccessKey = v.session.Identity, v.session.ID, v.session.NamedKey
	}
	if v.client != nil || v.session != nil {
		e.Principal, e.Person = string(rights.Client(id.Owner())), id.Person
	}
	return e
}

// displayName returns the name under which the pages show a person.
func displayName(id account.Identity) string {
	name := cmp.Or(id.Person, id.Owner())
	if id.Key != "" {
		name += " (key " + id.Key + ")"
	}
	return name
}

// Client implements [console.Visit].
func (v *visit) Client() *account.Client { return v.client }

// result returns the audit line of a completed change.
func (v *visit) result(action string, n foci.Name, description string) audit.Entry {
	e := v.entry(action)
	e.Bucket, e.Key, e.Detail = n.Bucket, n.Key, map[string]string{"form": v.r.URL.Path, "result": description}
	return e
}

// Changed implements [console.Visit].
func (v *visit) Changed(bucket, description string) {
	v.cfg.Audit.Change(v.result("console.change", foci.Name{Bucket: bucket}, description), nil)
}

// ChangedObject implements [console.Visit]. The line goes to the file of sessions. In the file of changes, anyone
// who may write to a bucket could displace the administrative changes.
func (v *visit) ChangedObject(n foci.Name, description string) {
	v.cfg.Audit.Session(v.result("console.object", n, description))
}

// Refused implements [console.Visit].
func (v *visit) Refused(why error) {
	query := v.r.URL.Query()
	v.recordDenial(foci.Name{Bucket: query.Get("bucket"), Key: cmp.Or(query.Get("key"), query.Get("prefix")+query.Get("name"))}, why)
}

// recordDenial records a denial, unless it has just recorded the same error.
func (v *visit) recordDenial(n foci.Name, why error) {
	if errors.Is(why, v.recorded) || v.r.URL.Path == console.LivePath { // Live updates would add a line every second.
		return
	}
	v.recorded = why
	e := v.entry("console.request")
	e.Bucket, e.Key, e.Reason, e.Detail = n.Bucket, n.Key, why.Error(), map[string]string{"path": v.r.URL.Path}
	v.cfg.Audit.Denied(e)
}

// Authorize implements [console.Visit]. It asks the gateway's checker about an S3 request that is equivalent to the
// access. That request has the browser's address, but none of the headers by which an S3 client could satisfy a policy.
func (v *visit) Authorize(ctx context.Context, a *console.Access) error {
	r := v.from
	r.HTTP = r.HTTP.WithContext(ctx)
	r.HTTP.Header = http.Header{}
	for _, name := range []string{"User-Agent", "Referer"} {
		if value := v.r.Header.Get(name); value != "" {
			r.HTTP.Header.Set(name, value)
		}
	}
	if a.Tags != "" {
		r.HTTP.Header.Set(request.TaggingHeader, a.Tags)
	}
	r.Client, r.Bucket, r.Key, r.Query, r.Op = v.client, a.Name.Bucket, a.Name.Key, a.Query, &s3op.Operation{Name: a.Call}
	if a.Call == "PutObjectTagging" {
		r.Op.Name = "PutObject" // The tags are in the header of a put, and not in a body that is still to come.
	}
	checker := access.NewChecker(&r, v.catalog, nil)
	err := checker.NotDeniedOn(a.Call, string(a.Version), a.Name, cmp.Or(a.Object, new(objmeta.Attributes)))
	if err == nil && len(v.client.KeyPolicies) > 0 { // The view's client has the rights of the key's owner.
		err = checker.May(access.RightFor(a.Call), a.Call, string(a.Version), a.Name.Bucket, a.Name.Key)
	}
	if !errors.Is(err, s3err.AccessDenied) {
		return err
	}
	err = foci.Errorf(foci.Denied, "the policy of bucket %s denies you the operation %s", a.Name.Bucket, a.Call)
	if len(v.client.Policies)+len(v.client.KeyPolicies) > 0 {
		err = foci.Errorf(foci.Denied, "a policy denies you the operation %s in bucket %s", a.Call, a.Name.Bucket)
	}
	v.recordDenial(a.Name, err)
	return err
}

const (
	noticeLifetime = time.Minute
	maxNotice      = 1000
)

// notice is the content of a notice cookie.
type notice struct {
	Session string `json:"session"`
	Text    string `json:"text"`
}

// SetNotice implements [console.Visit].
func (v *visit) SetNotice(w http.ResponseWriter, text string) {
	if len(text) > maxNotice {
		text = strings.ToValidUTF8(text[:maxNotice], "") + "…"
	}
	_ = v.setCookie(w, noticeCookie, notice{v.session.ID, text}, noticeLifetime) // A text of this length fits.
}

// TakeNotice implements [console.Visit]. It discards the notice of another session.
func (v *visit) TakeNotice(w http.ResponseWriter) string {
	var n notice
	found := v.readCookie(noticeCookie, &n)
	v.clearCookie(w, noticeCookie)
	if !found || v.session != nil && n.Session != v.session.ID {
		return ""
	}
	return n.Text
}

var errKeysOfApplication = foci.Errorf(foci.Denied, "a login with an application's key cannot manage keys; log in with your user's own secret key")

// Keys implements [console.Visit].
func (v *visit) Keys(ctx context.Context) ([]account.Key, error) {
	if !v.client.MayManageKeys() {
		return nil, errKeysOfApplication
	}
	return v.users.Keys(ctx, v.client.Identity.Owner())
}

// AddKey implements [console.Visit].
func (v *visit) AddKey(ctx context.Context, k account.KeySpec) (account.Pair, error) {
	if !v.client.MayManageKeys() {
		return account.Pair{}, errKeysOfApplication
	}
	owner := v.client.Identity.Owner()
	if wait := v.newKeys.take(owner, v.cfg.Now()); wait > 0 {
		return account.Pair{}, foci.Errorf(foci.Busy, "the key was not created: %w", limitedError(wait))
	}
	return v.users.AddOwnKey(ctx, v.client, k, account.NewSecret())
}

// RemoveKey implements [console.Visit].
func (v *visit) RemoveKey(ctx context.Context, name string) error {
	if !v.client.MayManageKeys() {
		return errKeysOfApplication
	}
	return v.users.RemoveKey(ctx, v.client.Identity.Owner(), name)
}
