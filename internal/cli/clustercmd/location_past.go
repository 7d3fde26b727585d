package clustercmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/backup/place"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/timearg"
)

// addAsOf adds the flag of the commands that only read a repository.
func (f *locationFlags) addAsOf(c *cobra.Command) {
	const usage = "read a repository in an S3 bucket with versioning as it was at this `TIME` of the store's clock, ignoring all later changes"
	c.Flags().Func("as-of", usage, func(text string) (err error) {
		f.asOf, err = timearg.Parse(text, time.Now()) // The store's clock may be ahead of this machine's clock.
		return err
	})
}

// warnOfTampering prints a warning if the versions in a store suggest an attack, and reports whether it has done so.
func (f *locationFlags) warnOfTampering(ctx context.Context, at place.Location, access place.Access, isThorough bool) bool {
	t := place.Suspect(ctx, at, access, isThorough)
	if t == nil {
		return false
	}
	f.app.Message("the store's versions suggest that somebody has tampered with the repository: %s at %s. "+
		"To list, verify, extract or restore the repository as it was when backup %s had finished, give --as-of %s",
		command.Printable(t.Sign), command.FormatTime(t.Time), t.Backup, exactTime(t.Finished))
	return true
}

// exactTime formats a time with a fraction of a second, because an attack may begin in the second in which a backup ends.
func exactTime(t time.Time) string {
	if t.Nanosecond() == 0 {
		return t.UTC().Format("2006-01-02T15:04:05.000Z")
	}
	return t.UTC().Format(time.RFC3339Nano)
}
