package cli_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// helpSection returns the lines of a help text between a heading and the next empty line.
func helpSection(help, heading string) string {
	_, rest, _ := strings.Cut(help, "\n"+heading+"\n")
	section, _, _ := strings.Cut(rest, "\n\n")
	return section
}

func TestOverviewIsShort(t *testing.T) {
	clitest.Setenv(t, "COLUMNS", "80")
	for _, args := range [][]string{{"--help"}, {"help"}, {"--json"}} {
		help, _ := clitest.MustRun(t, args...)
		if lines := strings.Count(help, "\n"); lines > 50 {
			t.Errorf("foci %s prints %d lines, want at most 50", args[0], lines)
		}
		for _, want := range []string{"S3", "mount", "console", "foci help all"} {
			if !strings.Contains(help, want) {
				t.Errorf("foci %s does not mention %s:\n%s", args[0], want, help)
			}
		}
		if strings.Contains(help, " \n") {
			t.Errorf("foci %s lists a command without a summary:\n%s", args[0], help)
		}
	}
}

func TestHelpHidesFormerNames(t *testing.T) {
	testmain.Slow(t)
	former := regexp.MustCompile(`(?m)^Aliases:|^  (backup|credential|key|nodes)  +[A-Z]|foci\s+(help\s+)?(backup|credential|key|nodes|user\s+key)\b`)
	var help strings.Builder
	a := clitest.App(t, &help, t.Output())
	root := cli.NewRoot(a)
	for _, c := range cli.Documented(root) {
		topic := strings.Fields(c.CommandPath())[1:]
		if len(topic) == 0 {
			topic = []string{"all"}
		}
		help.Reset()
		root.SetArgs(append([]string{"help"}, topic...))
		if status := a.Execute(t.Context(), root); status != command.StatusDone || help.Len() == 0 {
			t.Fatalf("foci help %q: status %d, and the output is %q", topic, status, &help)
		}
		if shown := former.FindString(help.String()); shown != "" {
			t.Errorf("the help of %s shows %q", c.CommandPath(), shown)
		}
	}
}

func TestHelpGroupsCommands(t *testing.T) {
	help, _ := clitest.MustRun(t, "help", "all")
	listed := map[string][]string{}
	for _, heading := range []string{"Objects:", "Buckets and users:", "Cluster:", "Diagnostics:", "Additional Commands:"} {
		for line := range strings.Lines(helpSection(help, heading)) {
			listed[heading] = append(listed[heading], strings.Fields(line)[0])
		}
	}
	for heading, command := range map[string]string{"Objects:": "put", "Buckets and users:": "user", "Cluster:": "serve", "Diagnostics:": "doctor"} {
		if !slices.Contains(listed[heading], command) {
			t.Errorf("%s lists %q, without %s", heading, listed[heading], command)
		}
	}
	if got, want := listed["Additional Commands:"], []string{"completion", "help", "version"}; !slices.Equal(got, want) {
		t.Errorf("the commands without a group are %q, want %q", got, want)
	}
}

func TestHelpListsConnectionFlagsSeparately(t *testing.T) {
	var defined []string
	c := &cobra.Command{}
	new(command.Remote).Add(&command.App{}, c)
	c.Flags().VisitAll(func(f *pflag.Flag) { defined = append(defined, f.Name) })
	if !slices.Equal(defined, cli.ConnectionFlags) {
		t.Errorf("command.Remote defines %q, but connectionFlags is %q", defined, cli.ConnectionFlags)
	}
	for _, tt := range []struct{ command, heading, want, not string }{
		{"put", "Flags:", "--if-absent", "--remote"},
		{"put", "Connection Flags:", "--remote", "--if-absent"},
		{"put", "Global Flags:", "--json", "--remote"},
		{"bench all", "Connection Flags:", "--timeout", "--runs"},
		{"serve", "Flags:", "--cluster", "--json"},
		{"context add", "Flags:", "--remote", "--json"},
	} {
		help, _ := clitest.MustRun(t, strings.Fields(tt.command+" --help")...)
		if got := helpSection(help, tt.heading); !strings.Contains(got, tt.want) || strings.Contains(got, tt.not) {
			t.Errorf("foci %s: want %s but not %s under %s\n%s", tt.command, tt.want, tt.not, tt.heading, help)
		}
	}
}

func TestEveryExampleHasAPurpose(t *testing.T) {
	example := regexp.MustCompile(`^  (.* \| )?foci `)
	for _, c := range cli.Documented(cli.NewRoot(&command.App{})) {
		previous := ""
		for line := range strings.Lines(c.Long) {
			if example.MatchString(line) && !strings.HasPrefix(previous, "  # ") {
				t.Errorf("%s: add a comment line that says what this example does: %s", c.CommandPath(), line)
			}
			previous = line
		}
	}
}
