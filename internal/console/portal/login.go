package portal

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/console"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
)

const (
	callbackPath   = "/login/callback"
	maxLoginForm   = 16 << 10
	maxReturnPath  = 2048
	loginTimeout   = 30 * time.Second // loginTimeout limits the work for one step of a login.
	deviceLifetime = 90 * 24 * time.Hour
)

// isLocalPath reports whether every browser resolves a reference to an address of the same origin. Browsers
// read a backslash as a slash, and ignore tabs and line breaks.
func isLocalPath(path string) bool {
	unsafe := func(r rune) bool { return r <= ' ' || r > '~' || r == '\\' }
	if len(path) > maxReturnPath || !strings.HasPrefix(path, "/") || strings.HasPrefix(path, "//") || strings.ContainsFunc(path, unsafe) {
		return false
	}
	_, err := url.Parse(path)
	return err == nil
}

// nextPath returns the path to open after the login. It responds and reports false if the request names another site.
func (v *visit) nextPath(w http.ResponseWriter) (string, bool) {
	switch next := v.r.URL.Query().Get("next"); {
	case next == "":
		return "/", true
	case isLocalPath(next):
		return next, true
	}
	v.refuseLogin(w, "/", v.entry("console.login"), foci.Errorf(foci.Invalid, "the link that you followed would return to an address outside this console"))
	return "", false
}

// redirect sends the browser to a local path below the visit's prefix.
func (v *visit) redirect(w http.ResponseWriter, path string) {
	http.Redirect(w, v.r, v.prefix+path, http.StatusSeeOther)
}

func (v *visit) showLogin(w http.ResponseWriter) {
	next, ok := v.nextPath(w)
	if !ok {
		return
	}
	err := v.authenticate()
	if err == nil {
		v.redirect(w, next)
		return
	}
	page := console.LoginPage{Next: next}
	if foci.KindOf(err) == foci.Denied && v.recordEnd(w, err) {
		page.Problem = "Your session has ended: " + err.Error() + "."
	} else if notice := v.TakeNotice(w); notice == loggedOut {
		page.Notice = notice
	} else {
		page.Resume = len(v.cookiesOf(siblingCookie)) > 0
	}
	v.renderLogin(w, http.StatusOK, page)
}

// renderLogin sends the login page, with the providers if they can be listed.
func (v *visit) renderLogin(w http.ResponseWriter, status int, page console.LoginPage) {
	err := errNoLayout
	if v.cfg.Peer.Layout() != nil {
		page.Providers, err = v.directory.LoginProviders(v.r.Context(), time.Now())
	}
	if err != nil && page.Problem == "" {
		page.Problem = clusterDown
	}
	page.Render(w, status)
}

// clusterDown is shown instead of a cluster error to people who have not logged in, because such errors name nodes and
// records.
const clusterDown = "The console cannot read the cluster's accounts at the moment. Try again later, or ask an administrator."

// refuseLogin records a failed login, and shows the login page again.
func (v *visit) refuseLogin(w http.ResponseWriter, next string, e audit.Entry, err error) {
	if noRole, ok := errors.AsType[*account.NoRoleError](err); ok {
		e.Principal, e.Person = string(noRole.Principal), noRole.Person
	}
	e.Reason = err.Error()
	v.cfg.Audit.Denied(e)
	status, page := http.StatusServiceUnavailable, console.LoginPage{Next: next, Problem: "The login failed: " + err.Error() + "."}
	limited, isLimited := errors.AsType[limitedError](err)
	switch kind := foci.KindOf(err); {
	case isLimited:
		status = http.StatusTooManyRequests
		w.Header().Set("Retry-After", strconv.Itoa(limited.seconds()))
	case kind == foci.Denied:
		status = http.StatusUnauthorized
	case kind == foci.Invalid, kind == foci.TooLarge, kind == foci.NotFound:
		status = http.StatusBadRequest
	case errors.Is(err, openid.ErrUnavailable):
		page.Problem = "The login failed, because the provider does not respond. Try again later, or log in with an access key."
	case !errors.Is(err, account.ErrKeyLost) && !errors.Is(err, account.ErrLossNotStored):
		page.Problem = clusterDown
	}
	v.renderLogin(w, status, page)
}

// limitedError is the time until a rate limit allows the next login.
type limitedError time.Duration

func (e limitedError) seconds() int { return int((time.Duration(e) + time.Second - 1) / time.Second) }

func (e limitedError) Error() string {
	return fmt.Sprintf("there were too many attempts; wait %d seconds and try again", e.seconds())
}

func (v *visit) readForm(w http.ResponseWriter) error {
	v.r.Body = http.MaxBytesReader(w, v.r.Body, maxLoginForm)
	if v.r.ParseForm() != nil { // The error could quote a secret.
		return foci.Errorf(foci.Invalid, "the form is malformed, or larger than %d bytes", maxLoginForm)
	}
	return nil
}

// field returns a field of the form without the white space that pasting can add. No key contains white space.
func (v *visit) field(name string) string { return strings.TrimSpace(v.r.PostForm.Get(name)) }

// device is the content of a device cookie.
type device struct {
	ID    string `json:"id"`
	Login string `json:"login"` // Login identifies the access key or the provider of the browser's last login.
}

// loginID returns a value for [device.Login].
func loginID(method, name string) string {
	sum := sha256.Sum256([]byte(method + " " + name))
	return hex.EncodeToString(sum[:16])
}

// attempt runs one login within the rate limits, and starts a session if the login succeeds.
//
// Failures count against the client's address, never against the account, so strangers cannot lock a person out.
// Strangers can share an address with the person, however, as behind NAT. A browser therefore has a separate limit
// for the key or provider of its last successful login.
func (v *visit) attempt(w http.ResponseWriter, login string, verify func(context.Context) (*account.Client, error)) error {
	if v.cfg.Peer.Layout() == nil {
		return errNoLayout
	}
	source, known := sourceOf(v.from.ClientAddr()), device{}
	if v.readCookie(deviceCookie, &known) && known.Login == login {
		source = known.ID
	}
	if wait := v.failures.take(source, time.Now()); wait > 0 {
		return limitedError(wait)
	}
	ctx, cancel := context.WithTimeout(v.r.Context(), loginTimeout)
	defer cancel()
	c, err := verify(ctx)
	if err != nil {
		return err // Every kind of error counts as a failed login. Otherwise a client could evade the limit by canceling its request.
	}
	v.failures.refund(source)
	v.client = c
	if err := v.cfg.Denied(c.Principal()); err != nil {
		return err
	}
	if wait := v.logins.take(string(c.Principal())+"/"+c.Identity.Key, time.Now()); wait > 0 {
		return limitedError(wait)
	}
	if err := v.startSession(w); err != nil {
		return err
	}
	return v.setCookie(w, deviceCookie, device{rand.Text(), login}, deviceLifetime)
}

// startSession gives the visit's client a new session. No part of the session comes from the browser.
func (v *visit) startSession(w http.ResponseWriter) error {
	id := v.client.FullIdentity()
	v.prefix = newPrefix()
	sess := &session{
		ID: rand.Text(), CSRF: rand.Text(), Prefix: v.prefix, Expires: time.Now().Add(v.cfg.Lifetime).Truncate(time.Second), Identity: id,
	}
	if id.Key != "" {
		sess.NamedKey, sess.Began = v.field("access_key"), time.Now().Unix()
	}
	if err := v.setCookie(w, sessionCookie, sess, v.cfg.Lifetime); err != nil {
		return err
	}
	if err := v.keepSibling(w, sess); err != nil {
		return err
	}
	v.session = sess
	e := v.entry("console.login")
	e.Detail = struct {
		Provider string    `json:"provider,omitempty"`
		Subject  string    `json:"subject,omitempty"`
		Rights   string    `json:"rights"`
		Expires  time.Time `json:"expires"`
	}{id.Provider, id.Subject, v.client.Rights.String(), sess.Expires.UTC()}
	v.cfg.Audit.Session(e)
	return nil
}

func (v *visit) logInWithKey(w http.ResponseWriter) {
	next, ok := v.nextPath(w)
	if !ok {
		return
	}
	claimed, err := "", v.readForm(w)
	if err == nil {
		key, secret := v.field("access_key"), v.field("secret_key")
		err = v.attempt(w, loginID("key", key), func(ctx context.Context) (*account.Client, error) {
			c, err := v.directory.Authenticate(ctx, key, secret, time.Now())
			if foci.KindOf(err) == foci.Denied {
				claimed = v.claimedBy(ctx, key)
			}
			return c, err
		})
	}
	if err != nil {
		e := v.entry("console.login")
		e.Claimed = claimed
		v.refuseLogin(w, next, e, err)
		return
	}
	v.redirect(w, next)
}

// claimedBy returns the owner of an access key for the audit log, or "". The typed text is never logged, because it
// could be a secret in the wrong field.
func (v *visit) claimedBy(ctx context.Context, key string) string {
	c, err := v.directory.Find(ctx, key, time.Now())
	if err != nil {
		return ""
	}
	return c.Claimed()
}

// pendingLogin is the content of a login cookie.
type pendingLogin struct {
	Next  string       `json:"next"`
	Login openid.Login `json:"login"`
}

// beginLogin sends the browser to a provider. It serves a link and not a form, because the content security policy
// forbids a form to redirect to another site.
func (v *visit) beginLogin(w http.ResponseWriter) {
	next, ok := v.nextPath(w)
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeout(v.r.Context(), loginTimeout)
	defer cancel()
	p, to, err := pendingLogin{Next: next}, "", errNoLayout
	if v.cfg.Peer.Layout() != nil {
		p.Login, to, err = v.directory.BeginLogin(ctx, v.r.URL.Query().Get("provider"), v.origin+callbackPath, time.Now())
	}
	if err == nil {
		err = v.keepPending(w, p)
	}
	if err != nil {
		v.refuseLogin(w, next, v.entry("console.login"), err)
		return
	}
	http.Redirect(w, v.r, to, http.StatusSeeOther)
}

// finishLogin serves the browser's return from a provider.
func (v *visit) finishLogin(w http.ResponseWriter) {
	p, found := v.takePending(w, v.r.URL.Query().Get("state"))
	if !found {
		v.refuseLogin(w, "/", v.entry("console.login"), foci.Errorf(foci.Denied, "this browser has not started a login in the last %.0f minutes; start again", openid.LoginTimeout.Minutes()))
		return
	}
	err := v.attempt(w, loginID("provider", p.Login.Provider), func(ctx context.Context) (*account.Client, error) {
		return v.directory.FinishLogin(ctx, p.Login, v.r.URL.Query(), time.Now())
	})
	if err != nil {
		e := v.entry("console.login")
		e.Detail = struct {
			Provider string   `json:"provider"`
			Claims   []string `json:"claims,omitempty"`
		}{p.Login.Provider, openid.RefusedClaims(err)}
		v.refuseLogin(w, p.Next, e, err)
		return
	}
	v.redirect(w, p.Next)
}
