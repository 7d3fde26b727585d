package portal

import (
	"context"
	"errors"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/console"
	"github.com/foci-store/foci/internal/console/api"
	"github.com/foci-store/foci/internal/identity/apitoken"
	"github.com/foci-store/foci/internal/s3/request"
)

var (
	errAPIOff     = errors.New("the API is off; turn it on with foci token add")
	errNoToken    = foci.Errorf(foci.Denied, "the request has no well-formed token; send the header Authorization: Bearer TOKEN, with a token from foci token add")
	errWrongToken = foci.Errorf(foci.Denied, "the token is wrong, or was revoked; create another with foci token add")
	errExpired    = foci.Errorf(foci.Denied, "the token has expired; create another with foci token add")
	errPlainHTTP  = errors.New("the API accepts plain HTTP only from a loopback address to localhost; use HTTPS, list any proxy in trusted_proxies under [console], and revoke any token that has crossed a network unencrypted")
	errUnchecked  = errors.New("the node cannot read the cluster's tokens; try again later, or run foci doctor and foci token ls")
)

// isAPI reports whether a path belongs to any version of the API.
func isAPI(p string) bool { return p == "/api" || strings.HasPrefix(p, "/api/") }

// apiCall is one request to the API. Unlike a [visit], it has no access to cookies.
type apiCall struct {
	server *Server
	r      *http.Request
	from   request.Request // from has the client's address and scheme.
	secret string
	token  *apitoken.Token // token is nil unless the secret belongs to a stored token.
}

// serveAPI authenticates a request, and passes it to package api. It never redirects, because the client would
// send its token again. The API skips the console's origin checks, because a browser never adds a token by itself.
func (s *Server) serveAPI(w http.ResponseWriter, r *http.Request) {
	c := &apiCall{server: s, r: r, from: s.sender(r)}
	if values := r.Header.Values("Authorization"); len(values) == 1 {
		c.secret, _ = apitoken.ParseHeader(values[0])
	}
	originErr := c.from.FindOrigin(s.cfg.TrustedProxies, s.cfg.NoteHidingProxy)
	var err error
	c.token, err = s.checkToken(r.Context(), c.secret)
	switch {
	case errors.Is(err, errAPIOff):
		api.Fail(w, http.StatusNotFound, err.Error())
	case originErr != nil:
		c.refuse(w, http.StatusBadRequest, originErr)
	case !c.isPrivate():
		c.refuse(w, http.StatusForbidden, errPlainHTTP)
	case errors.Is(err, errUnchecked):
		retryLater(w, http.StatusServiceUnavailable, err)
	case err != nil:
		c.refuseToken(w, err)
	case !strings.HasPrefix(r.URL.Path, api.Prefix), path.Clean(r.URL.Path) != r.URL.Path: // A ServeMux would redirect an unclean path.
		api.Fail(w, http.StatusNotFound, "the API has no such route: "+api.Prefix+"openapi.json lists the routes")
	default:
		c.serve(w)
	}
}

// isPrivate reports whether the request has used TLS, or has stayed on one machine. A tunnel such as ssh -L ends at a
// loopback address. The host name must be local too, because an untrusted proxy on this machine would make
// remote clients look local.
func (c *apiCall) isPrivate() bool {
	return c.from.Secure() || !c.from.IsAddrHidden() && c.from.ClientAddr().IsLoopback() && console.IsLoopback(console.HostName(c.r.Host))
}

// checkToken returns the token of a secret. It fails with errAPIOff, with errUnchecked, or with Denied. A token that has
// expired or is on the deny list is returned together with the error.
func (s *Server) checkToken(ctx context.Context, secret string) (*apitoken.Token, error) {
	if s.cfg.Peer.Layout() == nil {
		return nil, errUnchecked
	}
	set, err := s.tokens.Find(ctx, "", time.Now(), apitoken.Store{Session: s.users.Session}.Load)
	switch {
	case err != nil: // The error names nodes and records, so an unknown client must not see it.
		s.cfg.Log.Debug("cannot read the API tokens", "err", err)
		return nil, errUnchecked
	case set == nil:
		return nil, errAPIOff
	case secret == "":
		return nil, errNoToken
	}
	t := set.Find(secret)
	switch {
	case t == nil:
		return nil, errWrongToken
	case t.Expired(time.Now()):
		return t, errExpired
	}
	return t, s.cfg.Denied(t.Principal())
}

// whileValid returns a context that ends when the token stops being valid. The context also ends if the token cannot be
// checked for half of the portal's timeout.
// Package api still completes a change that has begun.
func (s *Server) whileValid(ctx context.Context, secret string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	uncheckedTime := checkInterval + requestTimeout/2
	unchecked := time.AfterFunc(uncheckedTime, cancel) // Use a timer. The check itself cannot be canceled, because other requests share it.
	go func() {
		defer unchecked.Stop()
		for {
			if !wait.For(ctx, checkInterval) {
				return
			}
			switch _, err := s.checkToken(ctx, secret); {
			case err == nil:
				unchecked.Reset(uncheckedTime)
			case !errors.Is(err, errUnchecked):
				cancel()
			}
		}
	}()
	return ctx, cancel
}

// serve runs an authenticated request under the token's own certificate.
func (c *apiCall) serve(w http.ResponseWriter) {
	s := c.server
	ctx, cancel := s.whileValid(c.r.Context(), c.secret)
	defer cancel()
	conn, err := s.tokenConns.acquire(c.token.ClientName())
	if err != nil {
		retryLater(w, http.StatusTooManyRequests, err)
		return
	}
	defer s.tokenConns.release(conn)
	if <-conn.ready; conn.err != nil {
		retryLater(w, http.StatusServiceUnavailable, conn.err)
		return
	}
	api.Serve(w, c.r.WithContext(ctx), api.Caller{
		Name: c.token.Name, ReadOnly: c.token.ReadOnly, Client: client.Hosted(conn.peer), Changed: c.changed, Refused: c.refused,
	})
}

func retryLater(w http.ResponseWriter, status int, why error) {
	w.Header().Set("Retry-After", "2")
	api.Fail(w, status, why.Error())
}

// refuseToken responds to a request without a valid token. Only such requests count against the source's rate limit, so
// a stranger at the same address cannot block a valid token. Failed logins are counted separately.
func (c *apiCall) refuseToken(w http.ResponseWriter, why error) {
	if wait := c.server.failures.take("api "+sourceOf(c.from.ClientAddr()), time.Now()); wait > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(limitedError(wait).seconds()))
		c.refuse(w, http.StatusTooManyRequests, foci.Errorf(foci.Busy, "%v; %v", why, limitedError(wait)))
		return
	}
	w.Header().Set("WWW-Authenticate", `Bearer realm="foci"`)
	c.refuse(w, http.StatusUnauthorized, why)
}

func (c *apiCall) refuse(w http.ResponseWriter, status int, why error) {
	c.refused(why)
	api.Fail(w, status, why.Error())
}

// apiDetail is the detail of an audit line.
type apiDetail struct {
	Token   string   `json:"token,omitempty"`
	Method  string   `json:"method,omitempty"`
	Path    string   `json:"path,omitempty"`
	Change  string   `json:"change,omitempty"`
	Subject string   `json:"subject,omitempty"`
	Fields  []string `json:"fields,omitempty"`
}

// entry starts a line of the audit log. For an unknown client, the line omits the path, which could contain a
// token by mistake.
func (c *apiCall) entry(action string, d apiDetail) audit.Entry {
	e := audit.Entry{Interface: audit.API, Action: action, Address: c.from.ClientAddr().String()}
	if c.token != nil {
		d.Token, d.Method, d.Path = c.token.Name, c.r.Method, c.r.URL.Path
		e.Principal, e.Detail = string(c.token.Principal()), d
	}
	return e
}

func (c *apiCall) changed(action, subject string, fields []string, err error) {
	c.server.cfg.Audit.Change(c.entry("api.change", apiDetail{Change: action, Subject: subject, Fields: fields}), err)
}

func (c *apiCall) refused(why error) {
	e := c.entry("api.request", apiDetail{})
	e.Reason = why.Error()
	c.server.cfg.Audit.Denied(e)
}
