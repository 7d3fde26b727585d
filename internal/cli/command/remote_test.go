package command

import (
	"testing"
	"time"

	"github.com/spf13/cobra"
)

func TestForwardFlagOverridesEnvironment(t *testing.T) {
	for _, c := range []struct{ flag, env, want string }{
		{"", "", "auto"},
		{"", "never", "never"},
		{"always", "never", "always"},
		{"auto", "wrong", "auto"},
		{"yes", "", `--forward "yes": want auto, always or never`},
		{"", "1", `FOCI_FORWARD "1": want auto, always or never`},
	} {
		t.Setenv("FOCI_FORWARD", c.env)
		r := Remote{app: new(App), remotes: []string{defaultRemote}, Timeout: DefaultTimeout, stall: defaultStall, forward: c.flag}
		cfg, err := r.Config()
		got := cfg.Forward.String()
		if err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("--forward %q with FOCI_FORWARD=%q: got %q, want %q", c.flag, c.env, got, c.want)
		}
	}
}

// TestDefaultTimeoutIsLeftToTheClient: only a given --timeout reaches the client, even one that
// equals the default. The client extends its own default while an upload makes progress.
func TestDefaultTimeoutIsLeftToTheClient(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for want, args := range map[time.Duration][]string{0: nil, 30 * time.Second: {"--timeout", "30s"}} {
		r := Remote{TimeoutPerOperation: true}
		c := &cobra.Command{RunE: func(*cobra.Command, []string) error {
			cfg, err := r.Config()
			if cfg.Timeout != want {
				t.Errorf("%v: the client's timeout is %v, want %v", args, cfg.Timeout, want)
			}
			return err
		}}
		r.Add(new(App), c)
		c.SetArgs(append(args, "--remote", "127.0.0.1:1025"))
		if err := c.Execute(); err != nil {
			t.Fatal(err)
		}
	}
}
