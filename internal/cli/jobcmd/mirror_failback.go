package jobcmd

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/jobs/mirror"
	"github.com/foci-store/foci/internal/remote/job"
)

const mirrorFailbackHelp = `Fetch the changes that were made at a mirror's destination after a failover or a restore. Pause the
mirror, and run the command against the mirror's own cluster. Run it once more after the applications
have stopped, and then resume the mirror. In a new cluster, also name the destination.

A destination that has lost data looks as if its users had deleted that data. With --delete, the command
therefore lists each deletion in a line that begins with "review". Remove the lines that you do not
accept, and pass the file to --confirm.

The exit status is 1 if a key has failed, has a conflict or needs a review.

  # List what would change
  foci mirror failback photos --delete --dry-run
  # Fetch the changes, and list the deletions for a review
  foci mirror failback photos --delete > review.txt
  # Apply the reviewed deletions
  foci mirror failback photos --delete --confirm review.txt
  # Fill a new cluster from the second site
  foci mirror failback photos site-b`

func mirrorFailback(a *command.App) *cobra.Command {
	var o mirror.FailbackOptions
	var confirm string
	c := &cobra.Command{
		Use: "failback NAME [DESTINATION[/BUCKET]]", Short: "Fetch the changes that were made at the destination", Long: mirrorFailbackHelp,
	}
	f := c.Flags()
	f.BoolVarP(&o.DryRun, "dry-run", "n", false, "list the changes, and change nothing")
	f.BoolVar(&o.Delete, "delete", false, "also follow permanent deletions, replaced tags and weakened locks, once they are confirmed")
	f.StringVar(&confirm, "confirm", "", "apply the changes whose review lines are in this `file`")
	f.BoolVar(&o.Overwrite, "overwrite", false, "take the destination's content if both sides have changed an object")
	f.BoolVar(&o.AllowPlaintext, "allow-plaintext", false, "store encrypted objects in plain text if this cluster has no master key for them")
	f.BoolVar(&o.OpaqueETags, "opaque-etags", false, "accept content that does not match its ETag, for an S3 store whose ETags are not MD5 sums")
	f.StringVar(&o.Prefix, "prefix", "", "in a new cluster, fetch only the keys that begin with this text, and give the new mirror this prefix")
	f.IntVar(&o.Parallel, "parallel", mirror.DefaultParallel, "number of keys to fetch concurrently")
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, args []string) (err error) {
		if o.Parallel < 1 || o.Parallel > maxImportParallel {
			return command.Usagef("--parallel %d: want 1 to %d", o.Parallel, maxImportParallel)
		}
		if len(args) == 2 {
			if o.Destination, o.Bucket, err = parseMirrorTarget(args[1], args[0]); err != nil {
				return command.Usage(err)
			}
		}
		if c.Flags().Changed("confirm") {
			if !o.Delete {
				return command.Usagef("--confirm needs --delete")
			}
			ids, err := readConfirmed(confirm)
			if err != nil {
				return command.Usage(fmt.Errorf("--confirm %s: %w", confirm, err))
			}
			o.Confirmed = func(id string) bool { return ids[id] }
		}
		return withMirrors(c, r, func(ctx context.Context, admin mirror.Admin, _ job.Store) error {
			return failBack(ctx, a, admin, args[0], &o)
		})
	})
}

// failbackResult is the last line of the output of foci mirror failback --json.
type failbackResult struct {
	Kind      string `json:"kind"` // Kind is "summary".
	Fetched   int    `json:"fetched"`
	Updated   int    `json:"updated"`
	Removed   int    `json:"removed"`
	Kept      int    `json:"kept"`
	Unsent    int    `json:"unsent"`
	Review    int    `json:"review"`
	Conflicts int    `json:"conflicts"`
	Failed    int    `json:"failed"`
	DryRun    bool   `json:"dry_run,omitempty"`
}

func (r *failbackResult) text() string {
	text := fmt.Sprintf("%d fetched, %d updated, %d removed, %d kept, %d unsent, %d to review, %s, %d failed",
		r.Fetched, r.Updated, r.Removed, r.Kept, r.Unsent, r.Review, command.Plural(r.Conflicts, "conflict"), r.Failed)
	if r.DryRun {
		return "dry run, nothing was changed; " + text
	}
	return text
}

func failBack(ctx context.Context, a *command.App, admin mirror.Admin, name string, o *mirror.FailbackOptions) error {
	n := map[mirror.FindingKind]int{}
	var printErr error
	o.Report = func(f mirror.Finding) {
		n[f.Kind]++
		if routine := f.Kind == mirror.Fetched || f.Kind == mirror.Updated; !routine || a.Verbose || o.DryRun {
			printErr = cmp.Or(printErr, a.Print(f, func() error { return a.Line("%s", formatFinding(&f)) }))
		}
	}
	if err := admin.Failback(ctx, name, o); err != nil {
		return err
	}
	result := failbackResult{
		Kind: "summary", Fetched: n[mirror.Fetched], Updated: n[mirror.Updated], Removed: n[mirror.Removed], Kept: n[mirror.Retained],
		Unsent: n[mirror.Unsent], Review: n[mirror.Review], Conflicts: n[mirror.Conflict], Failed: n[mirror.Failed], DryRun: o.DryRun,
	}
	if err := cmp.Or(printErr, a.Print(result, func() error { return a.Line("%s", result.text()) })); err != nil {
		return err
	}
	if result.Conflicts+result.Failed > 0 {
		return &foci.Error{Kind: foci.NotReady, Where: "mirror " + name, Msg: "the failback is incomplete", Fix: "resolve the conflicts and failures, and run the command again"}
	}
	if result.Review > 0 {
		return &foci.Error{
			Kind: foci.NotReady, Where: "mirror " + name,
			Msg: "some changes would discard data in this cluster, and the destination may have lost that data by accident",
			Fix: "save the review lines that you accept in a file, and add --confirm FILE; to keep the data, leave out --delete",
		}
	}
	if !o.DryRun {
		a.Message("if the applications had stopped writing to the destination before this run, continue with foci mirror resume %s", name)
	}
	return nil
}

func formatFinding(f *mirror.Finding) string {
	text := command.Printable(f.Key)
	if f.Version != "" {
		text += " " + command.Printable(f.Version)
	}
	if text != "" && f.Detail != "" {
		text += ": "
	}
	if f.ID != "" {
		text = f.ID + "  " + text
	}
	return fmt.Sprintf("%-8s  %s%s", f.Kind, text, command.EscapeText(f.Detail))
}

const mirrorResyncHelp = `Make a mirror compare its whole bucket with the destination, and copy everything that is missing. If
the destination's bucket is gone, as in a rebuilt site, the command first creates it like the source's
bucket. The command does not wait for the copies; use foci mirror wait.

  # Fill a rebuilt destination
  foci mirror resync photos
  # Also replace what others have written to the destination so far
  foci mirror resync photos --overwrite`

const overwriteUsage = "replace the changes that were made at the destination; with the mirror's option --delete, they are deleted permanently"

func mirrorResync(a *command.App) *cobra.Command {
	var overwrite bool
	c := &cobra.Command{
		Use: "resync NAME", Short: "Copy everything that the destination lacks", Long: mirrorResyncHelp,
	}
	c.Flags().BoolVar(&overwrite, "overwrite", false, overwriteUsage)
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		return withMirrors(c, r, func(ctx context.Context, admin mirror.Admin, jobs job.Store) error {
			notes, err := admin.Resync(ctx, args[0], overwrite)
			for _, note := range notes {
				a.Message("%s", note)
			}
			if err != nil {
				return err
			}
			s, err := jobs.Status(ctx, args[0])
			if err != nil {
				return err
			}
			if s.Health == job.Paused {
				return printJob(a, &s, "will compare all keys when it is resumed")
			}
			return printJob(a, &s, "comparing all keys")
		})
	})
}
