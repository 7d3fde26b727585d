package fscmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/filesys/fsreplica"
)

const fsPromoteHelp = `Make the destination of a file system's mirror writable. Run this command against the destination's
cluster. It does not contact the source.

The file system gets the content of its last complete snapshot, and keeps its earlier snapshots. The
mirror can never send to it again. If the command is interrupted, run it again.

To read the files without ending the mirror, run foci mount --read-only instead.

  # Take over the file system home after its cluster was lost
  foci fs promote home`

// fsPromoteResult is the output of foci fs promote --json.
type fsPromoteResult struct {
	Name     string    `json:"name"`
	Snapshot string    `json:"snapshot"`
	Created  time.Time `json:"created"` // Created is when the source took the snapshot.
}

func fsPromote(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	c := &cobra.Command{Use: "promote NAME", Short: "Make the destination of a mirror writable", Long: fsPromoteHelp, Args: command.UsageArgs(cobra.ExactArgs(1))}
	c.RunE = fileSystemArg(&r, func(ctx context.Context, cl *client.Client, name string) error {
		waited := a.Waiting("promoting file system " + name)
		last, err := fsreplica.Open(cl, name).Promote(ctx)
		if waited(); err != nil {
			return err
		}
		return a.Print(fsPromoteResult{name, last.Name, time.Unix(0, last.Time)}, func() error {
			return a.Line("file system %s is writable, with the files of snapshot %s", name, display.Text(last.Name))
		})
	})
	r.Add(a, c)
	return c
}
