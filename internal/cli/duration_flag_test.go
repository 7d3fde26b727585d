package cli_test

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/cli/command"
)

func TestFlagsAcceptDaysAndDecimalSizes(t *testing.T) {
	samples := map[string]struct{ text, want string }{"duration": {"30d", "720h0m0s"}, "size": {"256MB", "244MiB"}}
	seen := map[string]bool{}
	var visit func(*cobra.Command)
	visit = func(c *cobra.Command) {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if s, ok := samples[f.Value.Type()]; ok {
				seen[f.Value.Type()] = true
				if err := f.Value.Set(s.text); err != nil || f.Value.String() != s.want {
					t.Errorf("%s --%s %s is %v (%v), want %s", c.CommandPath(), f.Name, s.text, f.Value, err, s.want)
				}
			}
		})
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	if visit(cli.NewRoot(&command.App{})); len(seen) != len(samples) {
		t.Errorf("only these flag types were found: %v", seen)
	}
}
