package client

import (
	"cmp"
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
)

// This file gives a new bucket its placement. A name without any record takes any placement at once. The tombstones of a
// removed bucket must stay where readers find them, because a replica that has missed a removal would otherwise bring the
// object back. Such a name is first converted to the new placement, while its entry in the layout still says that the bucket is
// removed. The creation then keeps that placement, and replaces everything else.

// maxConversions is the length of the longest way between two placements: from a code to replicas, from an administrator's
// groups to the default replicas, and then to the target.
const maxConversions = 3

// HasPlacement reports whether the options choose groups, replicas or an erasure code.
func (o *BucketOptions) HasPlacement() bool {
	return len(o.Groups) > 0 || o.Replicas != 0 || o.Erasure != "" || o.ErasureMinSize != 0
}

// hasOptions reports whether the specification has anything that only the layout can hold.
func (k *creation) hasOptions() bool {
	o := &k.spec.BucketOptions
	return o.HasPlacement() || o.Retention != nil || o.Compression != "" || o.FileSystem || k.settings != nil
}

// needsEntry reports whether the creation must change the layout.
func (k *creation) needsEntry() bool {
	l := k.layout()
	entry, isListed := l.Buckets[k.name]
	switch {
	case !k.isMarked || k.hasOptions():
		return true
	case k.spec.ForExport || l.IsCreated(k.name):
		return false
	case entry.Removed: // The entry describes the predecessor, and backups and checks would skip the new bucket.
		return true
	case l.InheritsPlacement(k.name):
		return true
	}
	// The marker keeps an entry from being dropped later, but a drop in progress may miss the marker.
	return l.IsDefaultOutdated() && (!isListed || slices.Contains(l.Dropping, k.name))
}

// request returns the request that commits the specification.
func (k *creation) request(l *layout.Snapshot) *status.BucketRequest {
	o := &k.spec.BucketOptions
	q := &status.BucketRequest{
		Name: k.name, Groups: o.Groups, Replicas: o.Replicas, Erasure: o.Erasure, ErasureMinSize: o.ErasureMinSize,
		AcceptLower: o.AcceptLowerRedundancy, FileSystem: o.FileSystem, Compression: layout.Compression(o.Compression), Settings: k.settings,
	}
	if o.Retention != nil {
		q.HistoryLimit = &layout.HistoryLimit{Versions: o.Retention.Versions, Age: o.Retention.Age}
	}
	// A node fills in a missing placement from the name's present one, which is right only for a fresh name.
	if _, isListed := l.Buckets[k.name]; isListed || k.isTied || l.IsDefaultOutdated() {
		spellOutDefaults(l, q)
	}
	return q
}

// spellOutDefaults completes the placement of a request with the cluster's defaults.
func spellOutDefaults(l *layout.Snapshot, q *status.BucketRequest) {
	switch d := l.DefaultErasure; {
	case q.Replicas != 0, q.Erasure != "" && q.Erasure != ErasureOff:
	case q.Erasure == "" && d != nil && (len(q.Groups) == 0 || layout.SameGroups(q.Groups, d.Groups)):
		q.Erasure, q.Groups, q.AcceptLower = d.Code.String(), d.Groups, true
	case len(q.Groups) > 0:
		q.Erasure = ErasureOff
	case l.IsAutomatic():
		q.Erasure, q.Replicas = "", layout.DefaultReplicas
	default:
		q.Erasure, q.Groups = ErasureOff, l.TargetOf("").Groups
	}
}

// nextConversion returns the next step from a name's present placement to the placement of a complete request, or nil if
// the name has that placement.
func nextConversion(l *layout.Snapshot, q *status.BucketRequest) *status.GroupsRequest {
	now, isPinned := l.TargetOf(q.Name), l.IsAutomatic() && l.IsPinned(q.Name) && len(q.Groups) == 0
	fits := now.Erasure() == cmp.Or(q.Erasure, ErasureOff) && !isPinned
	switch {
	case q.Replicas > 0:
		fits = fits && len(now.Groups) == q.Replicas
	case q.Replicas == layout.DefaultReplicas:
		fits = fits && layout.SameGroups(now.Groups, l.TargetOf("").Groups)
	case len(q.Groups) > 0:
		fits = fits && layout.SameGroups(now.Groups, q.Groups)
	}
	step := &status.GroupsRequest{Bucket: q.Name, AcceptLower: true, MinEpoch: l.Epoch}
	switch {
	case fits:
		return nil
	case now.IsCoded(): // The name has no objects, so replicas cost nothing, and they can move to any groups.
		step.Erasure = ErasureOff
	case isPinned:
		step.Replicas = layout.DefaultReplicas
	case q.Replicas != 0:
		step.Replicas = q.Replicas
	case q.Erasure != ErasureOff:
		step.Erasure, step.Target, step.ErasureMinSize = q.Erasure, q.Groups, q.ErasureMinSize
	default:
		step.Target = q.Groups
	}
	return step
}

// place performs steps 3 and 4 of a creation. Its writes use the work context, which ends before the claim expires.
func (k *creation) place(ctx, work context.Context) error {
	if k.spec.NoWait || k.s.client.HasBucket(k.name) { // The node refuses a listed bucket.
		return k.commit(work, k.request(k.layout()))
	}
	if !k.isTied {
		page, err := k.s.ListPage(ctx, k.name, ListOptions{Limit: 1, Removed: true})
		if err != nil {
			return err
		}
		k.isTied = len(page.Items) > 0
	}
	if k.isTied {
		if err := k.s.requireEmpty(ctx, k.name, false, "already exists", "use another name"); err != nil {
			return err
		}
	}
	l := k.layout()
	if isConverting(l, k.name) && !k.spec.DryRun {
		return cmp.Or(k.awaitConversion(ctx), errAgain)
	}
	q := k.request(l)
	// If the groups stay the same, the keepers do not verify that the name is empty, so its code cannot simply be replaced.
	keepsShards := l.Buckets[k.name].Erasure != nil && (len(q.Groups) == 0 || layout.SameGroups(q.Groups, l.TargetOf(k.name).Groups))
	if !k.isTied && !keepsShards {
		return k.commit(work, q)
	}
	step := nextConversion(l, q)
	q.KeepPlacement = step == nil || keepsShards
	if step == nil {
		return k.commit(work, q)
	}
	if err := k.s.client.changeBucket(work, q, &BucketOptions{DryRun: true}); err != nil || k.spec.DryRun {
		return err
	}
	if err := k.convert(work, step); err != nil {
		return err
	}
	return cmp.Or(k.awaitConversion(ctx), errAgain)
}

// convert starts one conversion of the name.
func (k *creation) convert(ctx context.Context, step *status.GroupsRequest) error {
	c := k.s.client
	if k.conversions == maxConversions {
		return &foci.Error{Kind: foci.Conflict, Where: "bucket " + k.name, Msg: "another client is changing the placement of this name", Fix: "try again"}
	}
	// A conversion would give the name an entry that makes the bucket exist.
	if !k.layout().Buckets[k.name].Removed {
		if err := c.changeBucket(ctx, &status.BucketRequest{Name: k.name, Vacate: true}, &BucketOptions{Why: k.spec.Why}); err != nil {
			return err
		}
	}
	step.MinEpoch = k.layout().Epoch
	err := c.changeLayout(ctx, &status.ChangeRequest{Groups: step, Why: cmp.Or(k.spec.Why, peer.DefaultWhy)}, false)
	if err == nil {
		k.conversions++
	}
	return err
}

// isConverting reports whether a name has its own running change of groups or conversion.
func isConverting(l *layout.Snapshot, name string) bool {
	return l.Regroup != nil && l.Regroup.Bucket == name || l.Buckets[name].Erasure != nil && !l.SchemeOf(name).IsSteady()
}

func (k *creation) awaitConversion(ctx context.Context) error {
	p := k.s.client.peer
	for l := k.layout(); isConverting(l, k.name); l = k.layout() {
		until := p.Now() + layoutAttemptTimeout
		if err := p.AwaitLayout(ctx, l.Epoch+1, until); ctx.Err() != nil || err != nil && p.Now() < until {
			return &foci.Error{
				Kind: cmp.Or(foci.KindOf(err), foci.Canceled), Where: "bucket " + k.name, Err: err,
				Msg: "was not created: the tombstones of a removed bucket with this name are still moving to the new placement",
				Fix: "try again when all nodes are up, or use another name",
			}
		}
	}
	return nil
}
