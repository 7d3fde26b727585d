package backup

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/job"
)

// describe completes the description of a backup whose objects are saved. If selected is not empty, the backup covers only
// those buckets.
func (c *cluster) describe(ctx context.Context, m *archive.Description, selected []string) (err error) {
	l, s := c.peer.Layout(), c.client.Session(client.SessionOptions{Timeout: c.patience})
	if err := checkNoMigration(ctx, s, l, m.Began); err != nil {
		return err
	}
	if len(selected) == 0 {
		m.Revocations, m.Defaults = l.Revocations.Entries(), defaultsOf(l)
		m.PrefixQuotas = map[string]archive.PrefixQuota{}
		for prefix, q := range l.PrefixQuotas {
			m.PrefixQuotas[prefix] = archive.PrefixQuota(q)
		}
		if m.Jobs, err = c.pausedJobs(ctx, s, m.Began); err != nil {
			return err
		}
		if m.PausedJobs, err = pausedNames(ctx, s, m.Jobs != nil); err != nil {
			return err
		}
	}
	m.Ancestor = confirmedAncestor(ctx, s)
	m.Cluster, m.Epoch, m.Ended = l.Cluster, l.Epoch, time.Now().UTC()
	m.ObjectModel, m.DataKeys = true, l.DataKeys
	m.Groups, m.Settings = map[string][]foci.Group{}, map[string]archive.BucketSettings{}
	m.Exports = map[string]archive.Export{}
	entries, err := entriesOf(ctx, s, l, selected)
	if err != nil {
		return err
	}
	for name, b := range entries {
		if b.FileSystem && m.FileSystem(name) == nil { // If the settings were saved, a restore would create an ordinary bucket for them.
			continue
		}
		if len(selected) > 0 && !slices.Contains(selected, name) {
			continue
		}
		if e := b.DefinedExport(); e != nil {
			m.Exports[name] = archive.Export(*e)
			continue
		}
		m.Groups[name] = l.Buckets[l.SubjectOf(name)].Groups
		s := archive.BucketSettings{Versioning: b.Versioning, QuotaBytes: b.Quota.Bytes, QuotaObjects: b.Quota.Objects, ObjectLock: b.ObjectLock}
		if e := l.ErasureOf(name); e != nil && !b.Removed && (e.State == erasure.Growing || e.IsCoding()) {
			p := layout.Placement{Code: e.Code, Groups: e.Groups}
			if e.HasTwoCodes() {
				p = l.TargetOf(name)
			}
			s.Erasure, m.Groups[name] = p.Erasure(), p.Groups
			if e.MinSize != 0 || e.Threshold() != erasure.DefaultMinSize(p.Code, b.FileSystem) {
				s.ErasureMinSize = int64(e.Threshold())
			}
		} else if b.FixedReplicas && !b.Removed {
			s.Replicas = len(l.TargetOf(name).Groups)
		}
		if c := l.CompressionOf(name); c.IsOn() && !b.Removed { // A saved setting would make a restore recreate the removed bucket.
			s.Compression = string(c)
		}
		if !b.Removed {
			s.HistoryLimit, s.LowRedundancyAccepted = (*archive.HistoryLimit)(b.HistoryLimit), b.LowRedundancyAccepted
			s.Implicit, s.Encryption = b.Implicit, l.EncryptionOf(name)
			s.Listed = !b.FileSystem && s == archive.BucketSettings{} // A bucket with any other setting is in the layout anyway.
		}
		if s != (archive.BucketSettings{}) {
			m.Settings[name] = s
		}
	}
	return nil
}

// entriesOf returns the entries that describe the buckets of a backup. A bucket without settings of its own may get an
// erasure code, compression or encryption from the cluster's defaults. Each such bucket gets an implicit entry, so that a cluster
// with other defaults can restore the bucket unchanged.
func entriesOf(ctx context.Context, s *client.Session, l *layout.Snapshot, selected []string) (layout.Buckets, error) {
	entries, needsNames := layout.Buckets{}, l.HasDefaultBucket() || l.DefaultCompression.IsOn() || l.DefaultEncryption != ""
	for name, b := range l.Buckets {
		needsNames = needsNames || b.Implicit
		if name != layout.DefaultBucket && !b.Implicit {
			entries[name] = b
		}
	}
	if !needsNames {
		return entries, nil
	}
	if len(selected) == 0 {
		selected = []string{"*"}
	}
	for b, err := range s.MatchingBuckets(ctx, selected, "") {
		if err != nil {
			return nil, err
		}
		if !l.IsCreated(b.Name) {
			entries[b.Name] = layout.Bucket{Implicit: true}
		}
	}
	return entries, nil
}

// pausedJobs returns the value of [archive.Description.Jobs].
func (c *cluster) pausedJobs(ctx context.Context, s *client.Session, began time.Time) ([]byte, error) {
	text, _, err := fscopy.Get(ctx, s, job.Definitions)
	if volume.IsDamaged(err) {
		c.losses.add(job.Definitions, foci.Version{})
		return nil, nil
	}
	if err != nil {
		return nil, foci.Except(err, foci.NotFound)
	}
	if text, err = job.Restored(text); err != nil {
		c.failures.add(fmt.Errorf("%s: %w", c.omit("", "the mirrors and notification rules are not in the backup"), err))
		return text, nil
	}
	if noted, err := (job.Store{Session: s}).NoteArrivals(ctx, text, began); err == nil {
		return noted, nil
	}
	return text, nil // Ignore the error. Without the arrival times, a failback after the restore merely deletes less.
}

// pausedNames returns the value of [archive.Description.PausedJobs].
func pausedNames(ctx context.Context, s *client.Session, hasJobs bool) (names []string, err error) {
	if !hasJobs {
		return nil, nil
	}
	jobs, err := job.Store{Session: s}.List(ctx)
	for _, j := range jobs {
		if j.Paused {
			names = append(names, j.Name)
		}
	}
	return names, err
}

// restoreJobs stores the paused jobs. It keeps any jobs that were defined after the restore began.
func (r *restoring) restoreJobs(ctx context.Context) error {
	if r.m.Jobs == nil {
		return nil
	}
	_, err := r.done.s.Put(ctx, job.Definitions, bytes.NewReader(r.m.Jobs), int64(len(r.m.Jobs)), client.PutOptions{IfAbsent: true})
	if foci.KindOf(err) != foci.PreconditionFailed {
		return err
	}
	skipped, err := job.Store{Session: r.done.s}.AddRestored(ctx, r.m.Jobs)
	for _, name := range skipped {
		r.warn("job %s of the backup is not restored, because the cluster has another job with that name", name)
	}
	return err
}

// placement returns the options that give a new bucket the replica count or the erasure code of a bucket in the backup.
// The options are zero if the saved bucket had neither setting, or if the cluster has too few groups. As an exception,
// a bucket that had neither setting gets the cluster's default code if that code is wide.
func (r *restoring) placement(bucket string) client.BucketOptions {
	code, old, l := r.m.Settings[bucket].Erasure, r.m.Groups[bucket], r.peer.Layout()
	if d := l.DefaultErasure; code == "" && r.m.Settings[bucket].Replicas == 0 && d != nil && d.Code.IsWide() {
		return client.BucketOptions{Erasure: d.Code.String(), AcceptLowerRedundancy: true} // The default replicas are too many.
	}
	if code == "" {
		return client.BucketOptions{Replicas: r.m.Settings[bucket].Replicas}
	}
	minSize := r.m.Settings[bucket].ErasureMinSize
	if l.IsAutomatic() { // The cluster creates the groups, or refuses the code if it has too few disks.
		return client.BucketOptions{Erasure: code, ErasureMinSize: minSize, AcceptLowerRedundancy: true}
	}
	all := slices.Sorted(l.Ring.Groups())
	choices := [][]foci.Group{old, l.GroupsOf(""), all[:min(len(all), len(old))]}
	if d := bucketlayout.DefaultErasureOf(r.client); d != nil && d.Code == code {
		choices = slices.Insert(choices, 0, d.Groups)
	}
	for _, groups := range choices {
		if len(groups) == len(old) && !slices.ContainsFunc(groups, func(g foci.Group) bool { return !slices.Contains(all, g) }) {
			return client.BucketOptions{Erasure: code, ErasureMinSize: minSize, Groups: groups, AcceptLowerRedundancy: true}
		}
	}
	r.warn("bucket %s is restored without its erasure code %s, which needs %d groups", bucket, code, len(old))
	return client.BucketOptions{}
}

// createPlaced creates the named bucket, unless the operator or an earlier run has created it. The new bucket gets the
// replica count or the erasure code of the backup's bucket that the from argument names. If the cluster refuses that
// redundancy, the bucket gets the default replicas. The create argument creates the bucket, and may add other settings.
func (r *restoring) createPlaced(ctx context.Context, from, name string, create func(context.Context, string, client.BucketOptions) error) error {
	if r.client.Bucket(name).Creating {
		return r.client.AwaitBucket(ctx, name)
	}
	if r.client.HasBucket(name) {
		return nil
	}
	saved, hasSettings := r.m.Settings[from]
	present, isInherited := r.peer.Layout().TargetOf(name), r.peer.Layout().Buckets[name].Removed
	if saved.Implicit && !isInherited && saved.ErasureMinSize == 0 && present.Erasure() == cmp.Or(saved.Erasure, client.ErasureOff) {
		return nil // The cluster's defaults give the bucket the saved redundancy, so it needs no layout entry.
	}
	o := r.placement(from)
	plain := client.BucketOptions{Erasure: client.ErasureOff}
	if saved.HistoryLimit != nil { // Set the history limit now. Setting it later would not bring back the history that had expired in the meantime.
		plain.Retention = &client.Retention{Versions: saved.HistoryLimit.Versions, Age: saved.HistoryLimit.Age}
	}
	plain.Compression, plain.Why = client.CompressionOff, restoreReason // Override the cluster's default. The saved setting is applied later.
	if o.Erasure != "" || o.Replicas != 0 {
		o.Retention, o.Compression, o.Why = plain.Retention, plain.Compression, plain.Why
		if err := create(ctx, name, o); !r.refusesPlacement(name, &o, err) {
			return err
		}
	}
	differs := hasSettings && (present.IsCoded() || r.peer.Layout().DefaultCompression.IsOn()) // The cluster's defaults would change the bucket.
	if !saved.Listed && saved.HistoryLimit == nil && saved.Erasure == "" && saved.Replicas == 0 && !differs && !isInherited {
		return nil
	}
	return create(ctx, name, plain) // An empty bucket may have no marker, and would otherwise be missing.
}

// refusesPlacement reports whether the cluster has refused a bucket's own replica count or erasure code, in which case
// the default may still work.
func (r *restoring) refusesPlacement(name string, o *client.BucketOptions, err error) bool {
	refused := (o.Erasure != "" || o.Replicas != 0) && err != nil && foci.KindOf(err) == foci.Invalid
	if refused {
		r.warn("bucket %s is restored without its %s: %v", name, layout.DescribeRedundancy(o.Erasure, o.Replicas), err)
	}
	return refused
}

// restoreReason is recorded in the history of the layout.
const restoreReason = "foci restore"

// applySettings gives each bucket its versioning state, default encryption, compression, history and quota. A quota does
// not hinder the restore, because replicas never refuse a repair.
func (r *restoring) applySettings(ctx context.Context) error {
	for _, name := range slices.Sorted(maps.Keys(r.m.Settings)) {
		if err := r.createPlaced(ctx, name, name, r.client.CreateBucket); err != nil {
			return err
		}
		if err := r.restoreCompression(ctx, name, name); err != nil {
			return err
		}
		if err := r.restoreHistoryLimit(ctx, name); err != nil {
			return err
		}
		s, has := r.m.Settings[name], r.peer.Layout().Buckets[name]
		hasEncryption := r.hasSavedEncryption(name, name)
		if s.Implicit && hasEncryption {
			continue
		}
		change := &layout.BucketChange{Name: name, Versioning: s.Versioning}
		if has.Quota == (layout.Quota{}) { // otherwise the operator has set a quota for the new cluster
			change.QuotaBytes, change.QuotaObjects = &s.QuotaBytes, &s.QuotaObjects
		}
		if !hasEncryption && has.Encryption == "" { // otherwise the operator has chosen a key for the new cluster
			change.Encryption = &s.Encryption
		}
		if s.LowRedundancyAccepted && len(r.peer.Layout().GroupsOf(name)) >= len(r.m.Groups[name]) { // The operator has not accepted the risk of even fewer groups.
			change.LowRedundancyAccepted = &s.LowRedundancyAccepted
		}
		if *change == (layout.BucketChange{Name: name}) {
			continue
		}
		if err := r.peer.SetBucket(ctx, change, restoreReason, nil); err != nil {
			return err
		}
	}
	return nil
}

// restorePrefixQuotas runs after all buckets exist, because a quota could refuse their creation. It keeps the quotas that the
// operator has set for the new cluster.
func (r *restoring) restorePrefixQuotas(ctx context.Context) error {
	for prefix, q := range r.m.PrefixQuotas {
		o := bucketlayout.PrefixQuotaOptions{
			Bytes: &q.Bytes, Objects: &q.Objects, Buckets: &q.Buckets, MaxRetentionDays: &q.MaxRetentionDays,
			IfAbsent: true, AcceptOverlap: true, Why: restoreReason,
		}
		if err := bucketlayout.SetPrefixQuota(ctx, r.client, prefix, o); err != nil && foci.KindOf(err) != foci.PreconditionFailed {
			return err
		}
	}
	return nil
}

// The migration of release 0.3.0's versions moves each version from one key to another. A backup
// that ran at the same time could read the new key before the move and the old key after it.

// refuseMigration fails while a bucket's versions are being migrated.
func refuseMigration(l *layout.Snapshot) error {
	for name, b := range l.Buckets {
		if b.Migrating {
			return &foci.Error{
				Kind: foci.Busy, Where: "bucket " + name, Msg: "its versions are being migrated, and a backup could miss some of them",
				Fix: "start a new backup when foci bucket ls shows no bucket as migrating",
			}
		}
	}
	return nil
}

// checkNoMigration fails if a version has been migrated since the backup began.
func checkNoMigration(ctx context.Context, s *client.Session, l *layout.Snapshot, began time.Time) error {
	if err := refuseMigration(l); err != nil {
		return err
	}
	for item, err := range s.List(ctx, reserved.Bucket, client.ListOptions{Prefix: reserved.Versions, Removed: true}) {
		if err != nil {
			return err
		}
		if item.Removed && item.Modified.After(began) {
			return &foci.Error{Kind: foci.Invalid, Msg: "versions were migrated while the backup ran, so it may lack some of them", Fix: "start a new backup in another directory"}
		}
	}
	return nil
}
