package portal

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/identity/openid"
)

// The tabs of a browser share their cookies, so a login in one tab overwrites the cookies of a login in another tab.
// With two concurrent logins, each request may be sent before the other login's cookie is set. Each login therefore
// also sets cookies with unique names:
//
//  1. A pending login at a provider has a cookie that is named after the login's state.
//  2. A session has a cookie that is named after its ID. Each tab uses the session of its own path prefix, and a
//     logout finds the browser's other sessions through these sibling cookies.

// These limits apply to the cookies of earlier logins, in bytes. Each limit fits about eight cookies. Reverse proxies
// refuse requests with large headers.
const (
	maxPendingBytes = 4 << 10
	maxSiblingBytes = 1 << 10
)

const tagBytes = 6

// of returns the kind of the cookie that belongs to one login.
func (k cookieKind) of(id string) cookieKind {
	sum := sha256.Sum256([]byte(id))
	return k + "-" + cookieKind(hex.EncodeToString(sum[:tagBytes]))
}

// cookiesOf returns the request's cookies whose kinds come from family.of, newest first.
func (v *visit) cookiesOf(family cookieKind) (kinds []cookieKind) {
	for _, c := range slices.Backward(v.r.Cookies()) { // Browsers send the oldest cookie first.
		_, tag, _ := strings.Cut(c.Name, "foci-"+string(family)+"-")
		if len(tag) < 2*tagBytes {
			continue
		}
		kind := family + "-" + cookieKind(tag[:2*tagBytes])
		if c.Name == v.cookie(kind, 0).Name {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// trimCookies deletes the oldest cookies of a family, so that the others have at most limit bytes.
func (v *visit) trimCookies(w http.ResponseWriter, family cookieKind, limit int) {
	for _, kind := range v.cookiesOf(family) {
		limit -= len(v.cookieText(kind))
		if limit < 0 {
			v.clearCookie(w, kind)
		}
	}
}

// keepPending binds a login to the browser. It also sets a cookie with a fixed name, which supplies the provider and
// the next page if the browser returns with an unknown state.
func (v *visit) keepPending(w http.ResponseWriter, p pendingLogin) error {
	v.trimCookies(w, loginCookie, maxPendingBytes)
	if err := v.setCookie(w, loginCookie.of(p.Login.State), p, openid.LoginTimeout); err != nil {
		return err
	}
	return v.setCookie(w, loginCookie, p, openid.LoginTimeout)
}

// takePending returns the login with the given state, and deletes its cookies. If the browser has no such login,
// takePending returns the browser's last login, and keeps that login's cookies.
func (v *visit) takePending(w http.ResponseWriter, state string) (p pendingLogin, found bool) {
	found = v.readCookie(loginCookie, &p)
	if found && p.Login.State == state {
		v.clearCookie(w, loginCookie)
	}
	var own pendingLogin
	if v.readCookie(loginCookie.of(state), &own) {
		v.clearCookie(w, loginCookie.of(state))
		return own, true
	}
	return p, found
}

// sibling is the content of a sibling cookie. It describes one of the browser's sessions, and grants no access.
type sibling struct {
	ID      string    `json:"id"`
	Expires time.Time `json:"expires"`
}

// keepSibling adds a new session to the browser's sessions.
func (v *visit) keepSibling(w http.ResponseWriter, s *session) error {
	v.trimCookies(w, siblingCookie, maxSiblingBytes)
	return v.setCookie(w, siblingCookie.of(s.ID), sibling{s.ID, s.Expires}, v.cfg.Lifetime)
}

// takeSiblings returns the browser's other sessions without their identities, and deletes all sibling cookies.
func (v *visit) takeSiblings(w http.ResponseWriter) (others []*session) {
	for _, kind := range v.cookiesOf(siblingCookie) {
		var s sibling
		if v.readCookie(kind, &s) && s.ID != v.session.ID {
			others = append(others, &session{ID: s.ID, Expires: s.Expires})
		}
		v.clearCookie(w, kind)
	}
	return others
}
