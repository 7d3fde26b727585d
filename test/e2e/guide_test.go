package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/foci-store/foci/test/process"
)

// guideStep is one command of a guide and the output shown below it.
type guideStep struct{ command, output string }

// matches reports whether a command has printed the shown output. A "…" at the end of a line stands for any text.
func (s guideStep) matches(got []byte) bool {
	pattern := strings.ReplaceAll(regexp.QuoteMeta(s.output), "…\n", "(?s:.*)")
	return regexp.MustCompile("^" + pattern + "$").Match(got)
}

// readerShell prepares a command of a guide. The command runs in dir and keeps its contexts and logs in home.
func readerShell(dir, home, command string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", command)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+home, "XDG_STATE_HOME="+home, "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"),
		"FOCI_REMOTE=", "FOCI_CONTEXT=", "FOCI_CREDENTIAL=", "FOCI_CLUSTER=", "COLUMNS=")
	return cmd
}

// guideSteps returns the commands in the console blocks of page.
func guideSteps(page string) []guideStep {
	var steps []guideStep
	for _, block := range process.CodeBlocks(page, "console") {
		for line := range strings.Lines(block) {
			if command, ok := strings.CutPrefix(line, "$ "); ok {
				steps = append(steps, guideStep{command: strings.TrimSpace(command)})
			} else if len(steps) > 0 {
				steps[len(steps)-1].output += line
			}
		}
	}
	return steps
}
