package command

import (
	"bytes"
	"strings"
	"testing"
	"unicode/utf8"
)

// TestTablesFitTheTerminal: columns that are marked go first, from the right; then cells are
// wrapped, and no text is lost.
func TestTablesFitTheTerminal(t *testing.T) {
	rows := func() [][]string {
		return [][]string{
			{"n1", "0", "0123456789", "/a/long/path/of/a/directory", "up"},
			{"n2", "no answer: connection refused (is a node running there?)"},
		}
	}
	const path = "/a/long/path/of/a/directory"
	for width, want := range map[string][]string{
		"200": {"NODE ZEROS ID DIR STATE", ""},
		"58":  {"NODE ZEROS DIR STATE", "terminal: ID"},
		"45":  {"NODE DIR STATE", "terminal: ID"},
		"30":  {"NODE DIR STATE", "terminal: ID"},
	} {
		t.Setenv("COLUMNS", width)
		var out, messages bytes.Buffer
		a := &App{Stdout: &out, Stderr: &messages}
		if err := a.Table("NODE ~ZEROS ~ID DIR STATE", rows()); err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n")
		if got := strings.Join(strings.Fields(lines[0]), " "); got != want[0] || !strings.Contains(messages.String(), want[1]) || want[1] == "" && messages.Len() > 0 {
			t.Errorf("%s: %q and %q, want %q", width, got, messages.String(), want)
		}
		limit := map[string]int{"200": 200, "58": 58, "45": 45, "30": 30}[width]
		var cells string
		for _, l := range lines {
			if utf8.RuneCountInString(l) > limit {
				t.Errorf("%s: the line %q is longer", width, l)
			}
			cells += strings.Join(strings.Fields(l), "")
		}
		if !strings.Contains(cells, "runningthere?)") || limit > 40 && !strings.Contains(out.String(), path) {
			t.Errorf("%s: text is lost:\n%s", width, out.String())
		}
	}
}

// TestLackIsToldOnce: foci txns --watch prints its table every two seconds.
func TestLackIsToldOnce(t *testing.T) {
	t.Setenv("COLUMNS", "12")
	var out, messages bytes.Buffer
	a := &App{Stdout: &out, Stderr: &messages}
	for range 3 {
		if err := a.Table("NODE ~ID", [][]string{{"n1", "0123456789"}}); err != nil {
			t.Fatal(err)
		}
	}
	if got := messages.String(); strings.Count(got, "\n") != 1 {
		t.Errorf("%q", got)
	}
}
