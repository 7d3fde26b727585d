package peer

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
)

func TestAReturnedBackendHasNotStayed(t *testing.T) {
	id := foci.BackendID{1}
	with := func(birth byte, state layout.VacancyState, failures uint32) *layout.Layout {
		l := new(layout.Layout)
		l.Backends = []layout.Backend{{ID: id, Birth: foci.Birth{birth}}}
		if state != "" {
			l.Vacancies = []layout.Vacancy{{ID: id, State: state, Failures: failures}}
		}
		return l
	}
	for _, c := range []struct {
		name      string
		then, now *layout.Layout
		want      bool
	}{
		{"unchanged", with(0, "", 0), with(0, "", 0), true},
		{"failing", with(0, "", 0), with(0, layout.Draining, 1), true},
		{"returned earlier", with(1, layout.Filled, 1), with(1, layout.Filled, 1), true},
		{"returning", with(0, "", 0), with(0, layout.Returning, 1), false},
		{"returned again", with(0, layout.Filled, 1), with(0, layout.Filled, 2), false},
		{"returned and forgotten", with(0, "", 0), with(1, "", 0), false},
	} {
		if got := hasStayed(c.then, c.now, &c.then.Backends[0]); got != c.want {
			t.Errorf("%s: got %v", c.name, got)
		}
	}
}
