package objectcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
)

const syncHelp = `Copy the files below SRC that are missing or different in DST. One side is foci://bucket/prefix, and the
other is a local folder or another prefix. Files keep their modification times and permissions, and
symbolic links are skipped. An encrypted object stays encrypted when it is replaced.

Small files are compared by content. A file over 4 MiB, or over 256 KiB with an erasure code, counts as
unchanged if its size and modification time match. --checksum compares the content of those files too.

--delete removes the files that exist only in DST, unless --include or --exclude leaves them out.
Nothing is removed below a path that was skipped or could not be read, such as a symbolic link. Nothing
is removed once a listing fails, or if SRC has no files.

  # Preview what would be uploaded
  foci sync ~/pictures foci://pictures/2026 --dry-run
  # Make the prefix mirror the folder
  foci sync ~/pictures foci://pictures/2026 --delete
  # Upload a project without its history and logs
  foci sync ~/project foci://code/project --exclude .git --exclude '*.log'
  # Undo all changes to a bucket in the last two hours
  foci sync foci://www foci://www --at "2h ago" --delete`

func syncCommand(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	o := transfer.Options{Sync: true}
	var files fileFlags
	c := &cobra.Command{
		Use:               "sync SRC DST",
		Short:             "Copy new and changed files to, from or within the store",
		Long:              syncHelp,
		ValidArgsFunction: r.CompletePlaces,
		RunE: func(c *cobra.Command, args []string) (err error) {
			if err := checkParallel(o.Parallel); err != nil {
				return err
			}
			if o.From, o.To, err = transfer.ParseSides(args[0], args[1]); err != nil {
				return err
			}
			if err := checkEncryption(&r, &o); err != nil {
				return err
			}
			if err := files.apply(&o); err != nil {
				return err
			}
			o.Encryption = r.Encrypt.Encryption
			at, err := parseAt(c)
			if err != nil {
				return err
			}
			if o.Past = !at.IsZero(); o.Past && !o.From.Remote {
				return command.Usagef("--at: SRC is a local path, and local files have no versions")
			}
			return r.Session(c.Context(), a, func(s *client.Session) error {
				if err := checkWritable(c.Context(), s, o.To); err != nil {
					return err
				}
				o.Objects = transfer.WithSource(transfer.ForSession(s), client.OpenOptions{At: at})
				if o.DryRun && o.Past {
					return previewPast(c.Context(), a, s, o, at)
				}
				return copyWith(c.Context(), a, s, o)
			})
		},
	}
	c.Flags().BoolVar(&o.Delete, "delete", false, "remove files and objects that exist only in DST")
	c.Flags().BoolVarP(&o.DryRun, "dry-run", "n", false, "print what would be copied and removed, and change nothing")
	c.Flags().BoolVar(&o.Checksum, "checksum", false, "compare the content of large files even if their sizes and times match")
	files.add(c)
	addAt(c, "read SRC as it was at this `TIME`")
	addParallel(c, &o.Parallel)
	r.Add(a, c)
	r.AddLevels(c, true)
	addEncryption(c, &r, &o.NoEncrypt)
	return c
}

func mvCommand(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	o := transfer.Options{Move: true}
	c := &cobra.Command{
		Use:   "mv [-r] SRC DST",
		Short: "Rename an object, or all objects below a prefix",
		Long: `Rename the object SRC to DST. With -r, move all objects below the prefix SRC to the prefix DST.

A move is not atomic. Each object is copied with its metadata, and then the original is removed, so
both keys exist for a moment. If the original changes in between, it is not removed, and the exit
status is 1. Earlier versions stay with SRC.

Inside one bucket, the content of a large object is not copied. Between buckets, the content passes
through this machine. The bucket of DST must exist.

  # Rename one object
  foci mv docs/draft.txt docs/final.txt
  # Move everything below a prefix to another bucket
  foci mv -r pictures/2026 archive/pictures`,
		Args: command.UsageArgs(cobra.ExactArgs(2)),
		RunE: func(c *cobra.Command, args []string) (err error) {
			if err := checkParallel(o.Parallel); err != nil {
				return err
			}
			if o.From, o.To, err = transfer.ParseSides(remotePlace(args[0]), remotePlace(args[1])); err != nil {
				return err
			}
			return r.Session(c.Context(), a, func(s *client.Session) error {
				if err := checkWritable(c.Context(), s, o.From, o.To); err != nil {
					return err
				}
				if o.To.Bucket != o.From.Bucket { // A new bucket would lack the protections of the source.
					if err := requireTarget(c.Context(), s, o.To.Bucket); err != nil {
						return err
					}
				}
				o.Objects = transfer.ForSession(s)
				return runCopy(c.Context(), a, o, false)
			})
		},
	}
	c.Flags().BoolVarP(&o.Recursive, "recursive", "r", false, "move all objects below SRC")
	addParallel(c, &o.Parallel)
	r.Add(a, c)
	r.AddLevels(c, true)
	return c
}

// remotePlace adds the foci:// prefix if it is missing. It is for arguments that cannot be local
// paths.
func remotePlace(s string) string { return transfer.Scheme + command.WithoutScheme(s) }

// maxParallel bounds --parallel.
const maxParallel = 1024

func addParallel(c *cobra.Command, n *int) {
	c.Flags().IntVar(n, "parallel", 16, "number of files to transfer concurrently")
}

func checkParallel(n int) error {
	if n < 1 || n > maxParallel {
		return command.Usagef("--parallel %d: want 1 to %d", n, maxParallel)
	}
	return nil
}

// plannedChange is the output of foci sync --dry-run --json for one file.
type plannedChange struct {
	Path   string `json:"path"`
	Action string `json:"action"` // copy, update or remove
}

// printingPlan wraps onFile to print each action that a dry run would take.
func printingPlan(a *command.App, onFile func(transfer.Event)) func(transfer.Event) {
	return func(e transfer.Event) {
		onFile(e)
		if e.Err != nil || e.Skipped != "" || e.Same && !e.Updated {
			return
		}
		do := plannedChange{e.Path, "copy"}
		switch {
		case e.Removed:
			do.Action = "remove"
		case e.Updated:
			do.Action = "update"
		}
		_ = a.Print(do, func() error { return a.Line("%-6s %s", do.Action, command.Printable(do.Path)) }) // A write error recurs, and is reported, when the summary is printed.
	}
}

// requireTarget fails unless the target bucket of a move is known to exist. A credential that may only write to the bucket
// cannot check that, and is trusted.
func requireTarget(ctx context.Context, s *client.Session, bucket string) error {
	switch exists, err := s.BucketExists(ctx, bucket); {
	case exists, foci.KindOf(err) == foci.Denied:
		return nil
	case err != nil:
		return err
	}
	return &foci.Error{Kind: foci.NotFound, Where: "bucket " + bucket, Msg: "there is no such bucket", Fix: "correct the name, or run foci bucket create " + bucket}
}
