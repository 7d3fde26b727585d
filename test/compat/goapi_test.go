package compat

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/base/release"
)

// apidiffVersion must be able to read the files in testdata/api, which are Go export data.
const apidiffVersion = "v0.0.0-20261211212107-2c960c75c82f"

// apiFile is the name of the file that holds the API of one package.
const apiFile = "package.api"

// TestGoAPI fails if a public package of a release was removed or changed incompatibly.
func TestGoAPI(t *testing.T) {
	tool := installAPIDiff(t)
	current := tool.export(t, workingTree)
	for _, r := range releases(t) {
		t.Run(r.Version, func(t *testing.T) {
			released := tool.recorded(t, r)
			for _, pkg := range []string{".", "client", "blobfoci"} {
				if released[pkg] == "" {
					t.Errorf("package %s was not found in the release", pkg)
				}
			}
			if changes := tool.incompatible(t, released, current); changes != "" {
				t.Errorf("the Go API of release %s is broken. Restore these names, and mark them as deprecated if they are obsolete:\n%s", r.Version, changes)
			}
		})
	}
}

// TestGoAPIFindsBreaks runs the comparison on a small module with known changes.
func TestGoAPIFindsBreaks(t *testing.T) {
	tool := installAPIDiff(t)
	export := func(sources map[string]string) map[string]string {
		dir := t.TempDir()
		sources["go.mod"] = "module example.com/m\n"
		for name, text := range sources {
			writeFile(t, filepath.Join(dir, name), text)
		}
		return tool.export(t, dir)
	}
	got := tool.incompatible(t, export(map[string]string{
		"m.go":            "package m\nconst Level = 1\nfunc Kept() {}\nfunc Gone() {}",
		"sub/s.go":        "package sub",
		"internal/x/x.go": "package x\nfunc Private() {}",
	}), export(map[string]string{
		"m.go": "package m\nconst Level = 2\nfunc Kept() {}\nfunc Added() {}",
	}))
	const want = "package .:\n- Gone: removed\n- Level: value changed from 1 to 2\npackage sub: removed\n"
	if got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}

// apidiff is the path of the apidiff program.
type apidiff string

// installAPIDiff builds apidiff. It is not a tool in go.mod, where its dependencies would
// raise the versions that the product is built with.
func installAPIDiff(t *testing.T) apidiff {
	t.Helper()
	if os.Getenv("FOCI_APIDIFF") == "" {
		t.Skip("downloads apidiff: set FOCI_APIDIFF=1")
	}
	bin := t.TempDir()
	t.Setenv("GOBIN", bin)
	output(t, bin, "go", "install", "golang.org/x/exp/cmd/apidiff@"+apidiffVersion)
	return apidiff(filepath.Join(bin, "apidiff"))
}

// export writes the API of each public package of a tree to a file. It returns the files by package directory.
func (tool apidiff) export(t *testing.T, tree string) map[string]string {
	t.Helper()
	dir := t.TempDir()
	for _, pkg := range publicPackages(t, tree) {
		if err := os.MkdirAll(filepath.Join(dir, pkg), 0o755); err != nil {
			t.Fatal(err)
		}
		output(t, filepath.Join(tree, pkg), string(tool), "-w", filepath.Join(dir, pkg, apiFile), ".")
	}
	return apiFiles(t, dir)
}

// recorded returns a release's API files by package directory. With -record, it first writes a missing record.
func (tool apidiff) recorded(t *testing.T, r release.Release) map[string]string {
	t.Helper()
	dir := filepath.Join("testdata", "api", r.Version)
	if mustRecord(t, dir) {
		t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -trimpath") // Export data names the source files.
		for pkg, file := range tool.export(t, checkout(t, r.Commit)) {
			api, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			writeFile(t, filepath.Join(dir, pkg, apiFile), string(api))
		}
	}
	return apiFiles(t, dir)
}

// apiFiles returns the API files below dir by package directory.
func apiFiles(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Name() == apiFile {
			files[filepath.Dir(path)] = filepath.Join(dir, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// incompatible describes the incompatible changes between two results of export.
func (tool apidiff) incompatible(t *testing.T, released, current map[string]string) string {
	t.Helper()
	var report strings.Builder
	for _, pkg := range slices.Sorted(maps.Keys(released)) {
		if current[pkg] == "" {
			report.WriteString("package " + pkg + ": removed\n")
			continue
		}
		// apidiff exits with 0 even if it finds changes.
		if changes := output(t, ".", string(tool), "-incompatible", released[pkg], current[pkg]); changes != "" {
			report.WriteString("package " + pkg + ":\n" + changes)
		}
	}
	return report.String()
}

// publicPackages returns the directories of the packages that users import, in all modules of a tree.
func publicPackages(t *testing.T, tree string) []string {
	t.Helper()
	private := []string{"internal", "testdata", "cmd", "test", "bench", "examples", "deploy"}
	var dirs []string
	err := fs.WalkDir(os.DirFS(tree), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || path == ".":
			return err
		case d.IsDir() && (slices.Contains(private, d.Name()) || strings.HasPrefix(d.Name(), ".")):
			return fs.SkipDir
		case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go"):
			dirs = append(dirs, filepath.Dir(path))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
