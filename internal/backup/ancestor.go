package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/remote/job"
)

// ancestorRecord holds the [archive.Ancestor] of a restored cluster. Backups leave out the bucket of this record, so
// the next restored cluster does not inherit the record.
var ancestorRecord = foci.Name{Bucket: job.Bucket, Key: "ancestor"}

// noteAncestor records the backup from which the cluster was restored, unless the cluster received only part of the
// original's data.
func (r *restoring) noteAncestor(ctx context.Context) error {
	from, ok := r.from.(*stored)
	if !ok || len(from.m.Buckets) > 0 || r.failures.total() > 0 {
		return nil
	}
	data, err := json.Marshal(archive.Ancestor{Backup: from.m.ID, Began: from.m.Began, Cluster: from.m.Cluster, Nodes: from.m.Nodes})
	if err != nil {
		return err
	}
	_, err = r.done.s.Put(ctx, ancestorRecord, bytes.NewReader(data), int64(len(data)), client.PutOptions{})
	return err
}

// readAncestor returns the cluster's ancestor, or nil if there is none or if the record cannot be read.
func readAncestor(ctx context.Context, s *client.Session) *archive.Ancestor {
	var a archive.Ancestor
	record, _, err := held.Read(ctx, s, ancestorRecord)
	if err != nil || json.Unmarshal(record.Data, &a) != nil {
		return nil
	}
	return &a
}

// refuseRepetition fails if the cluster has been restored from the same backup. The user of an interrupted command
// cannot know whether the restore had finished, and must not be told to start again with a new cluster.
func (r *restoring) refuseRepetition(ctx context.Context, s *client.Session) error {
	from, ok := r.from.(*stored)
	if a := readAncestor(ctx, s); !ok || a == nil || a.Backup != from.m.ID {
		return nil
	}
	return &foci.Error{
		Kind: foci.Invalid, Where: r.dir, Msg: "the cluster is not empty, because the restore of this backup has already finished",
		Fix: "continue with foci confirm-restore, or restore one bucket again with --bucket",
	}
}

// confirmedAncestor returns the cluster's ancestor. It returns nil if there is none, or if a restored item still waits
// for confirmation. A trial waits for the item [held.Takeover], so a trial has no ancestor.
//
// An error must not fail the backup. The only effect of a missing ancestor is that [Choose] asks the user for a backup
// ID.
func confirmedAncestor(ctx context.Context, s *client.Session) *archive.Ancestor {
	a := readAncestor(ctx, s)
	if a == nil {
		return nil
	}
	if waits, err := held.Any(ctx, s); waits || err != nil {
		return nil
	}
	return a
}

// succeeds reports whether a cluster has taken the place of the original. Each argument holds all backups of one cluster,
// oldest first.
//
// Two conditions must hold. First, the restored backup must be the original's last one, or the successor would lack
// newer data. Second, the original must have made no backup after the successor's first backup. Such a backup would
// show that both clusters are alive.
func succeeds(successor, original []*repo.Manifest) bool {
	i := slices.IndexFunc(successor, func(m *repo.Manifest) bool { return m.Ancestor != nil })
	if i < 0 {
		return false
	}
	a, last := successor[i].Ancestor, original[len(original)-1]
	restored := repo.Manifest{Nodes: a.Nodes}
	restored.Cluster = a.Cluster
	switch {
	case !slices.ContainsFunc(original, restored.SameCluster), last.ID > successor[0].ID:
		return false
	case slices.ContainsFunc(original, func(m *repo.Manifest) bool { return m.ID == a.Backup }):
		return last.ID == a.Backup // The IDs of one repository are in order, even if a clock has gone back.
	}
	// The restored backup is in another repository, or was removed.
	return !slices.ContainsFunc(original, func(m *repo.Manifest) bool { return m.Began.After(a.Began) })
}
