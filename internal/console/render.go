package console

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"embed"
	"errors"
	"html/template"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
)

//go:embed templates static
var assets embed.FS

// assetTypes lists the types of the static files. The system's table of types is not used, because it
// is wrong for JavaScript on some machines.
var assetTypes = map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}

// IsAsset reports whether a request is for a static file.
func IsAsset(r *http.Request) bool {
	return IsSafe(r) && (strings.HasPrefix(r.URL.Path, "/static/") || r.URL.Path == "/favicon.ico")
}

// ServeAsset serves a static file. These files contain no data, so they need no session.
func ServeAsset(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, "/")
	if name == "favicon.ico" {
		name = "static/icon.svg"
	}
	content, err := assets.ReadFile(name)
	if err != nil || assetTypes[path.Ext(name)] == "" {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", assetTypes[path.Ext(name)])
	_, _ = w.Write(content) // A write fails only if the browser has left.
}

// view describes a page to render.
type view struct {
	Title    string
	Nav      string // Nav names the section in the navigation, and the section's stylesheet and script.
	Template string // Template names the template of the page's content.
	Data     any    // Data is passed to the template.
	Status   int    // Status is the HTTP status. The default is 200.
}

// section is an entry of the navigation.
type section struct{ Name, Title, Path string }

var sections = []section{
	{"overview", "Overview", "/"},
	{"mesh", "Mesh", "/mesh"},
	{"transactions", "Transactions", "/transactions"},
	{"nodes", "Nodes", "/nodes"},
	{"buckets", "Buckets", "/buckets"},
	{"filesystems", "File systems", "/filesystems"},
	{"jobs", "Jobs", "/jobs"},
	{"users", "Users", "/users"},
	{"keys", "Access keys", "/keys"},
}

// sections returns the entries of this console's navigation.
func (s *Server) sections() []section {
	return slices.DeleteFunc(slices.Clone(sections), func(e section) bool {
		if e.Name == "keys" {
			return !s.personal
		}
		return s.restricted() && e.Name != "buckets" && e.Name != "filesystems"
	})
}

// frame is the data of the template that surrounds every page.
type frame struct {
	view
	Content            template.HTML
	Sections           []section
	Style, Script      bool // Style and Script report whether the section has its own files.
	Prefix, CSRF       string
	Context, Principal string
	Rights, Notice     string
	Health             health
}

// render sends a page. It sends nothing if it fails.
func (s *Server) render(w http.ResponseWriter, r *http.Request, v view) error {
	var content strings.Builder
	if err := s.templates.ExecuteTemplate(&content, v.Template, v.Data); err != nil {
		return err
	}
	page, err := s.execute("frame", &frame{
		view: v, Content: template.HTML(content.String()), Sections: s.sections(),
		Style: hasAsset(v.Nav + ".css"), Script: hasAsset(v.Nav + ".js"), Prefix: s.guard.prefix, CSRF: s.guard.csrf,
		Context: s.cfg.Context, Principal: s.cfg.Principal, Rights: s.rights.String(), Notice: s.takeNotice(w, r), Health: s.monitor.health(),
	})
	if err != nil {
		return err
	}
	writeHTML(w, cmp.Or(v.Status, http.StatusOK), page)
	return nil
}

func hasAsset(name string) bool {
	_, err := fs.Stat(assets, "static/"+name)
	return err == nil
}

func writeHTML(w http.ResponseWriter, status int, page string) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, page) // A write fails only if the browser has left.
}

// execute renders a template for a browser that has a session.
func (s *Server) execute(name string, data any) (string, error) {
	var b strings.Builder
	if err := s.templates.ExecuteTemplate(&b, name, data); err != nil {
		return "", err
	}
	return s.mounter.Replace(revealControls(b.String())), nil
}

// newMounter returns a replacer that adds prefix to the links in rendered HTML. Data cannot match
// its patterns, because html/template escapes quotation marks.
func newMounter(prefix string) *strings.Replacer {
	var pairs []string
	for _, attribute := range []string{"href", "src", "action", "data-url"} { // "action" also matches formaction.
		start := attribute + `="`
		pairs = append(pairs, start+"/static/", start+"/static/", start+"/", start+prefix+"/")
	}
	return strings.NewReplacer(pairs...)
}

// revealControls escapes the control characters and text-direction overrides in the text of rendered
// HTML. Templates mark names with the function name; this pass covers all other text, such as an error
// that quotes a key. Attributes and text areas are unchanged, because forms send them back.
func revealControls(html string) string {
	hidden := func(r rune) bool {
		return r != '\n' && r != '\t' && r != '\r' && unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.Is(unicode.Bidi_Control, r)
	}
	if !strings.ContainsFunc(html, hidden) {
		return html
	}
	var b bytes.Buffer
	inTag, inTextArea := false, false
	for i, r := range html {
		switch {
		case r == '<':
			inTag, inTextArea = true, strings.HasPrefix(html[i:], "<textarea")
		case r == '>':
			inTag = false
		case !inTag && !inTextArea && hidden(r):
			b.WriteString(display.Text(string(r)))
			continue
		}
		b.WriteRune(r)
	}
	return b.String()
}

// renderLocked asks for the printed link. The page must not reveal the path prefix.
func (s *Server) renderLocked(w http.ResponseWriter) {
	var b strings.Builder
	if err := s.templates.ExecuteTemplate(&b, "locked", nil); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	writeHTML(w, http.StatusUnauthorized, b.String())
}

// problem is an error, described for the user.
type problem struct {
	Status            int
	Icon              string
	Title, Text, Hint string
}

// describe is like the function of the same name, with hints that suit this console.
func (s *Server) describe(err error) problem {
	p := describe(err)
	if s.personal && foci.KindOf(err) == foci.Denied && p.Hint != "" {
		p.Title, p.Hint = "Your rights do not allow this", "Ask an administrator if you need access."
	}
	if s.restricted() && p.Hint == hintOverview {
		p.Hint = "Try again later."
	}
	return p
}

const hintOverview = "The overview shows which nodes are down."

func describe(err error) problem {
	p := problem{Status: http.StatusInternalServerError, Icon: "bad", Title: "The request failed", Text: err.Error()}
	switch kind := foci.KindOf(err); {
	case errors.Is(err, errCSRF):
		p.Status, p.Title = http.StatusForbidden, "The request was refused"
	case errors.Is(err, foci.ErrLocked), errors.Is(err, foci.ErrFileSystem):
		p.Status, p.Icon, p.Title = http.StatusForbidden, "lock", "This data is protected"
	case kind == foci.Denied:
		p.Status, p.Icon, p.Title = http.StatusForbidden, "lock", "Your credential does not allow this"
		p.Hint = "The console has the rights of its credential. To use another one, run foci console --credential FILE."
	case kind == foci.Invalid:
		p.Status, p.Icon, p.Title = http.StatusBadRequest, "warn", "The request is not valid"
	case kind == foci.NotFound, kind == foci.Gone:
		p.Status, p.Icon, p.Title = http.StatusNotFound, "search", "Not found"
	case kind == foci.TooLarge:
		p.Status, p.Icon, p.Title = http.StatusRequestEntityTooLarge, "warn", "The request exceeds a limit"
	case kind == foci.Conflict, kind == foci.PreconditionFailed:
		p.Status, p.Icon, p.Title = http.StatusConflict, "warn", "The request conflicts with the current state"
	case kind == foci.OutcomeUnknown:
		p.Status, p.Title = http.StatusServiceUnavailable, "The outcome is unknown"
		p.Hint = "The change may have been applied. Check the result before you try again."
	case errors.Is(err, context.DeadlineExceeded),
		slices.Contains([]foci.Kind{foci.NoQuorum, foci.NoRoute, foci.Unreachable, foci.Stalled, foci.NotReady, foci.Busy, foci.Canceled}, kind):
		p.Status, p.Title = http.StatusServiceUnavailable, "The cluster did not respond"
		p.Hint = hintOverview
	}
	return p
}

// renderError sends the page for a failed request. If the credential may not see the page, the console
// has not failed, so the status is 200 and the browser logs no error.
func (s *Server) renderError(w http.ResponseWriter, r *http.Request, err error) {
	p := s.describe(err)
	if IsSafe(r) && p.Status == http.StatusForbidden {
		p.Status = http.StatusOK
	}
	if s.render(w, r, view{Title: p.Title, Nav: sectionOf(r), Template: "error", Data: p, Status: p.Status}) != nil {
		http.Error(w, err.Error(), p.Status)
	}
}

// sectionOf returns the first element of the request's path.
func sectionOf(r *http.Request) string {
	first, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	if slices.ContainsFunc(sections, func(s section) bool { return s.Name == first }) {
		return first
	}
	return ""
}

// redirect ends an action by sending the browser to a path of the console. Unless notice is empty, the next page
// shows notice, and the audit log records it as the action's result.
func (s *Server) redirect(w http.ResponseWriter, r *http.Request, to, notice string) error {
	if notice != "" {
		recordChange(r, notice)
	}
	return s.redirectUnlogged(w, r, to, notice)
}

// redirectUnlogged is like [Server.redirect], but writes no audit line.
func (s *Server) redirectUnlogged(w http.ResponseWriter, r *http.Request, to, notice string) error {
	if !strings.HasPrefix(to, "/") {
		return invalidf("%.80q is not a path of the console", to)
	}
	switch visit := visitOf(r.Context()); {
	case notice == "":
	case visit != nil:
		visit.SetNotice(w, notice)
	default:
		http.SetCookie(w, s.cookie(noticeCookie, s.notices.add(notice)))
	}
	http.Redirect(w, r, s.guard.prefix+to, http.StatusSeeOther)
	return nil
}

const noticeCookie = "foci-notice"

// notices holds the latest messages that wait for the page after a redirect. The browser gets only a
// random ID, so that nobody else can choose the text of a message.
type notices struct {
	mu   sync.Mutex
	ring [32]struct{ id, text string } // guarded by mu
	next int                           // guarded by mu
}

func (n *notices) add(text string) (id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	id = rand.Text()
	n.ring[n.next].id, n.ring[n.next].text = id, text
	n.next = (n.next + 1) % len(n.ring)
	return id
}

// takeNotice returns the request's message once.
func (s *Server) takeNotice(w http.ResponseWriter, r *http.Request) (text string) {
	if visit := visitOf(r.Context()); visit != nil {
		return visit.TakeNotice(w)
	}
	c, err := r.Cookie(noticeCookie)
	if err != nil {
		return ""
	}
	s.notices.mu.Lock()
	defer s.notices.mu.Unlock()
	for i := range s.notices.ring {
		if n := &s.notices.ring[i]; n.id == c.Value {
			text, n.text = n.text, ""
		}
	}
	return text
}

// confirmation describes a destructive action.
type confirmation struct {
	Title  string   // Title is a question, such as "Delete this object?".
	Text   string   // Text states the consequences.
	Items  []string // Items lists further consequences.
	Button string   // Button is the label of the button that confirms.
	Cancel string   // Cancel is the path to which the user returns without confirming.
	Type   string   // Type is a word that the user must type, or empty.
}

// confirmed reports whether the user has confirmed the action of a form. If not, it renders a page
// that sends the same form again with the confirmation, and the handler must return.
func (s *Server) confirmed(w http.ResponseWriter, r *http.Request, c confirmation) (bool, error) {
	asked := r.PostForm.Get("confirmed") == "yes"
	if asked && r.PostForm.Get("typed") == c.Type {
		return true, nil
	}
	c.Cancel = cmp.Or(c.Cancel, "/"+sectionOf(r))
	return false, s.render(w, r, view{Title: c.Title, Nav: sectionOf(r), Template: "confirm", Data: struct {
		confirmation
		Action   string
		Fields   url.Values
		Mistyped bool
	}{c, r.URL.RequestURI(), ownFields(r.PostForm), asked}})
}

// confirmedFor is like [Server.confirmed], but asks again if state has changed since the user was asked.
// The state must cover the facts that the confirmation relies on.
func (s *Server) confirmedFor(w http.ResponseWriter, r *http.Request, state string, c confirmation) (bool, error) {
	if form := r.PostForm; form.Has("state") && form.Get("state") != state {
		form.Del("confirmed")
		c.Text = "Nothing was done, because the bucket or its content changed after you were asked. " + c.Text
	}
	r.PostForm.Set("state", state)
	return s.confirmed(w, r, c)
}

// ownFields returns the fields of a form without those that the CSRF check and the confirmation add.
func ownFields(form url.Values) url.Values {
	own := url.Values{}
	for name, values := range form {
		if name != csrfField && name != "confirmed" && name != "typed" {
			own[name] = values
		}
	}
	return own
}
