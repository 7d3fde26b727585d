package layout

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
)

var (
	onFour = Placement{record.Code{Data: 2, Parity: 2}, groupsOf("1234")}
	onSix  = Placement{code42, groupsOf("123456")}
)

// recode converts the bucket "named", and returns each layout of the conversion after it has checked that layout.
func recode(t *testing.T, before *Layout, to Placement) (all []*Layout) {
	t.Helper()
	for l := must(t)(before.EditErasure().StartCoding("named", to.Code, to.Groups, nil)); ; before, l = l, conversionStep(t, l) {
		if err := before.CheckSuccessor(l); err != nil || !l.TargetOf("named").Equal(to) {
			t.Fatalf("the step from %+v to %+v has the target %v: %v", before.SchemeOf("named"), l.SchemeOf("named"), l.TargetOf("named"), err)
		}
		if text := encoded(t, l); encoded(t, must(t)(Parse([]byte(text)))) != text {
			t.Fatalf("the layout %s changes when it is read", text)
		}
		all = append(all, l)
		if !l.IsChanging("named") {
			return all
		}
	}
}

func TestRecodingPassesThroughItsStates(t *testing.T) {
	down := recode(t, inState(t, erasure.Coding), onFour)
	up := recode(t, down[len(down)-1], onSix)
	var seen []string
	for _, l := range slices.Concat(down, up) {
		seen = append(seen, fmt.Sprint(stateOf(l), " needs ", l.ContentHolders("named")))
	}
	want := []string{
		"recoding needs [{4+2 [1 2 3 4 5 6]} {2+2 [1 2 3 4]}]",
		"regrouping needs [{2+2 [1 2 3 4]}]",
		"coding needs [{2+2 [1 2 3 4]}]",
		"regrouping needs [{2+2 [1 2 3 4]}]",
		"recoding needs [{4+2 [1 2 3 4 5 6]} {2+2 [1 2 3 4]}]",
		"coding needs [{4+2 [1 2 3 4 5 6]}]",
	}
	if seen = slices.Compact(seen); !slices.Equal(seen, want) {
		t.Errorf("got the states\n%s", strings.Join(seen, "\n"))
	}
	for _, l := range slices.Concat(down[:len(down)-1], up[:len(up)-1]) {
		recode(t, l, l.RecodedFrom("named"))
		refusalWith(t, "still running")(l.EditErasure().StartCoding("named", code32, groupsOf("12345"), nil))
		refusalWith(t, "still running")(l.EditErasure().StopCoding("named", groupsOf("123"), nil))
	}
	refusalWith(t, "cannot replace groups")(down[len(down)-1].EditErasure().StartCoding("named", code32, groupsOf("23456"), nil))
}
