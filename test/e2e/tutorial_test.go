package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// tutorialStep is one command of the tutorial and the output shown below it.
type tutorialStep struct{ command, output string }

// tutorialMasks replace the parts of the output that differ between runs.
var tutorialMasks = []struct {
	pattern *regexp.Regexp
	word    string
}{
	{regexp.MustCompile(`\b[0-9a-z]{26}\b`), "VERSION"},
	{regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d`), "TIME"},
	{regexp.MustCompile(`in [0-9.]+ s \(\S+/s\)`), "in DURATION (RATE)"},
}

// TestTutorial runs the console blocks of the tutorial in order and compares their
// output with the page. The test cluster stands in for foci up, so that the ports are
// free, and performs the two steps that kill and restart a node.
func TestTutorial(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/getting-started/tutorial.md")
	must(t, err)
	steps := tutorialSteps(string(page))
	if len(steps) < 15 {
		t.Fatalf("found only %d commands in the tutorial", len(steps))
	}

	dir, home := t.TempDir(), t.TempDir()
	c, err := newCluster(filepath.Join(dir, "foci-data"), 3)
	must(t, err)
	c.home = home // The commands find the cluster through the context that foci up selects.
	c.endWith(t)
	must(t, c.start())

	for _, step := range steps {
		var got []byte
		switch {
		case strings.HasPrefix(step.command, "kill -9 "):
			err = c.kill("n2")
		case step.command == "foci serve --config foci-data/n2/foci.toml":
			err = c.serve("n2")
		default:
			got, err = readerShell(dir, home, step.command).CombinedOutput()
		}
		if err != nil {
			t.Fatalf("$ %s\n%s%v", step.command, got, err)
		}
		if maskTutorial(string(got)) != maskTutorial(step.output) {
			t.Errorf("$ %s\nprinted:\n%sthe tutorial shows:\n%s", step.command, got, step.output)
		}
	}
}

// readerShell prepares a command of a guide. The command runs in dir and keeps its contexts in home.
func readerShell(dir, home, command string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", command)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+home, "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"),
		"FOCI_REMOTE=", "FOCI_CONTEXT=", "FOCI_CREDENTIAL=", "FOCI_CLUSTER=", "COLUMNS=")
	return cmd
}

// tutorialSteps returns the commands in the console blocks of page.
func tutorialSteps(page string) []tutorialStep {
	var steps []tutorialStep
	for _, block := range strings.Split(page, "```console\n")[1:] {
		block, _, _ = strings.Cut(block, "```")
		for line := range strings.Lines(block) {
			if command, ok := strings.CutPrefix(line, "$ "); ok {
				steps = append(steps, tutorialStep{command: strings.TrimSpace(command)})
			} else if len(steps) > 0 {
				steps[len(steps)-1].output += line
			}
		}
	}
	return steps
}

func maskTutorial(text string) string {
	for _, m := range tutorialMasks {
		text = m.pattern.ReplaceAllString(text, m.word)
	}
	return text
}
