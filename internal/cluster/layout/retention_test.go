package layout

import (
	"math"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/feature"
)

func TestOlderClientsGetNoPastRetention(t *testing.T) {
	want := Retention{Versions: 3}
	inherited := []compaction.Retention{{Age: math.MaxInt64}, {Versions: 1}}
	pending := must(t)(atLevel(t, feature.Recovery).EditBuckets().SetRetention("papers", want, inherited))
	for _, l := range []*Layout{pending, must(t)(pending.EditBuckets().FinishRetention("papers", 1, inherited))} {
		reduced := l.reducedTo(feature.Protection)
		if text := encoded(t, reduced); strings.Contains(text, "past_retention") || *reduced.Buckets["papers"].Retention != want {
			t.Errorf("the reduced layout must have only the current retention: %s", text)
		}
		if text := encoded(t, l); !strings.Contains(text, "past_retention") {
			t.Errorf("the full layout lost the former retentions: %s", text)
		}
	}
}
