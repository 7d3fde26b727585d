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
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/delivery"
	"github.com/foci-store/foci/internal/s3/request"
)

// visit is one request. Once it has a session and a client, it implements [console.Visit].
type visit struct {
	*Server
	r      *http.Request   // r has a path without the prefix.
	prefix string          // prefix is the path prefix of the request, or of the session that the request has started. It may be empty.
	from   request.Request // from has the client's address and scheme, as the S3 gateway determines them.
	origin string          // origin is the scheme and host that the browser uses.

	session *session        // session is nil unless the request has an authentic cookie.
	client  *account.Client // client is nil until the person's rights are known.
	view    *view           // view is nil until the request has a view.
	entered time.Time       // entered is when the request got its view.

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

// Client implements [console.Visit]. During a long request, it returns the result of the view's latest check.
func (v *visit) Client() *account.Client {
	if v.view != nil {
		if c := v.view.checked.Load(); c != nil && c.began.After(v.entered) {
			return c.client
		}
	}
	return v.client
}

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

// ChangedObject implements [console.Visit]. The line goes to the audit file for sessions. If it went to the audit file
// for changes, anyone who may write to a bucket could push the administrative changes out of that file.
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

// TakeNotice implements [console.Visit]. It discards a notice that belongs to another session.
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
	if wait := v.newKeys.take(owner, time.Now()); wait > 0 {
		return account.Pair{}, foci.Errorf(foci.Busy, "the key was not created: %w", limitedError(wait))
	}
	return v.users.AddOwnKey(ctx, v.client, k, account.NewSecret())
}

// KeyDeliveries implements [console.Visit].
func (v *visit) KeyDeliveries(ctx context.Context, name string) ([]delivery.Delivery, error) {
	if !v.client.MayManageKeys() {
		return nil, errKeysOfApplication
	}
	return delivery.OfKey(ctx, v.users.Session, v.client.Identity.Owner(), name)
}

// RemoveKey implements [console.Visit].
func (v *visit) RemoveKey(ctx context.Context, name string, withDeliveries bool) ([]delivery.Delivery, error) {
	if !v.client.MayManageKeys() {
		return nil, errKeysOfApplication
	}
	return delivery.RemoveKey(ctx, v.users.Session, v.client.Identity.Owner(), name, withDeliveries)
}

// SetKeyDisabled implements [console.Visit].
func (v *visit) SetKeyDisabled(ctx context.Context, name string, disabled bool) error {
	if !v.client.MayManageKeys() {
		return errKeysOfApplication
	}
	owner := v.client.Identity.Owner()
	if wait := v.newKeys.take(owner, time.Now()); wait > 0 {
		return foci.Errorf(foci.Busy, "the key was not changed: %w", limitedError(wait))
	}
	return v.users.SetKeyDisabled(ctx, owner, name, disabled)
}

// Denied implements [console.Visit].
func (v *visit) Denied(p rights.Principal) error { return v.cfg.Denied(p) }
