package cli

import (
	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/transfer"
)

const syncHelp = `Copy the files below SRC that are missing or different in DST. One side is foci://bucket/prefix, and
the other is a local folder or another prefix.

Files are compared by size and hash. Files over 4 MiB and objects with appends are compared by size
and time instead: they count as equal if the sizes match and DST is not older. In a versioned bucket,
objects of up to 4 MiB are read and compared byte by byte.

With --encrypt, an object in DST also counts as different unless it is encrypted under that key.

With --delete, files that exist only in DST are removed. Nothing is removed once a folder cannot be
read or a listing fails. Links and devices are left untouched.

With --at, SRC is read as it was at that time, and a newer DST does not count as equal. DST may then
be the same prefix as SRC. A key whose retained history does not reach back that far is an error,
and is neither copied nor removed.

` + atHelp + `

  # Preview what would be uploaded
  foci sync ~/pictures foci://pictures/2026 --dry-run
  # Make the prefix mirror the folder
  foci sync ~/pictures foci://pictures/2026 --delete
  # Undo all changes to a bucket in the last two hours
  foci sync foci://www foci://www --at "2h ago" --delete`

func syncCommand(a *app) *cobra.Command {
	r := remoteFlags{timeoutPerOperation: true}
	o := transfer.Options{Sync: true}
	c := &cobra.Command{
		Use:               "sync SRC DST",
		Short:             "Copy new and changed files to, from or within the store",
		Long:              syncHelp,
		Args:              usageArgs(cobra.ExactArgs(2)),
		ValidArgsFunction: r.completePlaces,
		RunE: func(c *cobra.Command, args []string) (err error) {
			if err := checkParallel(o.Parallel); err != nil {
				return err
			}
			if o.From, o.To, err = transfer.ParseSides(args[0], args[1]); err != nil {
				return err
			}
			if err := r.checkEncrypt(o.To); err != nil {
				return err
			}
			o.Encryption = r.encrypt.Encryption
			at, err := parseAt(c)
			if err != nil {
				return err
			}
			if o.Past = !at.IsZero(); o.Past && !o.From.Remote {
				return usagef("--at: SRC is a local path, and local files have no versions")
			}
			return r.session(c.Context(), a, func(s *client.Session) error {
				if err := checkWritable(c.Context(), s, o.To); err != nil {
					return err
				}
				o.Objects = transfer.WithSource(transfer.ForSession(s), client.OpenOptions{At: at})
				return a.copy(c.Context(), o)
			})
		},
	}
	c.Flags().BoolVar(&o.Delete, "delete", false, "remove files and objects that exist only in DST")
	c.Flags().BoolVarP(&o.DryRun, "dry-run", "n", false, "print what would be copied and removed, and change nothing")
	addAt(c, "read SRC as it was at this `TIME`")
	addParallel(c, &o.Parallel)
	r.add(a, c)
	r.addLevels(c, true)
	r.addEncrypt(c)
	return c
}

func mvCommand(a *app) *cobra.Command {
	r := remoteFlags{timeoutPerOperation: true}
	o := transfer.Options{Move: true}
	c := &cobra.Command{
		Use:   "mv [-r] SRC DST",
		Short: "Rename an object, or all objects below a prefix",
		Long: `Rename the object SRC to DST. With -r, move all objects below the prefix SRC to the prefix DST.

A move is not atomic. Each object is copied with its metadata, and then the original is removed, so
both keys exist for a moment. If the original changes in between, it is not removed, and the exit
status is 1. Earlier versions stay with SRC.

Inside one bucket, the content of a large object is not copied. Between buckets, the content passes
through this machine.

  # Rename one object
  foci mv docs/draft.txt docs/final.txt
  # Move everything below a prefix to another bucket
  foci mv -r pictures/2026 archive/pictures`,
		Args: usageArgs(cobra.ExactArgs(2)),
		RunE: func(c *cobra.Command, args []string) (err error) {
			if err := checkParallel(o.Parallel); err != nil {
				return err
			}
			if o.From, o.To, err = transfer.ParseSides(remotePlace(args[0]), remotePlace(args[1])); err != nil {
				return err
			}
			return r.session(c.Context(), a, func(s *client.Session) error {
				if err := checkWritable(c.Context(), s, o.From, o.To); err != nil {
					return err
				}
				o.Objects = transfer.ForSession(s)
				return a.copy(c.Context(), o)
			})
		},
	}
	c.Flags().BoolVarP(&o.Recursive, "recursive", "r", false, "move all objects below SRC")
	addParallel(c, &o.Parallel)
	r.add(a, c)
	r.addLevels(c, true)
	return c
}

// remotePlace adds the foci:// prefix if it is missing. It is for arguments that cannot be local
// paths.
func remotePlace(s string) string { return transfer.Scheme + withoutScheme(s) }

// maxParallel bounds --parallel.
const maxParallel = 1024

func addParallel(c *cobra.Command, n *int) {
	c.Flags().IntVar(n, "parallel", 16, "number of files to transfer concurrently")
}

func checkParallel(n int) error {
	if n < 1 || n > maxParallel {
		return usagef("--parallel %d: want 1 to %d", n, maxParallel)
	}
	return nil
}

// plannedChange is the output of foci sync --dry-run --json for one file.
type plannedChange struct {
	Path   string `json:"path"`
	Action string `json:"action"` // copy or remove
}

// printingPlan wraps onFile to print each action that a dry run would take.
func (a *app) printingPlan(onFile func(transfer.Event)) func(transfer.Event) {
	return func(e transfer.Event) {
		onFile(e)
		if e.Err != nil || e.Skipped != "" {
			return
		}
		do := plannedChange{e.Path, "copy"}
		if e.Removed {
			do.Action = "remove"
		}
		_ = a.print(do, func() error { return a.line("%-6s %s", do.Action, printable(do.Path)) }) // A write error recurs, and is reported, when the summary is printed.
	}
}
