package main

import (
	"strings"
	"testing"
	"time"
)

// TestCompareVersions: each workload runs with tiny sizes, on Foci and on MinIO if it is installed.
func TestCompareVersions(t *testing.T) {
	o := options{dir: t.TempDir(), time: 100 * time.Millisecond, runs: 1}
	o.versionOptions = versionOptions{largeMiB: 20, older: 7, folders: 3, fill: patience, fillOthers: patience}
	var out strings.Builder
	if err := compareVersions(t.Context(), &out, o); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"\nrename 20 MiB", "\noverwrite 1 KiB", "\nlist 3 folders", " 7 (written at"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the table lacks %q", want)
		}
	}
	t.Log("\n" + out.String())
}
