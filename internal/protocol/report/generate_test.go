package report

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the report types of package client")

// TestClientTypesAreCurrent compares the generated files of package client with their sources.
func TestClientTypesAreCurrent(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		if name == "doc.go" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		target := "../../../client/report_" + name
		want := "// Code generated from internal/protocol/report/" + name + ". DO NOT EDIT.\n\n" +
			strings.Replace(string(source), "package report\n", "package client\n", 1)
		if *update {
			if err := os.WriteFile(target, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := os.ReadFile(target); err != nil || string(got) != want {
			t.Errorf("%s is missing or out of date; run go generate ./internal/protocol/report", target)
		}
	}
}
