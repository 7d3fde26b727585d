package objectcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
	"github.com/foci-store/foci/internal/server/settings"
)

// removeVersion removes one version of an object.
func removeVersion(ctx context.Context, a *command.App, r *command.Remote, name foci.Name, version string) error {
	of, err := parseVersionID(version)
	if err != nil {
		return err
	}
	return r.Session(ctx, a, func(s *client.Session) error {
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
	what := command.Printable(p.Key)
	if p.Key == "" {
		what = command.Plural(int(p.Objects), "object") + " below " + command.Printable(p.Prefix)
	}
	return fmt.Sprintf("%s (%v) of %s", command.Plural(int(p.Versions), "version"), settings.Size(p.Bytes), what)
}

// purge deletes all versions of one key or, if recursive is set, of all keys below a prefix.
func purge(ctx context.Context, a *command.App, s *client.Session, p transfer.Place, filter keyFilter, recursive, yes bool) error {
	name := foci.Name{Bucket: p.Bucket, Key: p.Key}
	done := purgeResult{Key: name.String()}
	versions := func(ctx context.Context) iter.Seq2[client.ObjectVersion, error] { return s.Versions(ctx, name) }
	none := foci.Errorf(foci.NotFound, "%s has no versions; foci rm -r --versions removes the versions below a prefix", command.Printable(done.Key))
	if recursive {
		done = purgeResult{Prefix: p.Bucket + "/" + p.Prefix()}
		versions = func(ctx context.Context) iter.Seq2[client.ObjectVersion, error] {
			return filter.versions(s.ListVersions(ctx, p.Bucket, client.ListVersionsOptions{Prefix: p.Prefix()}))
		}
		none = filter.noneSelected(p.Bucket)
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
		if err := a.Confirm(ctx, "This permanently deletes "+planned.text()); err != nil {
			return err
		}
	}
	g, deleting := errgroup.WithContext(ctx)
	g.SetLimit(maxRemovals)
	var locked lockedObjects
	listed := deleteListed(deleting, g, s, p.Bucket, versions(deleting), &done, &locked)
	switch err := cmp.Or(g.Wait(), listed); {
	case err != nil:
		return fmt.Errorf("at most %s were deleted: %w", done.text(), err)
	case locked.count > 0:
		return fmt.Errorf("object lock kept versions of %d of %s, and the other objects were deleted: %w", locked.count, command.Plural(int(done.Objects), "object"), locked.first)
	case done.Versions == 0:
		return none
	}
	return a.Print(done, func() error { return a.Line("%s deleted", done.text()) })
}

// lockedObjects counts the objects that a purge cannot delete because of object lock.
type lockedObjects struct {
	mu    sync.Mutex
	count int
	first error
}

// note counts err and returns nil if err is due to object lock. It returns other errors unchanged.
func (l *lockedObjects) note(err error) error {
	if !errors.Is(err, foci.ErrLocked) {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count, l.first = l.count+1, cmp.Or(l.first, err)
	return nil
}

// maxPendingVersions is how many version IDs of one key a purge holds in memory.
const maxPendingVersions = 10_000

// deleteListed deletes the listed versions, with one goroutine of g for each key. It deletes a key's
// current version last, so that an interrupted run never makes an older version current.
func deleteListed(ctx context.Context, g *errgroup.Group, s *client.Session, bucket string, versions iter.Seq2[client.ObjectVersion, error], total *purgeResult, locked *lockedObjects) error {
	var name foci.Name
	var pending []client.VersionID // newest first
	skip := false                  // skip reports that the key has a locked version.
	finishKey := func(name foci.Name, ids []client.VersionID) {
		g.Go(func() error { return locked.note(deleteOldestFirst(ctx, s, name, ids)) })
	}
	for v, err := range versions {
		if err != nil {
			return err
		}
		if total.count(&v) {
			finishKey(name, pending)
			name, pending, skip = foci.Name{Bucket: bucket, Key: v.Key}, nil, false
		}
		if len(pending) == maxPendingVersions {
			err := deleteOldestFirst(ctx, s, name, pending[1:])
			if err := locked.note(err); err != nil {
				return err
			}
			pending, skip = pending[:1], err != nil
		}
		if skip {
			pending = nil
			continue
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
