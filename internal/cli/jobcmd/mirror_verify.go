package jobcmd

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/jobs/mirror"
	"github.com/foci-store/foci/internal/remote/job"
)

const mirrorVerifyHelp = `Compare a mirror's bucket with its destination: all versions, delete markers, tags and locks. The
command runs on this machine, which must be able to reach the destination. Each line has the kind of
difference, the version ID, the key and an explanation. The kinds are:

  missing  the destination lacks a version or a delete marker
  differs  the content, the tags, the lock or the current version differ
  kept     the source has deleted something that the destination keeps
  foreign  the destination has data that this mirror did not write
  skipped  the mirror leaves out an encrypted version (--skip-encrypted), or the store has no tags

The exit status is 1 if something is missing or differs. A change that is still on its way to the
destination counts as missing.

  # Compare the versions
  foci mirror verify photos
  # Also download and compare all content
  foci mirror verify photos --content
  # Make the mirror copy everything that is missing, and then compare
  foci mirror verify photos --repair`

func mirrorVerify(a *command.App) *cobra.Command {
	var content, repair bool
	c := &cobra.Command{
		Use: "verify NAME", Short: "Compare a bucket with its mirror", Long: mirrorVerifyHelp,
	}
	c.Flags().BoolVar(&content, "content", false, "also read the content on both sides and compare it")
	c.Flags().BoolVar(&repair, "repair", false, "first make the mirror compare the whole bucket and copy what is missing")
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		return withMirrors(c, r, func(ctx context.Context, admin mirror.Admin, jobs job.Store) error {
			if repair {
				if err := repairMirror(ctx, a, jobs, args[0]); err != nil {
					return err
				}
			}
			return verifyMirror(ctx, a, admin, args[0], content)
		})
	})
}

// repairMirror asks for a comparison, and waits until it has ended. It does not wait for the keys whose copies keep
// failing.
func repairMirror(ctx context.Context, a *command.App, jobs job.Store, name string) error {
	j, err := jobs.Get(ctx, name)
	if err == nil {
		_, err = mirror.SpecOf(&j)
	}
	if err == nil && !j.Paused {
		err = jobs.Compare(ctx, name)
	}
	if err != nil {
		return err
	}
	defer a.Waiting("waiting until the mirror has compared the bucket")()
	poll := time.NewTicker(200 * time.Millisecond)
	defer poll.Stop()
	for {
		switch s, err := jobs.Status(ctx, name); {
		case err != nil:
			return err
		case s.Health == job.Paused:
			return &foci.Error{Kind: foci.Invalid, Where: "mirror " + name, Msg: "a paused mirror repairs nothing", Fix: "run foci mirror resume"}
		case s.Through.After(s.Job.CompareAsked), s.Kind == job.Mirror && !s.State.CompareSeen.Before(s.Job.CompareAsked) && s.Comparing == "":
			return nil
		case s.Health == job.Stuck && (s.State.Problem != "" || s.Node == ""):
			return &foci.Error{Kind: foci.NotReady, Where: "mirror " + name, Msg: "the mirror is stuck: " + s.Reason}
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func verifyMirror(ctx context.Context, a *command.App, admin mirror.Admin, name string, content bool) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	n := map[mirror.DifferenceKind]int{}
	keys, err := admin.Verify(ctx, name, content, func(d mirror.Difference) {
		n[d.Kind]++
		if err := a.Print(d, func() error {
			return a.Line("%-7s  %s  %s: %s", d.Kind, command.Printable(cmp.Or(d.Version, "-")), command.Printable(d.Key), command.EscapeText(d.Detail))
		}); err != nil {
			cancel(err)
		}
	})
	if err := cmp.Or(context.Cause(ctx), err); err != nil {
		return err
	}
	text := fmt.Sprintf("%d missing, %d different, %d kept, %d foreign, %d skipped", n[mirror.Missing], n[mirror.Differs], n[mirror.Kept], n[mirror.Foreign], n[mirror.Skipped])
	if keys > 0 {
		text = "compared " + display.Plural(keys, "key") + ": " + text
	}
	if n[mirror.Missing]+n[mirror.Differs] > 0 {
		return &foci.Error{Kind: foci.NotReady, Msg: text, Fix: "run foci mirror show " + name + " for the lag and the failing keys, or verify again with --repair"}
	}
	if a.JSON {
		return nil
	}
	return a.Line("%s", text)
}
