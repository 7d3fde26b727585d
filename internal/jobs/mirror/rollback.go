package mirror

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mirrorplan"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/job"
)

// If all disks of the source return to an earlier state, the destination has the only copy of the later writes. The
// ledger is rolled back too, so the mirror treats those copies in another Foci cluster as data that it did not write.
// In an S3 store the copies keep their stamps, and look like copies of deleted versions. The mirror recognizes such
// copies by their time: according to the job's rolled-back state, no node ran the mirror when they were written.

// isOrphan reports whether a copy holds a write that the source has lost in a rollback.
func (k *s3Key) isOrphan(ctx context.Context, c *mirrorplan.Copy) (bool, error) {
	if _, inherited := k.inherited.copies[identityOf(c)]; inherited || !k.Owns(c) || k.spec.replaces(c.Modified) {
		return false, nil
	}
	inDowntime := func(written int64) bool {
		return slices.ContainsFunc(k.src.downtimes, func(d job.Downtime) bool {
			return written > d.From.UnixNano() && c.Modified < d.To.UnixNano()
		})
	}
	id := c.Stamp.Version
	j, exists := slices.BinarySearchFunc(k.Source, id, func(v mirrorplan.Version, id foci.Version) int { return v.ID.Compare(id) })
	if exists { // Only an append can be lost.
		return c.Size > k.details[j].size && inDowntime(c.Modified+int64(time.Second)), nil
	}
	if !inDowntime(id.Time) {
		return false, nil
	}
	// A node also writes copies between its last save and a crash. In that case the source still has a record of the
	// write, or of a later write.
	change := client.Change{Key: k.work.Key, Kind: client.ChangePut, Version: id}
	if k.src.Settings().Versioning != client.VersioningOff {
		change.VersionID = exactID(id)
	}
	outcome, err := k.src.Session.StatChange(ctx, k.src.Bucket, change)
	return !outcome.Applied || outcome.Newest.Less(id), sourceFailed(err)
}

// refuseOrphans fails if a plan would delete or overwrite a copy for which [s3Key.isOrphan] holds.
func (k *s3Key) refuseOrphans(ctx context.Context, plan *mirrorplan.Plan) error {
	for _, step := range plan.Steps {
		i := step.Copy
		if step.Action != mirrorplan.Remove {
			if k.Versioned || len(k.Copies) == 0 {
				continue
			}
			i = len(k.Copies) - 1
		}
		orphan, err := k.isOrphan(ctx, &k.Copies[i])
		if err != nil {
			return err
		}
		if orphan {
			written := time.Unix(0, k.Copies[i].Modified).UTC().Format(time.RFC3339)
			msg := fmt.Sprintf("the destination has a copy from %s that this cluster has no record of, so the cluster may have been rolled back", written)
			return runner.Refused(&foci.Error{Kind: foci.Conflict, Msg: msg, Fix: fixNotOwn})
		}
	}
	return nil
}

// findLost reports for each copy whether the source may have lost the write from which the copy was made.
func (k *s3Return) findLost(ctx context.Context) ([]bool, error) {
	lost := make([]bool, len(k.Copies))
	for i := range k.Copies {
		c := &k.Copies[i]
		orphan, err := k.isOrphan(ctx, c)
		if err != nil {
			return nil, err
		}
		lost[i] = orphan || k.Owns(c) && k.site.run.isLost(originalTime(c))
	}
	return lost, nil
}

// refuseWeakening returns nil if a copy may get the source's weaker lock. A lock has no modification time, so a
// deliberately weakened lock looks like a lock that was rolled back. After a downtime, only a change in the feed shows
// that the lock was weakened. The argument relocked is [Work.Relocked].
func (s *Source) refuseWeakening(spec *Spec, relocked []foci.Version, id foci.Version) error {
	if len(s.downtimes) == 0 || slices.Contains(relocked, id) || spec.replaces(id.Time) {
		return nil
	}
	msg := fmt.Sprintf("version %v has a stronger lock at the destination, and the mirror has not seen this cluster weaken the lock", id)
	return runner.Refused(&foci.Error{Kind: foci.Conflict, Msg: msg, Fix: fixNotOwn})
}
