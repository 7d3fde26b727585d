package portal

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"encoding/json"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/auth"
)

// cookieKind is the purpose of a cookie. Each kind has its own encryption key, so a cookie cannot pass for another kind.
type cookieKind string

const (
	sessionCookie cookieKind = "session"
	loginCookie   cookieKind = "login"  // loginCookie binds a login at an OpenID provider to the browser.
	deviceCookie  cookieKind = "device" // deviceCookie marks a browser that has logged in before.
	noticeCookie  cookieKind = "notice"
	siblingCookie cookieKind = "tab" // siblingCookie lists one of the browser's sessions, and grants no access.
)

// Browsers drop a cookie of more than 4 KiB, so a long value is split into several cookies.
const (
	cookiePartBytes = 3800
	maxCookieParts  = 3
)

// cookies encrypts and authenticates the values of cookies.
type cookies struct{ keys *auth.Keys }

// envelope is the plain text of a cookie.
type envelope struct {
	Expires int64 `json:"e"` // Expires is in seconds since 1970.
	Value   any   `json:"v"`
}

// ciphers returns one cipher for each cluster key. The first one encrypts.
func (c cookies) ciphers(kind cookieKind, now time.Time) (all []cipher.AEAD) {
	for _, key := range c.keys.Derive("foci console cookie "+string(kind), now) {
		block, _ := aes.NewCipher(key[:])              // The key has a valid length.
		aead, _ := cipher.NewGCMWithRandomNonce(block) // The block cipher is AES.
		all = append(all, aead)
	}
	return all
}

// seal returns the text of a cookie that is valid for the given time.
func (c cookies) seal(kind cookieKind, value any, now time.Time, lifetime time.Duration) (string, error) {
	plain, err := json.Marshal(envelope{now.Add(lifetime).Unix(), value})
	if err != nil {
		return "", err
	}
	text := base64.RawURLEncoding.EncodeToString(c.ciphers(kind, now)[0].Seal(nil, nil, plain, nil))
	if len(text) > maxCookieParts*cookiePartBytes {
		return "", foci.Errorf(foci.TooLarge, "the %s does not fit into the browser's cookies", kind)
	}
	return text, nil
}

// open decodes a cookie into value. It reports whether the cookie is authentic and has not expired.
func (c cookies) open(kind cookieKind, text string, now time.Time, value any) bool {
	sealed, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || text == "" {
		return false
	}
	for _, aead := range c.ciphers(kind, now) {
		if plain, err := aead.Open(nil, nil, sealed, nil); err == nil {
			e := envelope{Value: value}
			return json.Unmarshal(plain, &e) == nil && now.Unix() < e.Expires
		}
	}
	return false
}

// cookie returns one part of a cookie, without a value. The prefix __Host- keeps other hosts of the domain from setting
// the cookie. The port keeps the cookies of two consoles on one host apart. The S3 gateway drops the cookies by their
// prefix "foci-".
//
// The session cookie is limited to the session's path, which __Host- does not allow. Without that prefix, another host
// could set the session cookie, so it is accepted only together with its sibling cookie.
func (v *visit) cookie(kind cookieKind, part int) *http.Cookie {
	name := "foci-" + string(kind) + strconv.Itoa(part)
	if _, port, err := net.SplitHostPort(v.r.Host); err == nil {
		name += "-" + port
	}
	path := "/"
	if kind == sessionCookie {
		path = v.prefix + "/"
	} else if v.from.Secure() {
		name = "__Host-" + name
	}
	// With SameSite=Strict, the browser would withhold the cookies when it returns from a provider.
	return &http.Cookie{Name: name, Path: path, HttpOnly: true, Secure: v.from.Secure(), SameSite: http.SameSiteLaxMode}
}

// cookieText returns the text of the request's cookie, or "".
func (v *visit) cookieText(kind cookieKind) string {
	var text strings.Builder
	for part := range maxCookieParts {
		if c, err := v.r.Cookie(v.cookie(kind, part).Name); err == nil {
			text.WriteString(c.Value)
		}
	}
	return text.String()
}

// readCookie is like [cookies.open] for the request's cookie.
func (v *visit) readCookie(kind cookieKind, value any) bool {
	return v.cookies.open(kind, v.cookieText(kind), time.Now(), value)
}

func (v *visit) setCookie(w http.ResponseWriter, kind cookieKind, value any, lifetime time.Duration) error {
	text, err := v.cookies.seal(kind, value, time.Now(), lifetime)
	if err == nil {
		v.sendCookie(w, kind, text, lifetime)
	}
	return err
}

func (v *visit) clearCookie(w http.ResponseWriter, kind cookieKind) { v.sendCookie(w, kind, "", 0) }

// sendCookie sets the parts that text needs, and deletes the other parts that the browser has.
func (v *visit) sendCookie(w http.ResponseWriter, kind cookieKind, text string, lifetime time.Duration) {
	for part := range maxCookieParts {
		c, n := v.cookie(kind, part), min(len(text), cookiePartBytes)
		c.Value, c.MaxAge, text = text[:n], int(lifetime/time.Second), text[n:]
		if n == 0 {
			if _, err := v.r.Cookie(c.Name); err != nil {
				continue
			}
			c.MaxAge = -1
		}
		http.SetCookie(w, c)
	}
}
