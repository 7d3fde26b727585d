package cli

import (
	"testing"
	"time"

	"github.com/spf13/cobra"
)

// TestDefaultTimeoutIsLeftToTheClient: only a given --timeout reaches the client, even one that
// equals the default. The client extends its own default while an upload makes progress.
func TestDefaultTimeoutIsLeftToTheClient(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for want, args := range map[time.Duration][]string{0: nil, 30 * time.Second: {"--timeout", "30s"}} {
		r := remoteFlags{timeoutPerOperation: true}
		c := &cobra.Command{RunE: func(*cobra.Command, []string) error {
			cfg, err := r.config()
			if cfg.Timeout != want {
				t.Errorf("%v: the client's timeout is %v, want %v", args, cfg.Timeout, want)
			}
			return err
		}}
		r.add(new(app), c)
		c.SetArgs(append(args, "--remote", "127.0.0.1:1025"))
		if err := c.Execute(); err != nil {
			t.Fatal(err)
		}
	}
}
