package compat

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/testing/testmain"
)

const (
	thisTree     = "../.."
	commandsPage = "docs/reference/commands.md"
)

// breaks lists the names of the last release that this tree lacks on purpose. An entry also covers the members, subcommands
// and flags of its name. The changelog must quote each entry. Empty the list after a release.
var breaks []string

func TestLastManual(t *testing.T) {
	testmain.Slow(t)
	old := extractLastRelease(t)
	t.Run("Examples", func(t *testing.T) { compileExamples(t, old) })
	t.Run("Settings", func(t *testing.T) {
		example := regexp.MustCompile("(?s)\nfoci.toml; every setting is optional:\n(.*?)\n(?: +--|```)").FindStringSubmatch(read(t, old, commandsPage))
		if example == nil {
			t.Fatal("the command reference has no example of foci.toml")
		}
		_, err := settings.Parse([]byte(example[1]))
		check(t, err)
	})
	t.Run("Names", func(t *testing.T) {
		lost := lostCommands(t, old)
		for _, list := range []func(*testing.T, string) []string{goNames, variables, metrics} {
			released, present := list(t, old), list(t, thisTree)
			wantMany(t, released)
			lost = append(lost, slices.DeleteFunc(released, func(name string) bool { return slices.Contains(present, name) })...)
		}
		for _, name := range withoutBreaks(t, lost) {
			t.Errorf("%s is gone or has changed: restore it, or add it to the list breaks and to the changelog", name)
		}
	})
}

// extractLastRelease returns a directory with the last release's source and manual.
func extractLastRelease(t *testing.T) string {
	dir, archive := t.TempDir(), filepath.Join(t.TempDir(), "release.tar")
	last := release.Earlier[len(release.Earlier)-1]
	if out, err := exec.Command("git", "-C", thisTree, "archive", "-o", archive, last.Commit, "*.go", "*.md").CombinedOutput(); err != nil {
		t.Skipf("release %s is not in this clone: %v: %s", last.Version, err, out)
	}
	check(t, exec.Command("tar", "-xf", archive, "-C", dir).Run())
	return dir
}

// withoutBreaks removes the intended breaks from the lost names, and checks that the changelog names each break.
func withoutBreaks(t *testing.T, lost []string) []string {
	_, changes, _ := strings.Cut(read(t, thisTree, "CHANGELOG.md"), "\n## "+release.Version+"\n")
	changes, _, _ = strings.Cut(changes, "\n## ")
	for _, entry := range breaks {
		lost = slices.DeleteFunc(lost, regexp.MustCompile(`^`+regexp.QuoteMeta(entry)+`($|[ .:])`).MatchString)
		if !strings.Contains(changes, "`"+entry+"`") {
			t.Errorf("the changelog of %s does not name `%s`", release.Version, entry)
		}
	}
	return lost
}

var flagLine = regexp.MustCompile(`(?m)^  (?:-(\w), | {4})--([\w-]+)`)

// lostCommands returns the commands and flags in a tree's command reference that this build lacks.
func lostCommands(t *testing.T, tree string) (lost []string) {
	root := cli.NewRoot(&command.App{})
	root.InitDefaultCompletionCmd()
	sections := strings.Split(read(t, tree, commandsPage), "\n## ")[1:]
	wantMany(t, sections)
	for _, section := range sections {
		name, help, _ := strings.Cut(section, "\n")
		if name == "Flags of most commands" {
			name = "foci"
		}
		words := strings.Fields(name)
		if words[0] != "foci" {
			continue
		}
		c, rest, err := root.Find(words[1:])
		if err != nil || len(rest) > 0 {
			lost = append(lost, name)
			continue
		}
		for _, m := range flagLine.FindAllStringSubmatch(help, -1) {
			if !hasFlag(c, m[2], m[1]) {
				lost = append(lost, name+" --"+m[2])
			}
		}
	}
	return lost
}

// hasFlag reports whether a command has a flag. The shorthand may be empty. For the root, any command will do, because the
// reference does not say which commands have the common flags.
func hasFlag(c *cobra.Command, name, shorthand string) bool {
	if f := c.Flag(name); f != nil && (shorthand == "" || shorthand == f.Shorthand) {
		return true
	}
	return !c.HasParent() && slices.ContainsFunc(descendants(c), func(sub *cobra.Command) bool { return hasFlag(sub, name, shorthand) })
}

func descendants(c *cobra.Command) (all []*cobra.Command) {
	for _, sub := range c.Commands() {
		all = append(append(all, sub), descendants(sub)...)
	}
	return all
}

// variables returns the environment variables that a tree's program names.
func variables(t *testing.T, tree string) (names []string) {
	literal := regexp.MustCompile(`"(FOCI_[A-Z_]+)[="]`)
	check(t, fs.WalkDir(os.DirFS(tree), "internal", func(path string, _ fs.DirEntry, err error) error {
		if path == "internal/testing" {
			return fs.SkipDir
		}
		if strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
			for _, m := range literal.FindAllStringSubmatch(read(t, tree, path), -1) {
				names = append(names, m[1])
			}
		}
		return err
	}))
	return names
}

// metrics returns the metrics of a tree with their kinds and labels. The page is generated from the node's table of metrics.
func metrics(t *testing.T, tree string) (names []string) {
	row := regexp.MustCompile("(?m)^\\| `(foci_\\w+)` \\| (\\w+) \\|([^|]*)\\|")
	for _, m := range row.FindAllStringSubmatch(read(t, tree, "docs/reference/metrics.md"), -1) {
		names = append(names, m[1]+": "+m[2])
		for label := range strings.FieldsSeq(strings.ReplaceAll(m[3], ",", " ")) {
			names = append(names, m[1]+": label "+label)
		}
	}
	return names
}

// wantMany fails if a pattern has stopped matching the notation of the release.
func wantMany(t *testing.T, found []string) {
	t.Helper()
	if len(found) < 10 {
		t.Fatalf("found only %q", found)
	}
}

func read(t *testing.T, tree, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(tree, path))
	check(t, err)
	return string(text)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
