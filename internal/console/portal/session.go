package portal

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/console"
	"github.com/foci-store/foci/internal/identity/account"
)

// session is the content of a session cookie.
type session struct {
	ID       string           `json:"id"` // ID appears in records and in the audit log. It grants nothing.
	CSRF     string           `json:"csrf"`
	Prefix   string           `json:"prefix"` // Prefix is the random path of the session's pages and cookie.
	Expires  time.Time        `json:"expires"`
	Identity account.Identity `json:"identity"`
	// NamedKey is the access key if the person logged in with a named key, and is otherwise empty.
	NamedKey string `json:"named_key,omitempty"`
	// Began is the Unix time of a login with a named key, and otherwise zero.
	Began int64 `json:"began,omitempty"`
}

var (
	errNoSession = foci.Errorf(foci.Denied, "the session has expired, or its cookie is not valid")
	errLoggedOut = foci.Errorf(foci.Denied, "the session was ended by a logout")
	errNoLayout  = foci.Errorf(foci.NotReady, "this node has no layout yet")
)

// resolve returns the present rights of a session. It fails with Denied if the session has ended. Any other error means
// that the session could not be checked.
func (s *Server) resolve(ctx context.Context, sess *session) (*account.Client, error) {
	now := time.Now()
	switch {
	case !now.Before(sess.Expires):
		return nil, errNoSession
	case s.cfg.Peer.Layout() == nil:
		return nil, errNoLayout
	}
	switch ended, err := s.logouts.has(ctx, sess, now); {
	case err != nil:
		return nil, err
	case ended:
		return nil, errLoggedOut
	}
	id := sess.Identity
	id.Began = sess.Began
	c, err := s.directory.ResolveLogin(ctx, id, sess.Expires, now)
	if err != nil {
		return nil, err
	}
	return c, s.cfg.Denied(c.Principal())
}

// readSession sets the visit's session, and reports true, if the request has the session's prefix and both of its cookies.
func (v *visit) readSession() bool {
	sess := new(session)
	if !v.readCookie(sessionCookie, sess) || sess.Prefix != v.prefix || !v.readCookie(siblingCookie.of(sess.ID), new(sibling)) {
		return false
	}
	v.session = sess
	return true
}

// authenticate sets the visit's session and client. It fails as [Server.resolve] does.
func (v *visit) authenticate() (err error) {
	if !v.readSession() {
		return errNoSession
	}
	v.client, err = v.resolve(v.r.Context(), v.session)
	return err
}

// serveView passes a request to the view of its session.
func (v *visit) serveView(w http.ResponseWriter) {
	err := v.authenticate()
	if foci.KindOf(err) == foci.Denied {
		v.requireLogin(w, err)
		return
	}
	if err != nil {
		v.cfg.Log.Debug("cannot check a console session", "err", err)
		v.unavailable(w, "The console cannot check your session, because too few nodes respond. Try again later, or ask an administrator.")
		return
	}
	if err := v.useView(w); err != nil {
		v.cfg.Log.Debug("cannot open a console view", "err", err)
		v.unavailable(w, "The console cannot serve the request: "+console.ErrorForUser(err))
	}
}

func (v *visit) unavailable(w http.ResponseWriter, why string) {
	w.Header().Set("Retry-After", "2")
	(&console.LoginPage{Problem: why, Retry: true, Next: v.prefix + v.returnPath()}).Render(w, http.StatusServiceUnavailable)
}

// returnPath returns the path at which the browser can repeat the request, or else the first page.
func (v *visit) returnPath() string {
	if path := v.r.URL.RequestURI(); console.IsSafe(v.r) && isLocalPath(path) {
		return path
	}
	return "/"
}

// requireLogin responds to a request without a valid session.
func (v *visit) requireLogin(w http.ResponseWriter, why error) {
	switch {
	case v.r.URL.Path == console.LivePath:
		console.EndLive(w) // The page then opens the login page, which clears the cookie and gives the reason.
	case !console.IsSafe(v.r):
		v.recordEnd(w, why)
		v.renderLogin(w, http.StatusUnauthorized, console.LoginPage{Next: "/", Problem: "Nothing was changed, because you are not logged in."})
	default:
		v.redirect(w, "/login?"+url.Values{"next": {v.returnPath()}}.Encode())
	}
}

// recordEnd removes the cookie of a session that has ended, and records the refusal. It reports whether the
// browser had such a cookie.
func (v *visit) recordEnd(w http.ResponseWriter, why error) bool {
	if v.cookieText(sessionCookie) == "" {
		return false
	}
	v.clearCookie(w, sessionCookie)
	e := v.entry("console.request")
	e.Reason = why.Error()
	v.cfg.Audit.Denied(e)
	return true
}

const (
	loggedOut     = "You are logged out."
	logoutDelayed = "This browser is logged out, but the cluster cannot store the logout at the moment. This node keeps trying, but forgets the logout if it is restarted first. " +
		"A stolen copy of your session could then be used until %s. If that is a risk, ask an administrator to revoke your access."
)

// logOut ends the browser's sessions on all nodes. It does not check the person's rights, so it also works while those
// rights cannot be read.
func (v *visit) logOut(w http.ResponseWriter) {
	if !v.readSession() {
		v.clearCookie(w, sessionCookie)
		http.Redirect(w, v.r, "/login", http.StatusSeeOther)
		return
	}
	sess := v.session
	if v.readForm(w) != nil || subtle.ConstantTimeCompare([]byte(v.r.PostForm.Get("csrf")), []byte(sess.CSRF)) != 1 {
		v.refuse(w, http.StatusForbidden, "The request lacks the session's CSRF token. Reload the page and try again.")
		return
	}
	v.clearCookie(w, sessionCookie)
	if err := v.endSessions(v.takeSiblings(w)); err != nil {
		v.cfg.Log.Warn("cannot store a logout, so other nodes still accept the session; will retry", "session", sess.ID, "err", err)
		// The page lists no providers, because reading them during an outage would delay the response.
		page := console.LoginPage{Next: "/", Problem: fmt.Sprintf(logoutDelayed, sess.Expires.UTC().Format("2006-01-02 15:04 MST"))}
		page.Render(w, http.StatusServiceUnavailable)
		return
	}
	v.SetNotice(w, loggedOut)
	http.Redirect(w, v.r, "/login", http.StatusSeeOther)
}

// endSessions stores the logouts of the visit's session and of the browser's other sessions, even if the browser does
// not wait for the response. It has a short timeout. Only the response removes the browser's cookie, and a person or a
// proxy will not wait long for that response.
func (v *visit) endSessions(others []*session) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(v.r.Context()), requestTimeout/4)
	defer cancel()
	err := v.endSession(ctx, v.session)
	for _, sess := range others {
		err = errors.Join(err, v.endSession(ctx, sess))
	}
	return err
}

func (v *visit) endSession(ctx context.Context, sess *session) error {
	defer v.views.drop(sess.ID)
	repeated, err := v.logouts.add(ctx, sess)
	if repeated {
		return err
	}
	e := v.entry("console.logout")
	e.Request = sess.ID
	if err != nil {
		e.Reason = "the record is delayed: " + err.Error()
	}
	v.cfg.Audit.Session(e)
	return err
}
