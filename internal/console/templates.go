package console

import (
	"bytes"
	"html/template"
	"strings"
	"unicode"

	"github.com/foci-store/foci/internal/base/display"
)

// templateSet holds the parsed templates of one console. Their functions depend on the console's viewer
// and on its CSRF token, so consoles cannot share a set.
type templateSet struct {
	viewer  *viewer
	csrf    string
	parsed  *template.Template
	mounter *strings.Replacer // mounter adds the path prefix to the links in rendered HTML.
}

func parseTemplates(v *viewer, g *guard) (*templateSet, error) {
	t := &templateSet{viewer: v, csrf: g.csrf, mounter: newMounter(g.prefix)}
	var err error
	t.parsed, err = template.New("").Funcs(t.funcs()).ParseFS(assets, "templates/*.html")
	return t, err
}

// part renders a template for use in another template.
func (t *templateSet) part(name string, data any) (template.HTML, error) {
	var b strings.Builder
	err := t.parsed.ExecuteTemplate(&b, name, data)
	return template.HTML(b.String()), err
}

// component renders a template of components.html.
func (t *templateSet) component(name string, data any) (template.HTML, error) {
	return t.part("component-"+name, data)
}

// execute renders a template for the browser.
func (t *templateSet) execute(name string, data any) (string, error) {
	html, err := t.part(name, data)
	if err != nil {
		return "", err
	}
	return t.mounter.Replace(revealControls(string(html))), nil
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

// revealControls escapes the control characters and text-direction overrides in the text of rendered HTML. Templates
// already pass names through the template function "name". This pass covers all other text, such as an error that
// quotes a key. Attributes and text areas are unchanged, because forms send them back.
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
