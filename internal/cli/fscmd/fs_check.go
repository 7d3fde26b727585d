package fscmd

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/filesys/fscheck"
	"github.com/foci-store/foci/internal/server/settings"
)

const fsCheckHelp = `Verify a file system's directories and inodes, and check that every block exists. The command lists the
damaged paths, and then exits with status 1. It does not repair damage. You need no check after a crash.

The file system may be in use. The command needs the rights to read and to write its bucket, and copies
the metadata to $TMPDIR.

--reclaim frees leaked blocks and empties the trash, so a deleted file becomes unreadable on other hosts
that still have it open. Use --recover-silent only if you know that a mount is dead, because the mount
loses its locks and its unflushed changes.

  # Verify the file system home
  foci fs check home
  # Also free the space of deleted files now
  foci fs check home --reclaim
  # After a host has crashed, let the waiting snapshots and backups continue
  foci fs check home --recover-silent`

func fsCheck(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	var o fscheck.Options
	c := &cobra.Command{
		Use:   "check NAME",
		Short: "Verify a file system and report leaked blocks",
		Long:  fsCheckHelp,
		RunE: fileSystemArg(&r, func(ctx context.Context, cl *client.Client, name string) error {
			if r.TimeoutGiven {
				o.Patience = r.Timeout
			}
			o.Waiting = explainWait(a, o.RecoverSilent)
			waited := a.Waiting("checking file system " + name)
			report, err := fscheck.Check(ctx, cl, name, o)
			if waited(); err != nil {
				return err
			}
			if err := a.Print(report, func() error { return printCheck(a, report) }); err != nil || report.Damage == 0 {
				return err
			}
			e := &foci.Error{
				Kind: foci.Corrupt, Where: "file system " + name, Msg: "the check found " + command.Plural(int(report.Damage), "problem"),
				Fix: "copy the intact files to a new file system, and restore the others from a backup",
			}
			if report.Problems[0].Kind == fscheck.IncompleteSnapshot { // Snapshots are checked only if the tree is intact.
				e.Fix = "the current files are intact; remove the listed snapshots with foci fs snapshot rm"
			}
			if o.Reclaim {
				e.Msg += ", so nothing was reclaimed"
			}
			return e
		}),
	}
	c.Flags().BoolVar(&o.Reclaim, "reclaim", false, "delete leaked data, free the space of holes, and empty the trash without waiting for the grace period")
	c.Flags().BoolVar(&o.RecoverSilent, "recover-silent", false, "treat a mount as dead after one lease TTL of silence")
	r.Add(a, c)
	return c
}

// explainWait returns a function that prints each reason for a wait once.
func explainWait(a *command.App, recoverSilent bool) func(reason string) {
	advice := "; if that mount is dead, add --recover-silent"
	if recoverSilent {
		advice = ""
	}
	printed := map[string]bool{}
	return func(reason string) {
		if !printed[reason] {
			printed[reason] = true
			a.Message("%s%s", reason, advice)
		}
	}
}

func printCheck(a *command.App, r *fscheck.Report) error {
	for _, p := range r.Problems {
		text := p.Detail
		switch {
		case p.Path == "":
			text = "object " + command.Printable(p.Key) + ": " + text
		case p.Key == "":
			text = command.Printable(p.Path) + ": " + text
		default:
			text = fmt.Sprintf("%s: %s (object %s)", command.Printable(p.Path), text, command.Printable(p.Key))
		}
		if err := a.Line("%s", text); err != nil {
			return err
		}
	}
	result, suffix := "clean", ""
	switch {
	case r.Incomplete:
		return a.Line("the tree was not checked, because this damage prevents pausing the mounts")
	case r.Damage > int64(len(r.Problems)):
		result = fmt.Sprintf("damaged; the first %d problems are listed", len(r.Problems))
	case r.Damage > 0:
		result = "damaged"
	case r.Reclaimed:
		suffix = ", reclaimed"
	case r.HasLeaks():
		a.Message("run foci fs check %s --reclaim to delete the leaks", r.Name)
	}
	return a.Columns([][]string{
		{"file system", r.Name},
		{"directories", strconv.FormatInt(r.Directories, 10)},
		{"files", fmt.Sprintf("%d (%v in %s)", r.Files, settings.Size(r.Bytes), command.Plural(int(r.Blocks), "block"))},
		{"sparse", fmt.Sprintf("%s (%v unused)", command.Plural(int(r.SparseBlocks), "block"), settings.Size(r.UnusedBytes))},
		{"snapshots", fmt.Sprintf("%d (%v in %s)", r.Snapshots, settings.Size(r.SnapshotBytes), command.Plural(int(r.SnapshotBlocks), "block"))},
		{"trash", fmt.Sprintf("%s (%v)%s", command.Plural(int(r.TrashBlocks), "block"), settings.Size(r.TrashBytes), suffix)},
		{"leaked", fmt.Sprintf("%s (%v), %s, %s%s", command.Plural(int(r.LeakedBlocks), "block"), settings.Size(r.LeakedBytes),
			command.Plural(int(r.LeakedPages), "page"), command.Plural(int(r.LeakedInodes), "inode"), suffix)},
		{"mounts paused", command.FormatAge(r.Paused)},
		{"result", result},
	})
}
