package compat

import (
	"encoding/json"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestSurface fails if a command, flag, flag default, exit code, JSON field, configuration key,
// environment variable, metric or HTTP route of a release is missing from the working tree.
func TestSurface(t *testing.T) {
	testmain.Slow(t)
	// With the default GOGC, garbage collection takes a third of the type checker's CPU time.
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	t.Setenv("GOGC", "400")
	current := surface(t, workingTree)
	for _, r := range releases(t) {
		t.Run(r.Version, func(t *testing.T) {
			if lost := missing(recorded(t, r), current); len(lost) > 0 {
				t.Errorf("release %s has these, and this tree does not. Restore them, and mark them as deprecated if they are obsolete:\n%s",
					r.Version, strings.Join(lost, "\n"))
			}
		})
	}
}

// TestRecordsAreComplete guards against recording a release with an extraction that has
// stopped finding one kind of entry.
func TestRecordsAreComplete(t *testing.T) {
	for _, r := range releases(t) {
		want := []string{
			"command foci bucket create",
			"flag foci put --timeout VALUE",
			"flag foci put -R = --remote",
			"exit 130 on SIGINT",
			`exit 3 on error kind "not found"`,
			"json foci stat .size number",
			"json foci .replicas[].group number", // written by a MarshalJSON method
			"json foci scrub .is[].backend text", // printed by a generic function
			"config foci.toml .retention.age",
			"config nodes.toml .node[].backend[].weight",
			"config contexts.json .contexts[].remotes",
			"config layout.json .backends[].group",
			"env FOCI_REMOTE read",
			"env FOCI_FENCE set",
			"metric foci_backend_bytes gauge",
			"metric foci_backend_bytes label group",
		}
		if r.Version != "0.3.0" && r.Version != "0.3.1" { // These two records have no defaults or routes.
			want = append(want,
				`default foci lock --ttl "10s"`,
				"route console POST /buckets/upload",
				"route metrics GET /readyz",
				"route s3 GET /BUCKET?versions = ListObjectVersions",
			)
		}
		if lost := missing(want, recorded(t, r)); len(lost) > 0 {
			t.Errorf("the record of %s lacks:\n%s", r.Version, strings.Join(lost, "\n"))
		}
	}
}

func TestMissing(t *testing.T) {
	got := missing([]string{"a", "b", "b", "c"}, []string{"b", "c", "c", "d"})
	if want := []string{"a", "b"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// missing returns the released lines that current lacks. Repeated lines count separately:
// a command can print two kinds of JSON object that both have the same field.
func missing(released, current []string) []string {
	count := map[string]int{}
	for _, line := range current {
		count[line]++
	}
	var lost []string
	for _, line := range released {
		if count[line]--; count[line] < 0 {
			lost = append(lost, line)
		}
	}
	return lost
}

// recorded returns the surface of a release. With -record, it first writes a missing record.
func recorded(t *testing.T, r release.Release) []string {
	t.Helper()
	path := filepath.Join("testdata", "surface", r.Version+".txt")
	if mustRecord(t, path) {
		header := "# Recorded from release " + r.Version + " by go test ./test/compat -record. Do not edit.\n"
		writeFile(t, path, header+strings.Join(surface(t, checkout(t, r.Commit)), "\n")+"\n")
	}
	return readLines(t, path)
}

// surface returns the sorted surface of a source tree.
func surface(t *testing.T, tree string) []string {
	t.Helper()
	src := loadSource(t, tree)
	lines := slices.Concat(src.configKeys(), src.environment())
	for line := range strings.Lines(probe(t, tree)) {
		line, summary, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		lines = append(lines, line)
		if command, ok := strings.CutPrefix(line, "command "); ok {
			lines = append(lines, src.jsonFields(command, summary)...)
		}
	}
	slices.Sort(lines)
	return lines
}

// probe runs cmd/foci of a tree with the files of testdata/probe added, and returns its output.
func probe(t *testing.T, tree string) string {
	t.Helper()
	abs := func(elem ...string) string {
		path, err := filepath.Abs(filepath.Join(elem...))
		if err != nil {
			t.Fatal(err)
		}
		return path
	}
	files := map[string]string{
		abs(tree, "internal/cli/zz_probe.go"):          abs("testdata/probe/cli.go.txt"),
		abs(tree, "internal/node/metrics/zz_probe.go"): abs("testdata/probe/metrics.go.txt"),
		abs(tree, "internal/cli/zz_routes.go"):         abs("testdata/probe/routes.go.txt"),
		abs(tree, "internal/console/zz_probe.go"):      abs("testdata/probe/console.go.txt"),
		abs(tree, "internal/s3/zz_probe.go"):           abs("testdata/probe/s3.go.txt"),
	}
	if _, err := os.Stat(abs(tree, "internal/cli/command")); err == nil { // Releases up to 0.4.0 lack this package.
		files[abs(tree, "internal/cli/zz_names.go")] = abs("testdata/probe/names.go.txt")
	}
	if _, err := os.Stat(abs(tree, "internal/console/wiring.go")); err == nil { // Releases up to 0.5.0 lack this file.
		files[abs(tree, "internal/console/zz_probe.go")] = abs("testdata/probe/site.go.txt")
	}
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": files})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "overlay.json")
	writeFile(t, file, string(overlay))
	return output(t, tree, "go", "run", "-overlay", file, "./cmd/foci")
}
