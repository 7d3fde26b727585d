package api

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Prefix starts the path of every route.
const Prefix = "/api/v1/"

const maxAuditedFields = 40

// Caller is an authenticated token.
type Caller struct {
	// Name is the token's name.
	Name string
	// ReadOnly restricts the caller to GET and HEAD requests.
	ReadOnly bool
	// Client is connected with an administrator's certificate that is named after the token.
	Client *client.Client
	// Changed writes the audit line of one attempted change. It gets the names of the request's fields, and never their values.
	Changed func(action, subject string, fields []string, err error)
	// Refused audits a denial.
	Refused func(why error)
}

type callerKey struct{}

// Serve handles a request whose path starts with Prefix.
func Serve(w http.ResponseWriter, r *http.Request, c Caller) {
	if c.ReadOnly && r.Method != http.MethodGet && r.Method != http.MethodHead {
		why := foci.Errorf(foci.Denied, "token %s is read-only: use an administrator's token for changes", c.Name)
		c.Refused(why)
		fail(w, why)
		return
	}
	if escaped := r.URL.EscapedPath(); path.Clean(escaped) != escaped { // The mux would redirect an unclean path, so a change could reach another resource.
		noRoute(w, r)
		return
	}
	mux().ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, c)))
}

var mux = sync.OnceValue(func() *http.ServeMux {
	m, methods := http.NewServeMux(), map[string][]string{}
	for _, route := range Routes() {
		m.HandleFunc(route.Method+" "+route.Path, route.serve)
		methods[route.Path] = append(methods[route.Path], route.Method)
	}
	for pattern, allowed := range methods { // Replace the mux's own 405 response, which is not JSON.
		m.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Allow", strings.Join(allowed, ", "))
			Fail(w, http.StatusMethodNotAllowed, "the route does not support this method: use "+strings.Join(allowed, " or "))
		})
	}
	m.HandleFunc("/", noRoute)
	return m
})

func noRoute(w http.ResponseWriter, _ *http.Request) {
	Fail(w, http.StatusNotFound, "the API has no such route: "+Prefix+"openapi.json lists the routes")
}

// call is one request to a route.
type call struct {
	Caller
	options
	// name and key are the wildcards of the path. A POST takes the new name from the body.
	name, key string
	// fields holds the members of the JSON body that have not been consumed yet.
	fields map[string]any
	// conditions has a list of acceptable versions for each condition of the request.
	conditions [][]string
}

func (c *call) session() *client.Session { return c.Client.Session(client.SessionOptions{}) }

// versioned is a response that has an ETag.
type versioned interface{ etag() string }

func (route Route) serve(w http.ResponseWriter, r *http.Request) {
	caller, _ := r.Context().Value(callerKey{}).(Caller)
	c := &call{Caller: caller, options: options{dryRun: route.preview}, name: r.PathValue("name"), key: r.PathValue("key")}
	var response any
	err := c.parse(w, r, &route)
	fields := c.fieldNames()
	if err == nil {
		control, deadline := http.NewResponseController(w), time.Now().Add(responseTimeout)
		_, _ = control.SetReadDeadline(deadline), control.SetWriteDeadline(deadline) // A closed connection fails later too.
		response, err = route.handle(r.Context(), c)
	}
	if route.action != "" && !c.dryRun {
		c.Changed(route.action, c.subject(), fields, err)
	}
	if err != nil {
		fail(w, err)
		return
	}
	version := ""
	if v, ok := response.(versioned); ok {
		version = v.etag()
		w.Header().Set("ETag", `"`+version+`"`)
	}
	switch {
	case route.Method == http.MethodGet && c.CheckVersion(version) != nil:
		fail(w, c.CheckVersion(version))
	case route.Method == http.MethodGet && isCached(r.Header, version):
		w.WriteHeader(http.StatusNotModified)
	case c.dryRun || route.Method == http.MethodGet || route.Method == http.MethodPatch:
		write(w, http.StatusOK, response)
	case route.Method == http.MethodPost:
		w.Header().Set("Location", r.URL.EscapedPath()+"/"+url.PathEscape(*c.newName(&route)))
		write(w, http.StatusCreated, response)
	default:
		w.WriteHeader(http.StatusNoContent)
	}
}

// subject names the call's resource in the audit log.
func (c *call) subject() string {
	if c.key == "" {
		return foci.Clip(c.name)
	}
	return foci.Clip(c.name) + "/" + foci.Clip(c.key)
}

// fieldNames lists the fields of the body for the audit log. A valid request has fewer than maxAuditedFields.
func (c *call) fieldNames() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(c.fields))[:min(len(c.fields), maxAuditedFields)] {
		names = append(names, foci.Clip(name))
	}
	return names
}

func write(w http.ResponseWriter, status int, body any) {
	text, err := json.Marshal(body)
	if err != nil {
		fail(w, errors.New("the response cannot be encoded: "+err.Error()))
		return
	}
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_, _ = w.Write(append(text, '\n')) // An error means that the caller has disconnected.
}
