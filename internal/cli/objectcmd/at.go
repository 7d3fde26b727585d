package objectcmd

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/timearg"
	"github.com/foci-store/foci/internal/cli/transfer"
	"github.com/foci-store/foci/internal/operate/bulk"
)

// addAt defines the flag --at on c.
func addAt(c *cobra.Command, help string) {
	c.Flags().String("at", "", help+`, such as "2h ago"; see foci help times`)
}

// parseAt returns the value of --at, or the zero time if the flag was not given. It refuses a time
// in the future.
func parseAt(c *cobra.Command) (time.Time, error) {
	f := c.Flags().Lookup("at")
	if !f.Changed {
		return time.Time{}, nil
	}
	t, err := timearg.ParsePast(f.Value.String(), time.Now())
	if err != nil {
		return t, command.Usagef("--at %w", err)
	}
	return t, nil
}

// previewPast runs the dry run of a sync from an earlier time, and then names the newest change that the source includes.
func previewPast(ctx context.Context, a *command.App, s *client.Session, o transfer.Options, at time.Time) error {
	failed := runCopy(ctx, a, o, false)
	if failed != nil && !errors.Is(failed, command.ErrReported) || ctx.Err() != nil {
		return failed
	}
	newest, err := newestChange(ctx, s, o.From.Bucket, keyFilter{Filter: o.Filter, prefix: o.From.Prefix()}, at)
	if err != nil {
		return err
	}
	if newest.Key != "" {
		a.Message("the newest change that --at includes is from %s, to %s", command.FormatTime(newest.Time), command.Printable(o.From.Bucket+"/"+newest.Key))
	}
	return failed
}

// newestChange finds the newest write or removal of a selected key that is not later than the given time.
func newestChange(ctx context.Context, s *client.Session, bucket string, filter keyFilter, at time.Time) (newest bulk.Newest, err error) {
	if isVersioned(s, bucket) {
		versions := filter.versions(s.ListVersions(ctx, bucket, client.ListVersionsOptions{Prefix: filter.prefix}))
		res, err := new(bulk.Runner).Run(ctx, versions, bulk.FindNewest{At: at})
		return res.Newest, err
	}
	// A listing of the earlier time omits the keys that were removed, so their tombstones need a second listing.
	for _, o := range []client.ListOptions{{Prefix: filter.prefix, At: at}, {Prefix: filter.prefix, Removed: true}} {
		for item, err := range filter.items(s.List(ctx, bucket, o)) {
			switch {
			case err == nil:
				newest.Include(item.Key, modified(item.Version), at)
			case item.Key == "": // The dry run has already reported the errors of single keys.
				return newest, err
			}
		}
	}
	return newest, nil
}
