package console

import (
	"cmp"
	"crypto/rand"
	"html/template"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
)

// renderer sends the responses that all pages have in common: a page in its frame, an error, a confirmation, and
// a redirect with a notice.
type renderer struct {
	viewer    *viewer
	guard     *guard
	nav       *navigation
	templates *templateSet
	monitor   *monitor // monitor supplies the health badge of the frame.

	notices notices
}

// view describes a page to render.
type view struct {
	Title    string
	Nav      string // Nav names the section in the navigation, and the section's stylesheet and script.
	Template string // Template names the template of the page's content.
	Data     any    // Data is passed to the template.
	Status   int    // Status is the HTTP status. The default is 200.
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
	Policies           []string // Policies names the policies of the person who has logged in.
	Health             *verdict // Health is nil until a live update completes the page.
}

// render sends a page. It sends nothing if it fails.
func (ui *renderer) render(w http.ResponseWriter, r *http.Request, v view) error {
	content, err := ui.templates.part(v.Template, v.Data)
	if err != nil {
		return err
	}
	page, err := ui.templates.execute("frame", &frame{
		view: v, Content: content, Sections: ui.nav.visibleTo(ui.viewer),
		Style: hasAsset(v.Nav + ".css"), Script: hasAsset(v.Nav + ".js"), Prefix: ui.guard.prefix, CSRF: ui.guard.csrf,
		Context: ui.viewer.context, Principal: ui.viewer.principal, Rights: ui.viewer.rights.String(),
		Policies: ownPolicies(r.Context()), Notice: ui.takeNotice(w, r), Health: ui.monitor.lastVerdict(demandSpan),
	})
	if err != nil {
		return err
	}
	writeHTML(w, cmp.Or(v.Status, http.StatusOK), page)
	return nil
}

func writeHTML(w http.ResponseWriter, status int, page string) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, page) // A write fails only if the browser has disconnected.
}

// renderError sends the page for a failed request. A page that the credential may not see is not a failure of the
// console, so it is sent with status 200 and the browser logs no error.
func (ui *renderer) renderError(w http.ResponseWriter, r *http.Request, err error) {
	p := ui.viewer.describe(err)
	if IsSafe(r) && p.Status == http.StatusForbidden {
		p.Status = http.StatusOK
	}
	if ui.render(w, r, view{Title: p.Title, Nav: ui.nav.sectionOf(r), Template: "error", Data: p, Status: p.Status}) != nil {
		http.Error(w, p.Text, p.Status)
	}
}

// redirect ends an action by sending the browser to a path of the console. Unless the notice argument is empty, the
// next page shows that text, and the audit log records it as the action's result.
func (ui *renderer) redirect(w http.ResponseWriter, r *http.Request, to, notice string) error {
	if notice != "" {
		recordChange(r, notice)
	}
	return ui.redirectUnlogged(w, r, to, notice)
}

// redirectUnlogged is like [renderer.redirect], but writes no audit line.
func (ui *renderer) redirectUnlogged(w http.ResponseWriter, r *http.Request, to, notice string) error {
	if !strings.HasPrefix(to, "/") {
		return invalidf("%.80q is not a path of the console", to)
	}
	switch visit := visitOf(r.Context()); {
	case notice == "":
	case visit != nil:
		visit.SetNotice(w, notice)
	default:
		http.SetCookie(w, ui.guard.cookie(noticeCookie, ui.notices.add(notice)))
	}
	http.Redirect(w, r, ui.guard.prefix+to, http.StatusSeeOther)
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

// take returns a message once. It returns "" for an unknown ID.
func (n *notices) take(id string) (text string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for i := range n.ring {
		if kept := &n.ring[i]; kept.id == id {
			text, kept.text = kept.text, ""
		}
	}
	return text
}

// takeNotice returns the request's message once.
func (ui *renderer) takeNotice(w http.ResponseWriter, r *http.Request) string {
	if visit := visitOf(r.Context()); visit != nil {
		return visit.TakeNotice(w)
	}
	c, err := r.Cookie(noticeCookie)
	if err != nil {
		return ""
	}
	return ui.notices.take(c.Value)
}

// confirmation describes a destructive action.
type confirmation struct {
	Title  string   // Title is a question, such as "Delete this object?".
	Text   string   // Text states the consequences.
	Items  []string // Items lists further consequences.
	Button string   // Button is the label of the button that confirms.
	Cancel string   // Cancel is the path to which the user returns without confirming.
	Option string   // Option is the label of a check box, or empty. See [choseOption].
	Type   string   // Type is a word that the user must type, or empty.
}

// confirmed reports whether the user has confirmed the action of a form. If not, it renders a page
// that sends the same form again with the confirmation, and the handler must return.
func (ui *renderer) confirmed(w http.ResponseWriter, r *http.Request, c confirmation) (bool, error) {
	asked := r.PostForm.Get("confirmed") == "yes"
	if asked && r.PostForm.Get("typed") == c.Type {
		return true, nil
	}
	c.Cancel = cmp.Or(c.Cancel, "/"+ui.nav.sectionOf(r))
	return false, ui.render(w, r, view{Title: c.Title, Nav: ui.nav.sectionOf(r), Template: "confirm", Data: struct {
		confirmation
		Action   string
		Fields   url.Values
		Mistyped bool
	}{c, r.URL.RequestURI(), ownFields(r.PostForm), asked}})
}

// choseOption reports whether the user has checked the option of a confirmation.
func choseOption(r *http.Request) bool { return r.PostForm.Has("option") }

// confirmedFor is like [renderer.confirmed], but asks again if the state argument has changed since the user was asked.
// The state must cover the facts that the confirmation relies on.
func (ui *renderer) confirmedFor(w http.ResponseWriter, r *http.Request, state string, c confirmation) (bool, error) {
	if form := r.PostForm; form.Has("state") && form.Get("state") != state {
		form.Del("confirmed")
		c.Text = "Nothing was done, because the bucket or its content changed after you were asked. " + c.Text
	}
	r.PostForm.Set("state", state)
	return ui.confirmed(w, r, c)
}

// ownFields returns the fields of a form without those that the CSRF check and the confirmation add.
func ownFields(form url.Values) url.Values {
	own := url.Values{}
	for name, values := range form {
		if name != csrfField && name != "confirmed" && name != "typed" && name != "option" {
			own[name] = values
		}
	}
	return own
}
