package deploy

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/internal/operate/doctor"
)

// These tests cover the findings that only a real process can provoke.

// awaitSummary runs foci status in an environment until done accepts the result.
func awaitSummary(t *testing.T, env []string, what string, done func(*doctor.Summary) bool) {
	t.Helper()
	until(t, what, func() error {
		out, err := runFoci(env, "status", "--json") // A warning makes the command fail.
		var s doctor.Summary
		if json.Unmarshal([]byte(out), &s) != nil || !done(&s) {
			return errors.Join(errors.New(out), err)
		}
		return nil
	})
}

func findingOf(s *doctor.Summary, code doctor.Code) *doctor.Finding {
	if i := slices.IndexFunc(s.Findings, func(f doctor.Finding) bool { return f.Code == code }); i >= 0 {
		return &s.Findings[i]
	}
	return nil
}

func awaitFinding(t *testing.T, env []string, code doctor.Code) (f *doctor.Finding) {
	t.Helper()
	awaitSummary(t, env, "the finding "+string(code), func(s *doctor.Summary) bool {
		f = findingOf(s, code)
		return f != nil
	})
	return f
}

// awaitEnd also waits for all nodes and disks, because the findings of a silent node or disk disappear too.
func awaitEnd(t *testing.T, env []string, code doctor.Code) {
	t.Helper()
	awaitSummary(t, env, "the end of the finding "+string(code), func(s *doctor.Summary) bool {
		return findingOf(s, code) == nil && s.Nodes.Up == s.Nodes.Total && s.Disks.Up == s.Disks.Total
	})
}

// afterShell returns a command line that runs a script, and then starts foci from the same shell.
func afterShell(script string) []string {
	return []string{"sh", "-c", script + ` && exec "$0" "$@"`, binary}
}

func TestLowFileLimitAsAdvised(t *testing.T) {
	if !withDisks(t) {
		return
	}
	h := newHost(t, "a", newDrive(t, 250))
	h.program = afterShell("ulimit -n 1024")
	h.start(nil)
	raise := awaitFinding(t, h.env(), doctor.FileLimitLow).Steps[1].Commands[0]
	h.stop(t)
	// In a container, even root may be unable to exceed the hard limit. The fallback takes the highest limit there.
	h.program = afterShell(fmt.Sprintf("{ %s || ulimit -n $(ulimit -Hn); }", raise))
	h.start(nil)
	awaitEnd(t, h.env(), doctor.FileLimitLow)
}

// otherRelease returns a stand-in for another release with the same protocol: a copy of foci with another version number.
func otherRelease(t *testing.T) string {
	other := "x" + release.Version[1:] // The length must stay, because the binary has fixed offsets.
	patched := filepath.Join(t.TempDir(), "patched")
	write(t, patched, strings.ReplaceAll(read(t, binary), release.Version, other))
	// If this process wrote the program, a concurrent fork could hold the file open, and running it would fail.
	program := filepath.Join(t.TempDir(), "foci")
	run(t, "install", patched, program)
	return program
}

func TestUnfinishedUpgradeAsAdvised(t *testing.T) {
	if !withDisks(t) {
		return
	}
	a := newHost(t, "a", newDrive(t, 250))
	a.start([]string{"--name", "a"})
	b := a.another("b", newDrive(t, 250))
	b.program = []string{otherRelease(t)}
	b.start(a.invitation("b", ""))
	check(t, contains(awaitFinding(t, a.env(), doctor.VersionsDiffer).Remedy, "finish the upgrade"))
	b.stop(t)
	b.program = []string{binary}
	b.start(nil)
	awaitEnd(t, a.env(), doctor.VersionsDiffer)
}
