package fscmd

import (
	"context"
	"path"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
)

func fsExport(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "export",
		Short: "Show a file system's files as a read-only bucket",
		Long: `An export is a read-only bucket that shows the files of a file system, or of one of its directories,
to S3 clients and in the console. Each key is the path of a file.

  # Export the directory /videos of the file system home as the bucket videos
  foci fs export add videos home --dir /videos --uid 1000 --gid 1000
  # List the exports
  foci fs export ls`,
	}, exportAdd(a), exportList(a), exportRemove(a))
}

const exportAddHelp = `Export a file system, or one of its directories, as a new read-only bucket. The export reads the files
as the given user and group, which have no default. Everyone who may read the bucket, including users
with a right to all buckets, can read what that user and group can read.

The name must not belong to a bucket. To change an export, remove it and add it again. If the command
is interrupted and leaves an empty bucket, remove that bucket with foci bucket rm.

This command needs an administrator credential.

  # Export the directory /videos of the file system home as the bucket videos
  foci fs export add videos home --dir /videos --uid 1000 --gid 1000
  # Export the files that every user may read
  foci fs export add published home --uid 65534 --gid 65534`

func exportAdd(a *command.App) *cobra.Command {
	c := &cobra.Command{Use: "add NAME FILESYSTEM", Short: "Export a file system as a read-only bucket", Long: exportAddHelp, Args: command.UsageArgs(cobra.ExactArgs(2))}
	f := c.Flags()
	dir := f.String("dir", "/", "path of the exported directory in the file system")
	uid := f.Uint32("uid", 0, "numeric ID of the user whose permissions apply (required)")
	gid := f.Uint32("gid", 0, "numeric ID of the group whose permissions apply (required)")
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		name, err := bucketcmd.ParseName(args[0])
		if err != nil {
			return err
		}
		fileSystem, err := bucketcmd.ParseName(args[1])
		switch {
		case err != nil:
			return err
		case !f.Changed("uid") || !f.Changed("gid"):
			return command.Usagef("an export has no default user or group: pass --uid and --gid")
		case *dir == "": // An unset shell variable must not export the whole file system.
			return command.Usagef("--dir is empty: pass a path, or / for the whole file system")
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			ctx, cancel := context.WithTimeout(ctx, r.Timeout)
			defer cancel()
			return addExport(ctx, a, cl, name, client.Export{FileSystem: fileSystem, Directory: path.Join("/", *dir), UID: *uid, GID: *gid})
		})
	})
}

func addExport(ctx context.Context, a *command.App, cl *client.Client, name string, e client.Export) error {
	if err := fsadmin.CheckDirectory(ctx, cl, e.FileSystem, e.Directory); err != nil {
		return err
	}
	defer a.Waiting("export " + name + " is being created: checking that no group holds objects of that name")()
	if err := cl.AddExport(ctx, name, e.FileSystem, e.UID, e.GID, client.ExportOptions{Directory: e.Directory, Why: command.Invocation()}); err != nil {
		return err
	}
	e, _ = cl.Export(name)
	return a.Print(fsadmin.Export{Name: name, Export: e}, func() error { return a.Line("export %s created: %s", name, bucketcmd.ExportText(&e)) })
}

func exportList(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the exports",
		Long: `List the exports with their file systems, directories, users and groups.

  # Print one JSON object per export
  foci fs export ls --json`,
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, _ []string) error {
		return r.Session(c.Context(), a, func(s *client.Session) error { return listExports(c.Context(), a, s) })
	})
}

func listExports(ctx context.Context, a *command.App, s *client.Session) error {
	var rows [][]string
	for b, err := range s.Buckets(ctx) {
		e := b.Export
		switch {
		case err != nil:
			return err
		case e == nil:
		case a.JSON:
			a.PrintItem(fsadmin.Export{Name: b.Name, Export: *e})
		default:
			rows = append(rows, []string{b.Name, e.FileSystem, command.Printable(e.Directory), strconv.FormatUint(uint64(e.UID), 10), strconv.FormatUint(uint64(e.GID), 10)})
		}
	}
	return a.Table("NAME FILESYSTEM DIRECTORY UID GID", rows)
}

// exportRemoval is the output of foci fs export rm --json.
type exportRemoval struct {
	Name string `json:"name"`
}

func exportRemove(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	c := &cobra.Command{
		Use:   "rm NAME",
		Short: "Remove an export",
		Long: `Remove an export with its policy and its other S3 settings. The files stay.

This command needs an administrator credential.

  # Remove the export videos
  foci fs export rm videos`,
		RunE: fileSystemArg(&r, func(ctx context.Context, cl *client.Client, name string) error {
			ctx, cancel := context.WithTimeout(ctx, r.Timeout)
			defer cancel()
			if err := cl.RemoveExport(ctx, name, client.BucketOptions{Why: command.Invocation()}); err != nil {
				return err
			}
			return a.Print(exportRemoval{name}, func() error { return a.Line("export %s removed", name) })
		}),
	}
	r.Add(a, c)
	return c
}
