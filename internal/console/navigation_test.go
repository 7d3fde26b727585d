package console

import (
	"net/http"
	"slices"
	"testing"

	"github.com/foci-store/foci/internal/protocol/rights"
)

// handlersFunc registers routes for a test.
type handlersFunc func(*router)

func (f handlersFunc) route(rt *router) { f(rt) }

// TestSectionsServeOnlyTheirAudience also checks that a section without a declared audience is withheld from a person
// who is not an administrator.
func TestSectionsServeOnlyTheirAudience(t *testing.T) {
	t.Parallel()
	admin, err := rights.Parse("*=rw,admin")
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		viewer viewer
		want   []string
	}{
		"credential":    {viewer{rights: rights.Data()}, []string{"default", "everyone"}},
		"administrator": {viewer{rights: admin, personal: true}, []string{"default", "people", "everyone"}},
		"other person":  {viewer{rights: rights.Data(), personal: true}, []string{"people", "everyone"}},
	} {
		rt := &router{viewer: &c.viewer, nav: new(navigation), mux: http.NewServeMux()}
		var routed, listed []string
		for _, s := range []section{
			{Name: "default", Path: "/default"},
			{Name: "people", Path: "/people", audience: people},
			{Name: "everyone", Path: "/everyone", audience: everyone},
		} {
			rt.addSection(s, handlersFunc(func(*router) { routed = append(routed, s.Name) }))
		}
		for _, s := range rt.nav.visibleTo(&c.viewer) {
			listed = append(listed, s.Name)
		}
		if !slices.Equal(routed, c.want) || !slices.Equal(listed, c.want) {
			t.Errorf("%s: the console serves %q and lists %q, want %q", name, routed, listed, c.want)
		}
	}
}
