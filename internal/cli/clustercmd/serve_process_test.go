package clustercmd

import (
	"context"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/server"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// A pod gets unlimited time after a signal only once its node has started, because only a running node drains.
func TestGraceOfAPod(t *testing.T) {
	const work = time.Hour
	for hasStarted, want := range map[bool]time.Duration{false: command.ServeGrace, true: work} {
		bubble.Test(t, func(t *testing.T) {
			ctx, signal := context.WithCancel(t.Context())
			defer signal()
			p := serverProcess{app: &command.App{Stdout: io.Discard, Stderr: io.Discard}, drains: true}
			start := func(ctx context.Context, cfg server.Config) (*server.Server, error) {
				if err := cfg.BeforeNode(ctx, slog.New(slog.DiscardHandler)); err != nil {
					return nil, err
				}
				if hasStarted {
					cfg.BeforeDrainable()
				}
				signal()
				bubble.Sleep(work)
				return nil, server.ErrNotServed
			}
			root := &cobra.Command{RunE: func(c *cobra.Command, _ []string) error { return p.run(c.Context(), start) }}
			root.SetArgs([]string{})
			began := time.Now()
			p.app.Execute(ctx, root)
			if got := time.Since(began); got != want {
				t.Errorf("started %v: the command ends %v after the signal, want %v", hasStarted, got, want)
			}
			bubble.Sleep(work) // An abandoned start must end before the test does.
		})
	}
}
