package clustercmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/backup/place"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/timearg"
)

// addAsOf adds the flag of the commands that only read a repository.
func (f *locationFlags) addAsOf(c *cobra.Command) {
	const usage = "read a repository in an S3 bucket with versioning as it was at this `TIME` of the store's clock, ignoring all later changes"
	c.Flags().Func("as-of", usage, func(text string) (err error) {
		f.asOf, err = parseStoreTime(text, time.Now())
		return err
	})
}

// maxStoreSkew is the largest difference between clocks that S3 stores accept.
const maxStoreSkew = 15 * time.Minute

// parseStoreTime is like [timearg.ParsePast], but allows for a store whose clock is ahead of this machine's clock.
func parseStoreTime(text string, now time.Time) (time.Time, error) {
	if t, err := timearg.Parse(text, now); err == nil && t.After(now) {
		if t, err := timearg.ParsePast(text, now.Add(maxStoreSkew)); err == nil {
			return t, nil
		}
	}
	return timearg.ParsePast(text, now)
}

// warnOfTampering prints a warning if the versions in a store suggest an attack, and reports whether it has done so.
func (f *locationFlags) warnOfTampering(ctx context.Context, at place.Location, access place.Access, isThorough bool) bool {
	hiding := place.HidingObject(ctx, at, access)
	if hiding != "" {
		f.app.Message("the object %s hides the repository's folder with that name, because MinIO lists only one of the two. "+
			"Delete every version of the object. If a version is locked, stop MinIO, and remove the file %s/%[1]s/xl.meta from each of its drives",
			command.Printable(hiding), at.S3.Bucket)
	}
	t := place.Suspect(ctx, at, access, isThorough)
	if t == nil {
		return hiding != ""
	}
	f.app.Message("the store's versions suggest that somebody has tampered with the repository: %s at %s. "+
		"To list, verify, extract or restore the repository as it was when backup %s had finished, give --as-of %s",
		command.Printable(t.Sign), command.FormatTime(t.Time), t.Backup, suggestedTime(t))
	return true
}

// suggestedTime returns a value for --as-of that includes the last good backup, and excludes the tampering. A time without a
// fraction includes its whole second, so the value has a fraction if the tampering began in that second.
func suggestedTime(t *repo.Tampering) string {
	if t.Finished.Unix() < t.Time.Unix() {
		return t.Finished.UTC().Format(time.RFC3339)
	}
	at := t.Finished.UTC()
	if at.Nanosecond() == 0 {
		at = at.Add(time.Nanosecond)
	}
	return at.Format(time.RFC3339Nano)
}
