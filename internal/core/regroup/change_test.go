package regroup

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

func groups(digits string) (all []foci.Group) {
	for _, d := range digits {
		all = append(all, foci.Group(d-'0'))
	}
	return all
}

// path lists the sets that a change passes through.
func path(c Change, near Neighbors) string {
	var sets []string
	for ; ; c = c.Advance(near) {
		sets = append(sets, strings.NewReplacer("[", "", "]", "", " ", "").Replace(fmt.Sprint(c.Groups)))
		if c.Stage == Finished {
			return strings.Join(slices.Compact(sets), " ")
		}
	}
}

func TestSteps(t *testing.T) {
	near := func(a, b foci.Group) bool { return a*b == 3*7 } // Groups 3 and 7 share a node.
	for _, test := range []struct{ from, target, absent, want string }{
		{"1", "123", "", "1 12 123"},
		{"12345", "123", "", "1235 123"},
		{"12345", "123", "5", "1234 123"},
		{"123", "456", "", "123 1234 234 2345 345 3456 456"},
		{"123", "145", "3", "123 1234 124 1245 145"},
		{"123", "178", "", "123 1237 127 1278 178"},
		{"12", "1", "2", "1"},
		{"123", "145", "23", "refused"},
		{"123", "1", "23", "refused"},
		{"1", "2", "1", "refused"},
		{"1", "12", "2", "refused"},
	} {
		got := "refused"
		if c, err := Start(groups(test.from), groups(test.target), groups(test.absent), near); err == nil {
			got = path(c, near)
		}
		if got != test.want {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}

// TestCancelAnywhere cancels every change among five groups in every stage, with at most one absent group.
// No step may leave an unsettled set, except by returning to the previous set.
func TestCancelAnywhere(t *testing.T) {
	set := func(bits int) []foci.Group {
		return slices.DeleteFunc(groups("12345"), func(g foci.Group) bool { return bits>>(g-1)&1 == 0 })
	}
	for i := range 31 * 31 {
		from, target := set(1+i/31), set(1+i%31)
		c, err := Start(from, target, nil, nil)
		for ; err == nil && c.Stage != Finished; c = c.Advance(nil) {
			err = c.Check()
			for _, absent := range []string{"", "1", "2", "3", "4", "5"} {
				back, refused := c.Cancel(groups(absent), nil)
				stays := slices.Equal(back.Previous, c.Previous) && back.Stage == c.Stage
				if absent == "" && (refused != nil || !slices.Equal(back.Target, from)) ||
					refused == nil && c.Unsettled() != 0 && !stays && !slices.Equal(back.Groups, c.Previous) {
					t.Fatalf("canceling %+v gives %+v, %v", c, back, refused)
				}
			}
		}
		if err != nil || !slices.Equal(c.Groups, target) {
			t.Fatalf("the change from %v to %v ends with %+v, %v", from, target, c, err)
		}
	}
}

// TestUnsettledSetWaitsForQuorum removes four of five groups. The one remaining group cannot settle the first step alone.
func TestUnsettledSetWaitsForQuorum(t *testing.T) {
	c, err := Start(groups("12345"), groups("5"), nil, nil)
	for done, want := range map[string]bool{"5": false, "45": false, "234": false, "345": true} {
		if got := c.Ready(func(g foci.Group) bool { return slices.Contains(groups(done), g) }); got != want || err != nil {
			t.Errorf("with groups %s done, Ready is %v (%v)", done, got, err)
		}
	}
}
