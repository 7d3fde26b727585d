package layout

import (
	"fmt"
	"testing"

	"github.com/foci-store/foci"
)

func TestAcceptedRisks(t *testing.T) {
	const a, b = "ca978112ca1b", "3e23e8160039"
	if RiskID("a") != a {
		t.Errorf("the stored ID of a risk has changed to %s", RiskID("a"))
	}
	l := must(t)((&RiskChange{Accept: []string{a, b, a}}).Apply(made(t, plan(1, 1))))
	text, _ := l.Marshal()
	l = must(t)(Parse(text))
	if again := must(t)((&RiskChange{Accept: []string{a}}).Apply(l)); !again.Repeats(l) || !l.AcceptsRisk(a) || !l.AcceptsRisk(b) {
		t.Errorf("accepted %v, and %v after a repetition", l.AcceptedRisks, again.AcceptedRisks)
	}
	if next := must(t)((&RiskChange{Revoke: []string{b}}).Apply(l)); next.AcceptsRisk(b) || !next.AcceptsRisk(a) || !l.AcceptsRisk(b) {
		t.Errorf("a revocation left %v, and %v in the base layout", next.AcceptedRisks, l.AcceptedRisks)
	}
	var tooMany []string
	for i := range MaxAcceptedRisks {
		tooMany = append(tooMany, RiskID(fmt.Sprint(i)))
	}
	for want, ids := range map[foci.Kind][]string{foci.Invalid: {"not hex text"}, foci.TooLarge: tooMany} {
		if _, err := (&RiskChange{Accept: ids}).Apply(l); foci.KindOf(err) != want {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
