package contexts

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

func TestReaching(t *testing.T) {
	a := &All{Selected: "far", Contexts: []Context{
		{Name: "old", Remotes: []string{"127.0.0.1:1025"}},
		{Name: "far", Remotes: []string{"node1"}, Members: []string{"10.0.0.2:1025:2"}},
		{Name: "new", Remotes: []string{"127.0.0.1:1025:2", "127.0.0.1:1026", "[::1]:3000"}},
	}}
	for remotes, want := range map[string]string{
		"127.0.0.1:1025:2":              "new", // the newest
		"localhost":                     "new",
		"127.0.0.1:1025 127.0.0.1:1026": "new",
		"[::1]:3000:10":                 "new",
		"node1:1025:0":                  "far",
		"node1 10.0.0.2":                "far",
		"node1 127.0.0.1":               "", // two clusters: neither is right
		"127.0.0.1:9":                   "",
		"":                              "far",
	} {
		got := ""
		if c := a.ForRemotes(strings.Fields(remotes)); c != nil {
			got = c.Name
		}
		if got != want {
			t.Errorf("%q: %q, want %q", remotes, got, want)
		}
	}
}

func TestAdd(t *testing.T) {
	a := new(All)
	for _, c := range []Context{
		{Name: "a", Remotes: []string{"127.0.0.1:1"}, Local: true},
		{Name: "b", Remotes: []string{"127.0.0.1:1"}},
		{Name: "c", Remotes: []string{"127.0.0.1:2", "127.0.0.1:1"}, Local: true}, // which has the ports of a
		{Name: "b", Remotes: []string{"node1"}},
	} {
		if err := a.Add(c); err != nil || a.Selected != c.Name {
			t.Fatal(a.Selected, err)
		}
	}
	if len(a.Contexts) != 2 || a.Named("a") != nil || a.Named("b").Remotes[0] != "node1" {
		t.Errorf("%+v", a)
	}
	if !a.Remove("b") || a.Remove("b") || a.Selected != "" {
		t.Errorf("after b was removed: %+v", a)
	}
	if err := a.Add(Context{Name: "no remote"}); foci.KindOf(err) != foci.Invalid {
		t.Error(err)
	}
	for i := len(a.Contexts); i < maxContexts; i++ {
		if err := a.Add(Context{Name: fmt.Sprint(i), Remotes: []string{"node1"}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := a.Add(Context{Name: "more", Remotes: []string{"node1"}}); foci.KindOf(err) != foci.TooLarge {
		t.Error(err)
	}
}

func TestMet(t *testing.T) {
	c := Context{Remotes: []string{"node1", "10.0.0.1:1025"}}
	if !c.RecordMembers([]string{"10.0.0.3:1025:2", "10.0.0.1:1025:2", "10.0.0.2:1025:2", "10.0.0.2:1025:2"}) ||
		!slices.Equal(c.Members, []string{"10.0.0.2:1025:2", "10.0.0.3:1025:2"}) {
		t.Errorf("%v", c.Members)
	}
	if c.RecordMembers([]string{"10.0.0.3:1025:2", "10.0.0.2:1025:2"}) || c.RecordMembers(nil) {
		t.Error("nothing has changed")
	}
	var many []string
	for i := range 100 {
		many = append(many, fmt.Sprintf("10.0.1.%d", i))
	}
	if !c.RecordMembers(many) || len(c.Members) != maxMembers {
		t.Errorf("%d members", len(c.Members))
	}
}
