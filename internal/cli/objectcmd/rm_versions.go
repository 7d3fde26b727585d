package objectcmd

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
	"github.com/foci-store/foci/internal/operate/bulk"
	"github.com/foci-store/foci/internal/server/settings"
)

// removeVersion removes one version of an object.
func removeVersion(ctx context.Context, a *command.App, r *command.Remote, name foci.Name, version string) error {
	of, err := parseVersionID(version)
	if err != nil {
		return err
	}
	return guardedSession(ctx, a, r, name, deletingVersions(r.BypassGovernance), func(s *client.Session) error {
		if of.VersionID == "" && !isVersioned(s, name.Bucket) {
			v, err := s.Void(ctx, name, of.Version)
			if err != nil {
				return err
			}
			return printRemoval(a, removeResult{Key: name.String(), Version: v.String()})
		}
		v, err := deleteVersion(ctx, s, name, of)
		if err != nil {
			return err
		}
		return printRemoval(a, removeResult{Key: name.String(), Version: v.Cursor.String(), VersionID: v.ID, DeleteMarker: v.DeleteMarker})
	})
}

// deleteVersion deletes the null version, or a version in a versioned bucket. It deletes by ID with Void,
// which refuses the ID of an append.
func deleteVersion(ctx context.Context, s *client.Session, name foci.Name, of client.OpenOptions) (client.ObjectVersion, error) {
	if of.VersionID != "" {
		return s.DeleteVersion(ctx, name, of.VersionID)
	}
	id := client.VersionID(of.Version.String())
	v, err := s.StatVersion(ctx, name, id)
	if foci.KindOf(err) == foci.NotFound { // An interrupted deletion may have to be finished.
		return s.DeleteVersion(ctx, name, id)
	}
	if err == nil {
		_, err = s.Void(ctx, name, of.Version)
	}
	return v, err
}

// purgeResult is the output of foci rm --json with --versions or --old-versions, for one key or prefix.
type purgeResult struct {
	Key      string `json:"key,omitempty"`
	Prefix   string `json:"prefix,omitempty"`
	Objects  int64  `json:"objects"`
	Versions int64  `json:"versions"` // Versions includes delete markers.
	Bytes    int64  `json:"bytes"`
}

func (p purgeResult) with(t bulk.Totals) purgeResult {
	p.Objects, p.Versions, p.Bytes = t.Objects, t.Versions, t.Bytes
	return p
}

func (p purgeResult) text() string {
	what := command.Printable(p.Key)
	if p.Key == "" {
		what = command.Plural(int(p.Objects), "object") + " below " + command.Printable(p.Prefix)
	}
	return fmt.Sprintf("%s (%v) of %s", command.Plural(int(p.Versions), "version"), settings.Size(p.Bytes), what)
}

// purge deletes all versions, or only the old versions, of one key or of all keys below a prefix.
func purge(ctx context.Context, a *command.App, s *client.Session, guard *transfer.Guard, p transfer.Place, filter keyFilter, o removeOptions) error {
	name := foci.Name{Bucket: p.Bucket, Key: p.Key}
	target, versions := purgeResult{Key: name.String()}, func() iter.Seq2[client.ObjectVersion, error] { return s.Versions(ctx, name) }
	none := foci.Errorf(foci.NotFound, "%s has no versions; foci rm -r %s removes the versions below a prefix", command.Printable(target.Key), o.flag())
	if o.recursive {
		target, none = purgeResult{Prefix: p.Bucket + "/" + p.Prefix()}, filter.noneSelected(p.Bucket)
		versions = func() iter.Seq2[client.ObjectVersion, error] {
			return filter.versions(s.ListVersions(ctx, p.Bucket, client.ListVersionsOptions{Prefix: p.Prefix()}))
		}
	}
	var task bulk.Task = bulk.PurgeAll{}
	if o.oldVersions {
		task = bulk.PurgeOld{ReplacedBy: time.Now()}
	}
	if !o.yes {
		plan, err := guardedRunner(s, guard, p.Bucket, true).Run(ctx, versions(), task)
		switch {
		case err != nil:
			return err
		case plan.Listed == 0:
			return none
		case plan.Versions == 0 && plan.Denied > 0:
			return plan.Denial
		case plan.Versions == 0:
			return printPurge(a, target)
		}
		question := "This permanently deletes " + target.with(plan.Totals).text()
		if plan.Removed > 0 {
			question += ", including the last content of " + command.Plural(int(plan.Removed), "removed object")
		}
		if err := a.Confirm(ctx, question); err != nil {
			return err
		}
	}
	res, err := guardedRunner(s, guard, p.Bucket, false).Run(ctx, versions(), task)
	done := target.with(res.Totals)
	switch {
	case err != nil:
		return fmt.Errorf("stopped after %s; run the command again for the rest: %w", done.text(), err)
	case res.Listed == 0:
		return none
	case res.Denied > 0:
		return fmt.Errorf("%s were deleted, but the deletion was refused for %s: %w", done.text(), command.Plural(int(res.Denied), "object"), res.Denial)
	case res.Damaged > 0:
		return fmt.Errorf("%s were deleted, but a damaged current version kept the old versions of %s: %w", done.text(), command.Plural(int(res.Damaged), "object"), res.Damage)
	case res.Locked > 0 && o.oldVersions:
		return fmt.Errorf("%s were deleted, but object lock kept old versions of %s: %w", done.text(), command.Plural(int(res.Locked), "object"), res.Lock)
	case res.Locked > 0:
		return fmt.Errorf("object lock kept versions of %d of %s, and the other objects were deleted: %w", res.Locked, command.Plural(int(res.Listed), "object"), res.Lock)
	}
	return printPurge(a, done)
}

func printPurge(a *command.App, done purgeResult) error {
	return a.Print(done, func() error { return a.Line("%s deleted", done.text()) })
}
