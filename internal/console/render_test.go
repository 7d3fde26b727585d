package console

import (
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestRendering(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cfg := newCluster(t, 1).config(t, "*=r")
		cfg.Context = "<b>a\u202eb\n</b>"
		f := open(t, cfg, bubble.Transport(t))
		rt, ui := f.site.router, f.site.ui
		rt.page("/denied", func(http.ResponseWriter, *http.Request) error {
			return foci.Errorf(foci.Denied, "may not read <script> href=\"/x\" \u202e\x1b")
		})
		rt.action("/remove", func(w http.ResponseWriter, r *http.Request) error {
			if ok, err := ui.confirmed(w, r, confirmation{Title: "Remove it?", Button: "Remove", Type: "docs"}); !ok {
				return err
			}
			return ui.redirect(w, r, "/", "Removed "+r.FormValue("key")+r.FormValue("field"))
		})
		rt.stream("GET /broken", func(w http.ResponseWriter, _ *http.Request) error {
			_, _ = io.WriteString(w, "half")
			return errors.Join(http.NewResponseController(w).Flush(), foci.Corrupt)
		})

		// The page for an unknown address includes the navigation.
		f.send(t, "GET", f.url("/nowhere"), nil).want(t, http.StatusNotFound, "no page at this address", `href="`+rt.guard.prefix+`/mesh"`, `href="/static/console.css"`)

		// Names are escaped.
		r := f.get(t, "/denied")
		r.want(t, http.StatusOK, "does not allow this", `&lt;script&gt; href=&#34;/x&#34; \u202e\x1b`, `<bdi class="name">&lt;b&gt;a\u202eb\n&lt;/b&gt;</bdi>`)
		r.wantNot(t, "\u202e", "\x1b", "<b>")

		// An action asks for a confirmation, and leaves a notice.
		const path = "/remove?key=a%0Ab"
		f.post(t, path, url.Values{"field": {`"/`}}).want(t, http.StatusOK, "Remove it?", `action="`+path+`"`, `name="field" value="&#34;/"`)
		f.post(t, path, url.Values{"typed": {"docs"}}).want(t, http.StatusOK, "Remove it?")
		f.confirm(t, path, url.Values{"typed": {"doc"}}).want(t, http.StatusOK, "does not match")
		f.confirm(t, path, url.Values{"typed": {"docs"}, "field": {"<"}}).want(t, http.StatusSeeOther)
		f.get(t, "/").want(t, http.StatusOK, "Removed a\nb&lt;")
		f.get(t, "/").wantNot(t, "Removed")

		// A broken download does not look complete.
		resp, err := f.http.Get(f.url("/broken"))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if body, err := io.ReadAll(resp.Body); err == nil {
			t.Errorf("read %q without an error", body)
		}
	})
}

func FuzzRevealControls(f *testing.F) {
	f.Add("a\u202eb\x07")
	f.Add("\u2066\u0085\n")
	f.Fuzz(func(t *testing.T, text string) {
		if text = strings.ToValidUTF8(text, ""); strings.ContainsAny(text, "<>") {
			t.Skip("html/template escapes these characters")
		}
		sentBack := `<input value="` + text + `"><textarea>` + text + `</textarea>`
		shown, ok := strings.CutPrefix(revealControls(sentBack+text), sentBack)
		if !ok || strings.ContainsFunc(shown, func(r rune) bool { return unicode.Is(unicode.Bidi_Control, r) || r == 7 }) {
			t.Errorf("%q is rendered as %q", text, shown)
		}
	})
}

func TestFormats(t *testing.T) {
	t.Parallel()
	for _, c := range [][2]string{
		{formatSize(1023), "1023 B"},
		{formatSize(1536), "1.5 KiB"},
		{formatSize(1<<20 - 1), "1 MiB"},
		{formatCount(-123456), "-123,456"},
		{formatCount(1234567), "1,234,567"},
		{formatDuration(1500 * time.Microsecond), "1.5 ms"},
		{formatDuration(125 * time.Minute), "2 h 5 min"},
		{formatPercent(0.125), "12.5%"},
		{link("/a", "key", "x&y", "prefix", ""), "/a?key=x%26y"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}
