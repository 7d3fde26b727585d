package cli

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os/exec"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

func updateCommand(a *app) *cobra.Command {
	r := remoteFlags{each: true}
	c := &cobra.Command{
		Use:   "update KEY -- COMMAND…",
		Short: "Change an object by a command, whoever else changes it",
		Long: `Run a command that gets the content of the object KEY, which is bucket/key, as standard input, store what it
writes to standard output in its place, and print the new version. An object that does not exist is empty.

If the object was changed meanwhile nothing is stored, and the command runs again on what is there now. If the command
fails nothing is stored, and foci exits with its status. The content has at most 4 MiB. Metadata stays.

  foci update config/app.json -- jq '.debug = true'
  foci update counters/builds -- awk '{ n = $1 } END { print n + 1 }'`,
		Args: func(c *cobra.Command, args []string) error {
			if c.ArgsLenAtDash() != 1 || len(args) < 2 {
				return usagef("want KEY -- COMMAND…; see %s --help", c.CommandPath())
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			name, err := parseName(args[0])
			if err != nil {
				return err
			}
			if _, err := exec.LookPath(args[1]); err != nil {
				return usagef("%w", err)
			}
			return r.session(c.Context(), a, func(s *client.Session) error {
				res, err := s.Update(c.Context(), name, client.UpdateOptions{}, func(old []byte, _ *client.Info) ([]byte, error) {
					return a.filter(c.Context(), args[1:], old)
				})
				if err != nil {
					return err
				}
				return a.print(written{name.String(), res.Version.String(), res.Size, res.Chunks}, func() error {
					return a.line("%v", res.Version)
				})
			})
		},
	}
	r.add(a, c)
	r.addLevels(c, true)
	return c
}

// filter returns what a command makes of its standard input. Of more than an object may have it returns a part that is
// too long, too.
func (a *app) filter(ctx context.Context, command []string, in []byte) ([]byte, error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdin, cmd.Stderr, cmd.WaitDelay = bytes.NewReader(in), a.stderr, closeWithin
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
		_ = cmd.Wait() // it was killed
		return out, nil
	}
	err = errors.Join(err, cmd.Wait())
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.As(err, &exit):
		return nil, commandEnded(childStatus(exit))
	}
	return out, err
}
