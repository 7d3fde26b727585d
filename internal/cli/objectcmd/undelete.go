package objectcmd

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
	"github.com/foci-store/foci/internal/operate/bulk"
)

const undeleteHelp = `Bring back each removed object KEY (bucket/key) of a versioned bucket, and print the ID of the version
that is current again. The command deletes the delete markers above the object's newest content.
An object that is not removed stays unchanged.

With -r, each KEY is a bucket or bucket/prefix, and every removed object below it comes back,
however long ago it was removed. To undo only recent changes, including overwrites, use foci cp -r
--at.

  # Bring back one object
  foci undelete docs/hello.txt
  # Bring back everything below a prefix
  foci undelete -r pictures/2026`

func undeleteCommand(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	var recursive bool
	c := &cobra.Command{
		Use:   "undelete [-r] KEY…",
		Short: "Bring back removed objects of a versioned bucket",
		Long:  undeleteHelp,
		Args:  command.UsageArgs(cobra.MinimumNArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			places, err := parsePlaces(args, recursive, "undelete")
			if err != nil {
				return err
			}
			restore := undelete
			if recursive {
				restore = undeleteBelow
			}
			return r.Session(c.Context(), a, func(s *client.Session) error {
				guard := transfer.NewGuard(s)
				for _, p := range places {
					if !isVersioned(s, p.Bucket) {
						return foci.Errorf(foci.Invalid, "bucket %s has no versioning, so it has no delete markers; foci cp --at restores content that is still kept as history", p.Bucket)
					}
					if err := restore(c.Context(), a, s, guard, p); err != nil {
						return err
					}
				}
				return nil
			})
		},
	}
	c.Flags().BoolVarP(&recursive, "recursive", "r", false, "bring back all removed objects below each KEY")
	r.Add(a, c)
	r.AddLevels(c, true)
	return c
}

// undeleteResult is the output of foci undelete --json for one object.
type undeleteResult struct {
	Key       string           `json:"key"`
	VersionID client.VersionID `json:"version_id"`
	Size      int64            `json:"size"`
}

func undelete(ctx context.Context, a *command.App, s *client.Session, guard *transfer.Guard, p transfer.Place) error {
	name := foci.Name{Bucket: p.Bucket, Key: p.Key}
	v, err := s.StatVersion(ctx, name, "")
	switch {
	case foci.KindOf(err) == foci.NotFound:
		return foci.Errorf(foci.NotFound, "%s has no versions; foci undelete -r brings back the objects below a prefix%s", command.Printable(name.String()), patternHint(name.Key))
	case err != nil:
		return err
	case !v.DeleteMarker:
		a.Message("%s is not removed, so nothing was changed", command.Printable(name.String()))
	default:
		if err := guard.Check(ctx, name, transfer.DeleteObjectVersion); err != nil {
			return err
		}
		if v, err = s.Undelete(ctx, name); err != nil {
			return err
		}
	}
	return a.Print(undeleteResult{name.String(), v.ID, v.Size}, func() error { return a.Line("%s", v.ID) })
}

// undeleteBelow undeletes every key below a prefix that has content under a current delete marker.
func undeleteBelow(ctx context.Context, a *command.App, s *client.Session, guard *transfer.Guard, p transfer.Place) error {
	if err := guard.Check(ctx, foci.Name{Bucket: p.Bucket}, transfer.ListBucketVersions); err != nil {
		return err
	}
	runner := guardedRunner(s, guard, p.Bucket, false)
	res, err := runner.Run(ctx, s.ListVersions(ctx, p.Bucket, client.ListVersionsOptions{Prefix: p.Prefix()}), bulk.UndeleteAll{})
	done := prefixResult{Prefix: p.Bucket + "/" + p.Prefix(), Objects: res.Objects, Bytes: res.Bytes}
	switch err := cmp.Or(err, res.Lock); {
	case err != nil:
		return fmt.Errorf("stopped after %s below %s; run the command again for the rest: %w", command.Plural(int(done.Objects), "object"), command.Printable(done.Prefix), err)
	case res.Denied > 0:
		return fmt.Errorf("%s came back, but the change was refused for %s: %w", command.Plural(int(done.Objects), "object"), command.Plural(int(res.Denied), "object"), res.Denial)
	case res.Listed == 0:
		return noneBelow(done.Prefix)
	}
	return a.Print(done, func() error {
		return a.Line("%s below %s undeleted", formatObjectTotals(done.Objects, done.Bytes), command.Printable(done.Prefix))
	})
}
