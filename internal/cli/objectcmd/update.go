package objectcmd

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os/exec"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
)

func updateCommand(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	c := &cobra.Command{
		Use:   "update KEY -- COMMAND…",
		Short: "Atomically update an object by piping it through a command",
		Long: `Pipe the content of the object KEY (bucket/key) through COMMAND, store the output as the new
content, and print the new version. A missing object is treated as empty. The object keeps its
metadata, and its content can be at most 4 MiB.

If another writer changes the object in the meantime, the output is discarded and COMMAND runs again
on the new content. If COMMAND fails, nothing is stored, and foci exits with COMMAND's status.

  # Change one field of a JSON document
  foci update config/app.json -- jq '.debug = true'
  # Increment a counter
  foci update counters/builds -- awk '{ n = $1 } END { print n + 1 }'`,
		Args: func(c *cobra.Command, args []string) error {
			if c.ArgsLenAtDash() != 1 || len(args) < 2 {
				return command.Usagef("want KEY -- COMMAND…; see %s --help", c.CommandPath())
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			name, err := command.ParseName(args[0])
			if err != nil {
				return err
			}
			if _, err := exec.LookPath(args[1]); err != nil {
				return command.Usagef("%w", err)
			}
			actions := []transfer.Action{transfer.GetObject, transfer.PutObject}
			return guardedSession(c.Context(), a, &r, name, actions, func(s *client.Session) error {
				if _, err := prepareBucket(c.Context(), s, name.Bucket); err != nil {
					return err
				}
				res, err := s.Update(c.Context(), name, client.UpdateOptions{}, func(old []byte, _ *client.Info) ([]byte, error) {
					return runFilter(c.Context(), a, args[1:], old)
				})
				if err != nil {
					return err
				}
				return a.Print(writeResult{name.String(), res.Version.String(), res.Size, res.Chunks, res.VersionID}, func() error {
					return a.Line("%v", res.Version)
				})
			})
		},
	}
	r.Add(a, c)
	r.AddLevels(c, true)
	return c
}

// runFilter runs the command argv with in as its standard input, and returns its output. If the output exceeds
// foci.MaxPayload, runFilter kills the command and returns one byte more than the limit, so that the update is rejected
// as too large.
func runFilter(ctx context.Context, a *command.App, argv []string, in []byte) ([]byte, error) {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stdin, cmd.Stderr, cmd.WaitDelay = bytes.NewReader(in), a.Stderr, command.CloseGrace
	pipe, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, err
	}
	out, err := io.ReadAll(io.LimitReader(pipe, foci.MaxPayload+1))
	if len(out) > foci.MaxPayload {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // the error only reports the kill
		return out, nil
	}
	err = errors.Join(err, cmd.Wait())
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.As(err, &exit):
		return nil, command.Exit(childStatus(exit))
	}
	return out, err
}
