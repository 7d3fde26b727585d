package console

import (
	"html/template"
	"net/http"
	"strings"
	"sync"
)

// LoginPage is the page that a browser without a session sees.
type LoginPage struct {
	Providers []string // Providers lists the names of the OpenID providers.
	Next      string   // Next is the path to open after the login.
	Notice    string   // Notice is a message that reports no failure, or empty.
	Problem   string   // Problem says why the last request failed, or is empty.
	// Retry replaces the login form with a link to Next. It is for a session that could not be checked.
	Retry bool
}

// anonymousTemplates returns templates for the pages that need no session.
var anonymousTemplates = sync.OnceValues(func() (*template.Template, error) {
	s := new(Server)
	err := s.parseTemplates()
	return s.templates, err
})

// Render sends the page.
func (p *LoginPage) Render(w http.ResponseWriter, status int) {
	var b strings.Builder
	t, err := anonymousTemplates()
	if err == nil {
		err = t.ExecuteTemplate(&b, "login", p)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	writeHTML(w, status, revealControls(b.String()))
}
