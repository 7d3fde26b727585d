package cli

import (
	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/transfer"
)

func syncCommand(a *app) *cobra.Command {
	r := remoteFlags{each: true}
	o := transfer.Options{Sync: true}
	c := &cobra.Command{
		Use:   "sync SRC DST",
		Short: "Copy what differs between a folder and a prefix, in one direction",
		Long: `Copy the files below SRC that DST does not have, or has with other content. One of them is foci://bucket/prefix, the
other a local folder. Content is compared by size and hash; of files over 4 MiB, and of objects with appends, by size and time: they are
the same if DST is not older.

With --delete, what is below DST and not below SRC is removed. Nothing is removed after a folder could not be read, or while a
listing fails. Links and devices are left as they are.

  foci sync ~/pictures foci://pictures/2026 --dry-run
  foci sync ~/pictures foci://pictures/2026 --delete`,
		Args:              usageArgs(cobra.ExactArgs(2)),
		ValidArgsFunction: r.completePlaces,
		RunE: func(c *cobra.Command, args []string) (err error) {
			if err := checkParallel(o.Parallel); err != nil {
				return err
			}
			if o.From, o.To, err = transfer.ParseSides(args[0], args[1]); err != nil {
				return err
			}
			return r.session(c.Context(), a, func(s *client.Session) error {
				o.Objects = transfer.Through(s)
				return a.copy(c.Context(), o)
			})
		},
	}
	c.Flags().BoolVar(&o.Delete, "delete", false, "remove what only DST has")
	c.Flags().BoolVarP(&o.DryRun, "dry-run", "n", false, "print what would be copied and removed, and change nothing")
	addParallel(c, &o.Parallel)
	r.add(a, c)
	r.addLevels(c, true)
	return c
}

func mvCommand(a *app) *cobra.Command {
	r := remoteFlags{each: true}
	o := transfer.Options{Move: true}
	c := &cobra.Command{
		Use:   "mv [-r] SRC DST",
		Short: "Give objects other keys",
		Long: `Give the object SRC the key DST, or with -r all objects below the prefix SRC other keys below DST. The content passes
through this machine: an object is copied with its metadata, and then removed under its first key. For a moment both are there, and what is
written to SRC meanwhile may be lost. The history stays with SRC.

  foci mv docs/draft.txt docs/final.txt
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
				o.Objects = transfer.Through(s)
				return a.copy(c.Context(), o)
			})
		},
	}
	c.Flags().BoolVarP(&o.Recursive, "recursive", "r", false, "all objects below SRC")
	addParallel(c, &o.Parallel)
	r.add(a, c)
	r.addLevels(c, true)
	return c
}

// remotePlace lets a key stand without its scheme where nothing else can.
func remotePlace(s string) string { return transfer.Scheme + withoutScheme(s) }

// maxParallel bounds --parallel.
const maxParallel = 1024

func addParallel(c *cobra.Command, n *int) {
	c.Flags().IntVar(n, "parallel", 16, "how many files at a time")
}

func checkParallel(n int) error {
	if n < 1 || n > maxParallel {
		return usagef("--parallel %d: want 1 to %d", n, maxParallel)
	}
	return nil
}

// change is what sync --dry-run prints with --json.
type change struct {
	Path   string `json:"path"`
	Action string `json:"action"` // copy or remove
}

// planned prints what a copy would do.
func (a *app) planned(onFile func(transfer.Event)) func(transfer.Event) {
	return func(e transfer.Event) {
		onFile(e)
		if e.Err != nil || e.Skipped != "" {
			return
		}
		do := change{e.Path, "copy"}
		if e.Removed {
			do.Action = "remove"
		}
		_ = a.print(do, func() error { return a.line("%-6s %s", do.Action, printable(do.Path)) }) // the summary reports the same error
	}
}
