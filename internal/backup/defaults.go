package backup

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
)

// The new cluster gets the settings of the old cluster, except where its operator has already chosen otherwise. The new
// disks may not support the old redundancy, so a refused setting is only a warning.

// usualReplicas is the number of replicas that a cluster has unless its operator chooses another number.
const usualReplicas = 3

// defaultsOf returns the settings of the whole cluster.
func defaultsOf(l *layout.Snapshot) *archive.Defaults {
	d := &archive.Defaults{Compression: string(l.DefaultCompression), Encryption: l.DefaultEncryption, AcceptedRisks: l.AcceptedRisks}
	if l.IsAutomatic() {
		d.Replicas = l.Automatic.Replicas
	}
	if p := l.DefaultErasure; p != nil {
		d.Erasure = p.Code.String()
	}
	if p := l.Healing.Policy; p != nil {
		d.Healing = new(archive.Healing(*p))
	}
	return d
}

// restoreReplicas runs while the cluster is empty, so that no data has to move.
func (r *restoring) restoreReplicas(ctx context.Context) error {
	l := r.peer.Layout()
	if r.m.Defaults == nil || r.m.Defaults.Replicas == 0 || !l.IsAutomatic() {
		return nil
	}
	saved, has := r.m.Defaults.Replicas, l.Automatic.Replicas
	if saved == has {
		return nil
	}
	// A single replica suited the old disks, such as a RAID array. The new cluster keeps its own replica count unless
	// the operator chooses otherwise.
	if has != usualReplicas || saved == 1 || l.DefaultErasure != nil && saved < has {
		r.warn("the new cluster keeps its %d replicas, whereas the old cluster had %d; see foci redundancy", has, saved)
		return nil
	}
	plan, err := bucketlayout.SetReplicas(ctx, r.client, "", saved, bucketlayout.GroupOptions{AcceptLowerRedundancy: true, Why: restoreReason})
	if err != nil || plan.Unchanged {
		return r.warnIfRefused("number of replicas", "foci redundancy", err)
	}
	return bucketlayout.WaitForGroups(ctx, r.client, plan, nil)
}

// restoreDefaults runs after all buckets exist, because the defaults apply only to new buckets.
func (r *restoring) restoreDefaults(ctx context.Context) error {
	d, l := r.m.Defaults, r.peer.Layout()
	if d == nil {
		return nil
	}
	var changes []status.ChangeRequest
	if c := layout.Compression(d.Compression); c.IsOn() && !l.DefaultCompression.IsOn() {
		changes = append(changes, status.ChangeRequest{DefaultCompression: c})
	}
	if h := d.Healing; h != nil && l.Healing.Policy == nil {
		q := &status.PolicyRequest{Enabled: &h.Enabled, DiskDelay: &h.DiskDelay, NodeDelay: &h.NodeDelay, Margin: &h.Margin}
		changes = append(changes, status.ChangeRequest{Healing: q})
	}
	if risks := slices.DeleteFunc(slices.Clone(d.AcceptedRisks), l.AcceptsRisk); len(risks) > 0 {
		changes = append(changes, status.ChangeRequest{Risks: &layout.RiskChange{Accept: risks}})
	}
	for _, q := range changes {
		q.Why = restoreReason
		if err := r.peer.ChangeSetting(ctx, &q); err != nil {
			return err
		}
	}
	switch has := bucketlayout.DefaultErasureOf(r.client); {
	case d.Erasure == "" || has != nil && has.Code == d.Erasure:
		return nil
	case has != nil:
		r.warn("the new cluster keeps its default erasure code %s, whereas the old cluster had %s; see foci redundancy", has.Code, d.Erasure)
		return nil
	}
	o := bucketlayout.GroupOptions{AcceptLowerRedundancy: true, AcceptMoreReplicas: true, Why: restoreReason}
	return r.warnIfRefused("default erasure code "+d.Erasure, "foci redundancy", bucketlayout.SetDefaultErasure(ctx, r.client, d.Erasure, nil, o))
}

// restoreDefaultEncryption runs before the buckets get their settings, so that a bucket with the default needs no entry.
func (r *restoring) restoreDefaultEncryption(ctx context.Context) error {
	d := r.m.Defaults
	if d == nil || d.Encryption == "" || r.peer.Layout().DefaultEncryption != "" {
		return nil
	}
	return r.peer.SetBucket(ctx, &layout.BucketChange{Name: layout.DefaultBucket, Encryption: &d.Encryption}, restoreReason, nil)
}

// savedEncryption returns the master key that a bucket of the backup used for new objects, or "".
func (r *restoring) savedEncryption(name string) string {
	if s, isListed := r.m.Settings[name]; isListed || r.m.Defaults == nil {
		return s.Encryption
	}
	return r.m.Defaults.Encryption // The bucket was removed while the backup ran.
}

// hasSavedEncryption reports whether a target needs no setting to get a saved bucket's encryption. The new cluster's
// default does not replace a key that the bucket has chosen, because an administrator can turn that default off.
func (r *restoring) hasSavedEncryption(name, target string) bool {
	l, saved := r.peer.Layout(), r.savedEncryption(name)
	wasChosen := saved != "" && (r.m.Defaults == nil || saved != r.m.Defaults.Encryption)
	return saved == l.EncryptionOf(target) && (!wasChosen || l.Buckets[target].Encryption != "")
}

// exemptUnencrypted exempts the restored buckets without saved settings from the new cluster's default encryption. It runs
// after the objects are loaded, because a backup does not list those buckets.
func (r *restoring) exemptUnencrypted(ctx context.Context) error {
	if d := r.m.Defaults; r.peer.Layout().DefaultEncryption == "" || d != nil && d.Encryption != "" {
		return nil
	}
	for b, err := range r.client.Session(client.SessionOptions{Timeout: r.Patience}).Buckets(ctx) {
		if err != nil {
			return err
		}
		if _, hasSettings := r.m.Settings[b.Name]; hasSettings || r.client.HasBucket(b.Name) || b.Created.After(r.done.Began) {
			continue
		}
		if err := r.peer.SetBucket(ctx, &layout.BucketChange{Name: b.Name, Encryption: new("")}, restoreReason, nil); err != nil {
			return r.warnIfRefused("choice not to encrypt bucket "+b.Name+" and the following buckets", "foci bucket set --no-encrypt", err)
		}
	}
	return nil
}

// warnIfRefused turns the refusal of a setting into a warning.
func (r *restoring) warnIfRefused(setting, command string, err error) error {
	if kind := foci.KindOf(err); err == nil || kind != foci.Invalid && kind != foci.TooLarge {
		return err
	}
	r.warn("the old cluster's %s is not restored, so set it later with %s: %v", setting, command, err)
	return nil
}

// restoreHistoryLimit gives the history setting to a bucket that the operator has created without one.
func (r *restoring) restoreHistoryLimit(ctx context.Context, name string) error {
	saved := r.m.Settings[name].HistoryLimit
	if saved == nil || r.peer.Layout().Buckets[name].HistoryLimit != nil {
		return nil
	}
	q := &status.HistoryLimitRequest{Bucket: name, Versions: &saved.Versions, Age: &saved.Age, AcceptDeletion: true} // The bucket is empty.
	_, err := r.peer.SetHistoryLimit(ctx, q, restoreReason, false, nil)
	return err
}
