package layout

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/foci-store/foci"
)

// moving has a move that copies, one that is switched, and a recent switch.
func moving(t testing.TB) *Layout {
	l := made(t, plan(6, 3))
	c := &Change{Weights: map[foci.BackendID]uint32{l.Backends[0].ID: 200, l.Backends[1].ID: 200}}
	l = must(t)(l.EditMembers().Change(c, nil))
	l = must(t)(l.EditMoves().SwitchMove(l.Moves[0].To))
	l.Keepers = []foci.NodeID{l.Nodes[2].ID}
	return l
}

func TestParseRefusesMoves(t *testing.T) {
	good, err := moving(t).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	move := func(m map[string]any, i int) map[string]any { return m["moves"].([]any)[i].(map[string]any) }
	tokenRange := func(m map[string]any) map[string]any { return first(m, "arcs") }
	for name, spoil := range map[string]func(m map[string]any){
		"unknown keeper":           func(m map[string]any) { m["keepers"] = []any{foci.NodeID{9}.String()} },
		"keeper twice":             func(m map[string]any) { m["keepers"] = append(m["keepers"].([]any), m["keepers"].([]any)[0]) },
		"6 keepers":                func(m map[string]any) { m["keepers"] = make([]string, 6) },
		"unknown move field":       func(m map[string]any) { move(m, 0)["colour"] = "red" },
		"unknown arc field":        func(m map[string]any) { tokenRange(move(m, 0))["colour"] = "red" },
		"unknown switch field":     func(m map[string]any) { first(m, "recent")["colour"] = "red" },
		"unknown new owner":        func(m map[string]any) { move(m, 0)["to"] = foci.BackendID{9}.String() },
		"new owner of other group": func(m map[string]any) { move(m, 0)["group"] = 2 },
		"two moves":                func(m map[string]any) { m["moves"] = append(m["moves"].([]any), move(m, 0)) },
		"began at 0":               func(m map[string]any) { move(m, 1)["began"] = 0 },
		"began later":              func(m map[string]any) { move(m, 1)["began"] = 4 },
		"switched later":           func(m map[string]any) { move(m, 0)["switched"] = 4 },
		"switched before":          func(m map[string]any) { move(m, 0)["switched"] = 1 },
		"not switched":             func(m map[string]any) { delete(move(m, 0), "switched") },
		"switched too early":       func(m map[string]any) { move(m, 1)["switched"] = 3 },
		"no arcs":                  func(m map[string]any) { delete(move(m, 0), "arcs") },
		"arc without end":          func(m map[string]any) { delete(tokenRange(move(m, 0)), "end") },
		"arc without owner":        func(m map[string]any) { delete(tokenRange(move(m, 0)), "owner") },
		"owner of other group":     func(m map[string]any) { tokenRange(move(m, 0))["owner"] = move(m, 1)["to"] },
		"copied from itself":       func(m map[string]any) { tokenRange(move(m, 1))["owner"] = move(m, 1)["to"] },
		"arc is the whole ring":    func(m map[string]any) { tokenRange(move(m, 0))["end"] = tokenRange(move(m, 0))["from"] },
		"arc twice": func(m map[string]any) {
			move(m, 1)["arcs"] = append(move(m, 1)["arcs"].([]any), tokenRange(move(m, 1)))
		},
		"since later":             func(m map[string]any) { m["since"] = 4 },
		"switch before since":     func(m map[string]any) { m["since"] = 3 },
		"switch of a later epoch": func(m map[string]any) { first(m, "recent")["epoch"] = 4 },
		"switch twice":            func(m map[string]any) { m["recent"] = append(m["recent"].([]any), first(m, "recent")) },
		"17 switches":             func(m map[string]any) { m["recent"] = make([]struct{}, MaxRecent+1) },
		"bad birth":               func(m map[string]any) { first(m, "backends")["birth"] = "x" },
		"no points and no part":   func(m map[string]any) { m["backends"].([]any)[2].(map[string]any)["points"] = nil },
	} {
		var m map[string]any
		if err := json.Unmarshal(good, &m); err != nil {
			t.Fatal(err)
		}
		spoil(m)
		b, err := json.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		l, err := Parse(b)
		if k := foci.KindOf(err); l != nil || k != foci.Invalid && k != foci.TooLarge {
			t.Errorf("%s: %v, want it refused", name, err)
		} else if len(err.Error()) > 500 {
			t.Errorf("%s: the error is %d bytes long", name, len(err.Error()))
		}
	}
	if _, err := Parse(good); err != nil {
		t.Error(err)
	}
}

// TestSetsKeepTheirOrder: a backend that is being filled begins anew when the sets differ from
// those of the layout before.
func TestSetsKeepTheirOrder(t *testing.T) {
	l := made(t, plan(6, 6)).Clone()
	l.Buckets = map[string]Bucket{}
	for g := range foci.Group(5) {
		l.Buckets["bucket-"+string(rune('a'+g))] = Bucket{Groups: []foci.Group{1, g + 2}}
	}
	s, err := NewSnapshot(l)
	if err != nil {
		t.Fatal(err)
	}
	want := s.SetsWith(1)
	for range 20 {
		if got := s.SetsWith(1); !reflect.DeepEqual(got, want) {
			t.Fatalf("%v, then %v", want, got)
		}
	}
}
