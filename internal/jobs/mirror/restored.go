package mirror

import (
	"bytes"
	"context"
	"crypto/sha256"
	"io"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mirrorplan"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/job"
)

// A restore into a running cluster writes old content as a new write. If the key was edited after the backup, an
// unversioned destination may hold the only copy of that edit. The restore lists its writes in the ledger, and the
// mirror keeps such a copy until an administrator fetches it with a failback, or gives it up with [Spec.Overwrite].

var errNewerCopy = runner.Refused(&foci.Error{
	Kind: foci.Conflict, Msg: "the object was restored from a backup, and the destination has a newer copy",
	Fix: "pause the mirror and fetch that copy with foci mirror failback, or replace it with foci mirror resync --overwrite",
})

// ownCopy describes the mirror's copy in an unversioned destination.
type ownCopy struct {
	// written is the time of the source's write that the copy holds, in ns since 1970. It may precede the copy's appends.
	written int64
	size    int64
}

// isNewerThan reports whether the copy was made from a write between the backup and the restore. A write after the
// restore ends the protection, so that a client can write the restored content again.
func (c ownCopy) isNewerThan(w *job.RestoredWrite) bool {
	isAppended := c.written >= w.Put && c.size > w.Size
	return (c.written > w.Changed || isAppended) && c.written <= w.At
}

// isRestoredBefore reports whether a key's current content comes from a backup that is older than the copy.
func (s *Source) isRestoredBefore(ctx context.Context, spec *Spec, key string, c ownCopy) (bool, error) {
	ids := []foci.Version{{}}
	if s.Settings().Versioning != client.VersioningOff {
		current, err := statVersion(ctx, s.Session, s.Name(key), foci.Version{})
		if err != nil || !isLive(current) {
			return false, err
		}
		ids = append(ids, current.Cursor)
	}
	for _, id := range ids {
		record := job.Store{Session: s.Session}.RestoredWrites(spec.ID, key, id, "")
		writes, version, err := record.Get(ctx, record.Key)
		if err != nil {
			return false, err
		}
		for i := range writes {
			w := &writes[i]
			if !c.isNewerThan(w) || spec.replaces(w.At) {
				continue
			}
			known := w.Written
			isCurrent, err := s.holds(ctx, key, w, &record.Encryption)
			if w.Written != known {
				_, _ = record.Put(ctx, record.Key, writes, version) // Without the entry, the next attempt reads the content again.
			}
			if isCurrent || err != nil {
				return isCurrent, err
			}
		}
	}
	return false, nil
}

// holds reports whether a key has the content of a restored write. If it had to read the content to confirm that, it
// sets w.Written, and sets e to the encryption that the record needs.
func (s *Source) holds(ctx context.Context, key string, w *job.RestoredWrite, e *client.Encryption) (bool, error) {
	o, err := s.Session.Open(ctx, s.Name(key), client.OpenOptions{})
	if err != nil {
		return false, sourceFailed(err)
	}
	defer o.Close()
	info := o.Info()
	if info.Size != w.Size || len(w.Sum) == 0 || info.Written == w.Written {
		return info.Size == w.Size, nil
	}
	content, sum := o.Range(0, -1), sha256.New()
	defer content.Close()
	if _, err := io.Copy(reportingWriter{sum, s, "comparing " + foci.Clip(key)}, content); err != nil {
		return false, sourceFailed(err)
	}
	if !bytes.Equal(sum.Sum(nil), w.Sum) {
		return false, nil
	}
	w.Written, e.Key = info.Written, info.Encryption.Key
	return true, nil
}

// hasNewerCopy reports whether the mirror must keep its copy, because the source has older, restored content. The entry
// describes the copy.
func (k *fociKey) hasNewerCopy(ctx context.Context, p versionPair, own *entry) (bool, error) {
	restored, err := k.src.isRestoredBefore(ctx, &k.spec, k.from.Key, ownCopy{own.Source.Time, p.dst.Size})
	if !restored {
		return false, err
	}
	same, err := k.sameObject(ctx, p)
	return !same && err == nil, err
}

// hasNewerCopy is like [fociKey.hasNewerCopy].
func (k *s3Key) hasNewerCopy(ctx context.Context) (bool, error) {
	if k.Versioned || len(k.Source) == 0 || k.Source[0].Marker || len(k.Copies) == 0 || !k.Owns(&k.Copies[0]) {
		return false, nil
	}
	c, v := &k.Copies[0], &k.details[0]
	restored, err := k.src.isRestoredBefore(ctx, &k.spec, k.work.Key, ownCopy{c.Stamp.Version.Time, c.Size})
	if !restored || v.customer || c.Size != v.size || c.Headers != v.headers {
		return restored, err
	}
	same, err := k.hasContentOf(ctx, mirrorplan.Pair{})
	return !same && err == nil, err
}

// refuseRestored fails if a plan would replace a copy for which [s3Key.hasNewerCopy] holds.
func (k *s3Key) refuseRestored(ctx context.Context, plan *mirrorplan.Plan) error {
	if !slices.ContainsFunc(plan.Steps, func(s mirrorplan.Step) bool { return s.Action == mirrorplan.Put }) {
		return nil
	}
	newer, err := k.hasNewerCopy(ctx)
	if newer {
		return errNewerCopy
	}
	return err
}
