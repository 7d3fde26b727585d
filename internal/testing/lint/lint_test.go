package lint

import (
	"fmt"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
)

// TestRepository holds this repository to every rule.
func TestRepository(t *testing.T) {
	m, err := Load(filepath.Join("..", "..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	if len(m.Packages) < 3 || len(m.Files) < 10 {
		t.Fatalf("found only %d packages and %d files: the rules would see nothing", len(m.Packages), len(m.Files))
	}
	for _, r := range Rules {
		t.Run(r.Name, func(t *testing.T) {
			for _, f := range r.Check(m) {
				t.Error(f)
			}
		})
	}
}

// TestRulesCanFail runs every rule on a module that breaks it.
func TestRulesCanFail(t *testing.T) {
	m := unpack(t, "broken.txtar", func(dir string) {
		write(t, dir, "notes.md", "TO"+"DO: see /wo"+"rk/main and DESIGN"+" §5\n")
	})
	for rule, wants := range map[string][]string{
		"layers": {
			"internal/core/txn: imports client, which is not below it",
			"internal/core/ring: imports internal/core/txn, which is not below it",
			"internal/nowhere: this folder is not in the layer table",
		},
		"folder order": {
			"internal/core/txn: imports client, but folder client is not below folder internal/core",
			"client: imports internal/node, but folder internal/node is not below folder client",
			"internal/nowhere: this folder has no place in the folder order",
		},
		"machines are pure": {
			"internal/core/ring: imports os:",
			"internal/core/ring: imports example.com/broken/internal/core/txn:",
			"ring.go:16: a state machine must not start goroutines",
			"ring.go:17: time.Now:",
		},
		"package comments": {".: package broken has no package comment"},
		"names":            {`internal/node/put_util.go: "util" says nothing`},
		"known kinds of files": {
			"internal/cluster/peer/join.bak: a file of an unknown kind", "core: a file of an unknown kind", "-o.txt: a file of an unknown kind",
			"testdata/fuzz/FuzzX/notes: a file of an unknown kind",
		},
		"files and sockets":    {"client.go:15: os.Open", "client.go:16: net.Dial", "client.go:17: http.Get"},
		"error texts":          {"prose.go:5: reads an error's text"},
		"simulated time":       {"put_test.go:8: testcluster.New runs in real time", "put_test.go:9: testcluster.StartInRealTime runs in real time"},
		"architecture symbols": {"`ring.Vanished` does not exist", "`ring.Table.NoSuchMethod` does not exist", "names 2 symbols", "internal/core/ring/lost.go does not exist"},
		"contributing symbols": {"`ring.Nowhere` does not exist", "names 1 symbols"},
		"dependencies have reasons": {
			"go.mod: example.com/reasonless has no line", "go.mod: example.com/tagged has no line",
			"0001.md:2: example.com/gone is not used any more",
		},
		"public types": {
			"client: client.Reply shows wire.Reply of example.com/broken/internal/protocol/wire", "client.Held.Give shows wire.Op",
		},
		"light clients": {
			"client: links a storage engine: client imports internal/node imports internal/storage/store",
			"client/lock: links a storage engine: client/lock imports github.com/cockroachdb/pebble/v2/vfs",
		},
		"promises have tests": {
			"TestThatWasDeleted does not exist", "TestOfAnotherSection does not exist",
			"guarantees.md:4: this section names no test", "guarantees.md:5: this section names no test", "guarantees.md:6: this section names no test",
			"guarantees.md:5: the ID P1 is used twice", "guarantees.md:6: this heading does not end with an ID",
		},
		"the manual links to no ADR": {
			"reasons.md:1: links to the ADR ../adr/0001.md#decision", "reasons.md:2: links to the ADR ../adr:",
			"reasons.md:3: links to the ADR https://", "reasons.md:4: links to the ADR ../adr/0001.md",
		},
		"words": {"notes.md:1: \"TO" + "DO:\"", "a path of one machine", "give the reason itself"},
	} {
		t.Run(rule, func(t *testing.T) { wantFindings(t, check(t, m, rule), wants) })
	}
}

// TestRulesCanPass runs every rule on a module that keeps to it but lies close.
func TestRulesCanPass(t *testing.T) {
	m := unpack(t, "clean.txtar", func(string) {})
	for _, r := range Rules {
		for _, f := range r.Check(m) {
			t.Errorf("%s: %v", r.Name, f)
		}
	}
}

// TestReasonsToDo covers marks of what is left to do with and without a reason.
func TestReasonsToDo(t *testing.T) {
	for text, refused := range map[string]bool{
		"TO" + "DO(pebble has no such option before 2.2): use it": false,
		"TO" + "DO(later)": true, "TO" + "DO: it": true, "TO" + "DO": true,
	} {
		m := unpack(t, "clean.txtar", func(dir string) { write(t, dir, "notes.md", text+"\n") })
		if found := Words(m); (len(found) > 0) != refused {
			t.Errorf("%q: %v", text, found)
		}
	}
}

func TestRetiredTerms(t *testing.T) {
	for text, refused := range map[string]bool{
		"func NewS" + "urvey()": true, "the head" + " record": true, "Encryption" + " marks": true, "its history" + " retention": true,
		"the overhead records": false, "an encryption marker": false, "a compliance retention": false,
	} {
		m := unpack(t, "clean.txtar", func(dir string) { write(t, dir, "notes.md", text+"\n") })
		if found := Words(m); (len(found) > 0) != refused {
			t.Errorf("%q: %v", text, found)
		}
	}
}

// TestManualSize fills the manual up to its limit, and adds one word in another page. Other folders do not count.
func TestManualSize(t *testing.T) {
	for extra, want := range map[string][]string{"": nil, "word": {"docs/manual/: has 50001 words"}} {
		m := unpack(t, "clean.txtar", func(dir string) {
			write(t, dir, Manual+"start.md", strings.Repeat("two words\n", maxManualWords/2))
			write(t, dir, Manual+"more.md", extra)
			write(t, dir, "docs/reference/commands.md", "generated words")
		})
		found := ManualSize(m)
		wantFindings(t, found, want)
		if len(found) != len(want) {
			t.Errorf("got %v, want %q", found, want)
		}
	}
	wantFindings(t, ManualSize(&Module{}), []string{"docs/manual/: missing"})
}

// TestClientSize exports as many types as package client may have, and then one more. Other types do not count.
func TestClientSize(t *testing.T) {
	for count, want := range map[int]int{maxClientTypes: 0, maxClientTypes + 1: 1} {
		text := "package client\ntype hidden int\n"
		for i := range count {
			text += fmt.Sprintf("type T%d int\n", i)
		}
		file, err := parser.ParseFile(token.NewFileSet(), "", text, 0)
		if err != nil {
			t.Fatal(err)
		}
		sources := []*Source{{Rel: "client/a.go", AST: file}, {Rel: "client/a_test.go", Test: true, AST: file}, {Rel: "client/lock/a.go", AST: file}}
		if found := ClientSize(&Module{Packages: []*Package{{Sources: sources}}}); len(found) != want {
			t.Errorf("%d types: got %v, want %d findings", count, found, want)
		}
	}
}

func check(t *testing.T, m *Module, rule string) []Finding {
	t.Helper()
	i := slices.IndexFunc(Rules, func(r Rule) bool { return r.Name == rule })
	if i < 0 {
		t.Fatalf("no rule %q", rule)
	}
	return Rules[i].Check(m)
}

func wantFindings(t *testing.T, found []Finding, wants []string) {
	t.Helper()
	for _, w := range wants {
		if !slices.ContainsFunc(found, func(f Finding) bool { return strings.Contains(f.String(), w) }) {
			t.Errorf("not found: %q in %v", w, found)
		}
	}
}

// unpack loads a module from testdata after change has added to it.
func unpack(t *testing.T, name string, change func(dir string)) *Module {
	t.Helper()
	a, err := txtar.ParseFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, f := range a.Files {
		write(t, dir, f.Name, string(f.Data))
	}
	change(dir)
	t.Setenv("GOPROXY", "off")
	t.Setenv("GOWORK", "off")
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -mod=mod") // If the build flags changed, go list would recompile the standard library.
	m, err := Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func write(t *testing.T, dir, name, text string) {
	t.Helper()
	full := filepath.Join(dir, filepath.FromSlash(name))
	if err := os.MkdirAll(filepath.Dir(full), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(full, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestDocLinks(t *testing.T) {
	m := unpack(t, "clean.txtar", func(dir string) {
		write(t, dir, "a.md", "# The `foci.toml` file\n```sh\n# Comment\n[code](none.md)\n```\n"+
			"[self](#the-focitoml-file) [folder](docs) [URL](https://example.com) `[span](none.md)`\n")
		write(t, dir, "docs/b.md", "[good](../a.md#the-focitoml-file)\n[no heading](../a.md#comment)\n[no file](a.md)\n")
		write(t, dir, "c.sh", "# See "+Promises+" and "+Manual+"gone.md.\n")
	})
	wants := []string{"docs/b.md:2: refers to a.md#comment", "docs/b.md:3: refers to docs/a.md", "c.sh:1: refers to " + Manual + "gone.md"}
	found := DocLinks(m)
	wantFindings(t, found, wants)
	if len(found) != len(wants) {
		t.Errorf("got %v, want only %q", found, wants)
	}
}
