package cli

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/settings"
	"github.com/foci-store/foci/internal/cli/transfer"
)

// removeVersion removes one version of an object.
func (a *app) removeVersion(ctx context.Context, r *remoteFlags, name foci.Name, version string) error {
	of, err := parseVersionID(version)
	if err != nil {
		return err
	}
	return r.session(ctx, a, func(s *client.Session) error {
		if of.VersionID == "" && !isVersioned(s, name.Bucket) {
			v, err := s.Void(ctx, name, of.Version)
			if err != nil {
				return err
			}
			return a.printRemoval(removeResult{Key: name.String(), Version: v.String()})
		}
		v, err := s.DeleteVersion(ctx, name, cmp.Or(of.VersionID, client.VersionID(of.Version.String())))
		if err != nil {
			return err
		}
		return a.printRemoval(removeResult{Key: name.String(), Version: v.Cursor.String(), VersionID: v.ID, DeleteMarker: v.DeleteMarker})
	})
}

// purgeResult is the output of foci rm --versions --json for one key or prefix.
type purgeResult struct {
	Key      string `json:"key,omitempty"`
	Prefix   string `json:"prefix,omitempty"`
	Objects  int64  `json:"objects"`
	Versions int64  `json:"versions"` // Versions includes delete markers.
	Bytes    int64  `json:"bytes"`

	lastKey string
}

// count adds a version to the totals, and reports whether it is the first version of its key.
func (p *purgeResult) count(v *client.ObjectVersion) (first bool) {
	if first = v.Key != p.lastKey; first {
		p.Objects++
	}
	p.lastKey, p.Versions, p.Bytes = v.Key, p.Versions+1, p.Bytes+v.Size
	return first
}

func (p *purgeResult) text() string {
	what := printable(p.Key)
	if p.Key == "" {
		what = plural(int(p.Objects), "object") + " below " + printable(p.Prefix)
	}
	return fmt.Sprintf("%s (%v) of %s", plural(int(p.Versions), "version"), settings.Size(p.Bytes), what)
}

// purge deletes all versions of one key or, if recursive is set, of all keys below a prefix.
func (a *app) purge(ctx context.Context, s *client.Session, p transfer.Place, recursive, yes bool) error {
	name := foci.Name{Bucket: p.Bucket, Key: p.Key}
	done := purgeResult{Key: name.String()}
	versions := func(ctx context.Context) iter.Seq2[client.ObjectVersion, error] { return s.Versions(ctx, name) }
	none := foci.Errorf(foci.NotFound, "%s has no versions; foci rm -r --versions removes the versions below a prefix", printable(done.Key))
	if recursive {
		done = purgeResult{Prefix: p.Bucket + "/" + p.Prefix()}
		versions = func(ctx context.Context) iter.Seq2[client.ObjectVersion, error] {
			return s.ListVersions(ctx, p.Bucket, client.ListVersionsOptions{Prefix: p.Prefix()})
		}
		none = noneBelow(done.Prefix)
	}
	if !yes {
		planned := done
		for v, err := range versions(ctx) {
			if err != nil {
				return err
			}
			planned.count(&v)
		}
		if planned.Versions == 0 {
			return none
		}
		if err := a.confirm(ctx, "This permanently deletes "+planned.text()); err != nil {
			return err
		}
	}
	g, deleting := errgroup.WithContext(ctx)
	g.SetLimit(maxRemovals)
	listed := deleteListed(deleting, g, s, p.Bucket, versions(deleting), &done)
	switch err := cmp.Or(g.Wait(), listed); {
	case err != nil:
		return fmt.Errorf("at most %s were deleted: %w", done.text(), err)
	case done.Versions == 0:
		return none
	}
	return a.print(done, func() error { return a.line("%s deleted", done.text()) })
}

// maxPendingVersions is how many version IDs of one key a purge holds in memory.
const maxPendingVersions = 10_000

// deleteListed deletes the listed versions, with one goroutine of g for each key. It deletes a key's
// current version last, so that an interrupted run never makes an older version current.
func deleteListed(ctx context.Context, g *errgroup.Group, s *client.Session, bucket string, versions iter.Seq2[client.ObjectVersion, error], total *purgeResult) error {
	var name foci.Name
	var pending []client.VersionID // newest first
	finishKey := func(name foci.Name, ids []client.VersionID) {
		g.Go(func() error { return deleteOldestFirst(ctx, s, name, ids) })
	}
	for v, err := range versions {
		if err != nil {
			return err
		}
		if total.count(&v) {
			finishKey(name, pending)
			name, pending = foci.Name{Bucket: bucket, Key: v.Key}, nil
		}
		if len(pending) == maxPendingVersions {
			if err := deleteOldestFirst(ctx, s, name, pending[1:]); err != nil {
				return err
			}
			pending = pending[:1]
		}
		// Unlike the ID null, the cursor cannot select a version that is written later.
		pending = append(pending, client.VersionID(v.Cursor.String()))
	}
	finishKey(name, pending)
	return nil
}

// deleteOldestFirst deletes versions in reverse order, because deleting the oldest version leaves
// no record of its own in the log. It ignores versions that are already deleted.
func deleteOldestFirst(ctx context.Context, s *client.Session, n foci.Name, ids []client.VersionID) error {
	for _, id := range slices.Backward(ids) {
		if _, err := s.DeleteVersion(ctx, n, id); err != nil && foci.KindOf(err) != foci.NotFound {
			return err
		}
	}
	return nil
}
