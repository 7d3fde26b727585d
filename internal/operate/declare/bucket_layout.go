package declare

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3/throttle"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// set adds a step that changes settings in the layout.
func (b *bucketChange) set(when phase, s client.BucketSettings) {
	b.add(when, func(ctx context.Context) error { return b.p.batching().SetBucket(ctx, b.name, s) })
}

// planPlacement plans the creation of a bucket, or the changes to its groups, its erasure code and its history.
func (b *bucketChange) planPlacement(ctx context.Context) error {
	code, err := layout.ParseErasure(b.next.Erasure)
	switch {
	case err != nil:
		return b.fail("erasure", err)
	case b.has("erasure") && code == nil:
		return b.refuse("erasure", "want a code such as 4+2, or off")
	case b.has("groups") && (len(b.next.Groups) == 0 || b.next.Groups[0] == 0):
		return b.refuse("groups", "want group numbers such as [1, 2, 3]; foci layout show lists the groups")
	case b.next.Replicas < 0, b.has("replicas") && b.next.Replicas > 0 && (b.has("groups") || b.next.Erasure != off):
		return b.refuse("replicas", "want a number such as 3, without groups or an erasure code")
	case b.has("erasure_min_size") && (b.next.Erasure == off || b.next.ErasureMinSize == 0):
		return b.refuse("erasure_min_size", "want a size from 16KiB to 256KiB, and an erasure code")
	}
	if code != nil && b.next.Erasure != b.old.Erasure && layout.RiskOf(*code) != "" {
		b.risk("%s", layout.RiskOf(*code))
	}
	var groups []foci.Group
	if b.has("groups") {
		for _, g := range b.next.Groups {
			groups = append(groups, foci.Group(g))
		}
	}
	if err := b.checkHistory(); err != nil {
		return err
	}
	moves := false
	if b.isNew() {
		err = b.planCreation(ctx, groups)
	} else if err = b.planHistory(ctx); err == nil {
		moves, err = b.planMove(ctx, groups)
	}
	if accept := b.next.AcceptLowRedundancy; accept != b.old.AcceptLowRedundancy || accept && moves && b.has("accept_low_redundancy") {
		if moves && b.p.partial { // A request must not wait for a move.
			return b.refuse("accept_low_redundancy", "the change moves the bucket's data: change this field after the move has finished")
		}
		if moves { // A change of groups resets the acceptance of low redundancy.
			b.add(moving, b.p.awaitMove)
		}
		// The step is not batched, because it would then wait for the moves of other buckets.
		b.add(moving, func(ctx context.Context) error {
			return b.p.cl.SetBucket(ctx, b.name, client.BucketSettings{LowRedundancyAccepted: &accept, Why: b.p.why})
		})
	}
	return err
}

// planCreation plans the creation of a bucket with its placement, its other settings in the layout and its tags. The later
// steps of the plan find these settings in place. Settings that grant access follow in their phase.
func (b *bucketChange) planCreation(ctx context.Context, groups []foci.Group) error {
	cl, n := b.p.cl, &b.next
	spec := client.BucketSpec{
		Groups: groups, Replicas: n.Replicas, Erasure: n.Erasure, ErasureMinSize: int64(n.ErasureMinSize), AcceptLowerRedundancy: true,
		Why: b.p.why, AdminsPublish: n.Publishers != reserved.WritersPublish,
	}
	if h := n.History; h != nil {
		spec.Retention = &client.Retention{Versions: h.Versions, Age: time.Duration(h.Age)}
	}
	if spec.Erasure == off && groups == nil && bucketlayout.DefaultErasureOf(cl) == nil {
		spec.Erasure = "" // A bucket with the default placement needs no entry in the layout.
	}
	hasOptions := spec.HasPlacement() || spec.Retention != nil
	trial := spec // The plan's other steps validate the remaining settings, and name the field at fault.
	trial.DryRun = true
	b.add(preparing, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, b.p.options.Timeout)
		defer cancel()
		if err := b.addSettings(&spec); err != nil {
			return err
		}
		switch _, err := b.p.session.MakeBucket(ctx, b.name, spec); {
		case !errors.Is(err, client.ErrBucketExists):
			return err
		case b.p.partial || hasOptions:
			return errExists(b.id)
		}
		return nil
	})
	if err := b.p.warnAboutGrants(ctx, b.entry); err != nil || !hasOptions {
		return err
	}
	_, err := b.p.session.MakeBucket(ctx, b.name, trial)
	return b.fail("", err)
}

// addSettings adds the validated settings of a new bucket to its specification.
func (b *bucketChange) addSettings(spec *client.BucketSpec) (err error) {
	n := &b.next
	if n.Versioning != off {
		spec.Versioning = client.Versioning(n.Versioning)
	}
	if n.ObjectLock {
		if spec.ObjectLock, err = bucketadmin.ParseRetention(n.DefaultRetention); err != nil {
			return err
		}
	}
	if n.Encryption != b.old.Encryption || n.Encryption != "" { // A declared key stays if the cluster's default changes.
		spec.Encryption = &client.Encryption{Key: n.Encryption}
	}
	if n.Compress != b.old.Compress {
		spec.Compression = client.Compression(n.Compress)
	}
	if n.Quota != (quota{}) {
		spec.Quota = &client.Quota{Bytes: int64(n.Quota.Bytes), Objects: n.Quota.Objects}
	}
	spec.Records = b.records
	return nil
}

// warnAboutGrants warns if any grants refer to the name of a new or removed bucket.
func (p *Plan) warnAboutGrants(ctx context.Context, e *entry) (err error) {
	if p.grants == nil {
		p.grants, err = account.ReadGrants(ctx, p.session)
	}
	if warning := p.grants.Warning(e.name); warning != "" {
		e.warn("%s", warning)
	}
	return err
}

func (b *bucketChange) checkHistory() error {
	h, n := b.next.History, child(b.node, "history")
	switch {
	case equal(b.old.History, h):
		return nil
	case h == nil:
		return b.refuse("history", "a bucket with its own history limit cannot return to the nodes' default: declare versions and age")
	case b.old.History == nil && (child(n, "versions") == nil || child(n, "age") == nil):
		return b.refuse("history", "the bucket has no history setting yet: declare both versions and age")
	}
	return b.fail("history", bucketadmin.CheckHistoryLimit(client.Retention{Versions: h.Versions, Age: time.Duration(h.Age)}))
}

func (b *bucketChange) planHistory(ctx context.Context) error {
	if equal(b.old.History, b.next.History) {
		return nil
	}
	h := bucketlayout.HistoryChange{Versions: &b.next.History.Versions, Age: new(time.Duration(b.next.History.Age)), DryRun: true, Why: b.p.why}
	plan, err := bucketlayout.SetBucketHistory(ctx, b.p.cl, b.name, h)
	if err != nil {
		return b.fail("history", err)
	}
	when := preparing
	if plan.Deletes {
		when = concluding
		b.risk("the shorter history permanently deletes replaced and removed content")
	}
	h.DryRun, h.AcceptDeletion = false, plan.Deletes
	b.add(when, func(ctx context.Context) error {
		_, err := bucketlayout.SetBucketHistory(ctx, b.p.cl, b.name, h)
		return err
	})
	return nil
}

// planMove plans a change of groups or a conversion, and reports whether there is one.
func (b *bucketChange) planMove(ctx context.Context, groups []foci.Group) (bool, error) {
	converts := b.old.Erasure != b.next.Erasure || b.old.ErasureMinSize != b.next.ErasureMinSize
	recounts := b.old.Replicas != b.next.Replicas && groups == nil && b.next.Erasure == off
	if !converts && !recounts && slices.Equal(b.old.Groups, b.next.Groups) {
		return false, nil
	}
	send := func(ctx context.Context, o bucketlayout.GroupOptions) (*report.GroupPlan, error) {
		o.Why = b.p.why
		if recounts {
			return bucketlayout.SetReplicas(ctx, b.p.cl, b.name, cmp.Or(b.next.Replicas, bucketlayout.DefaultReplicas), o)
		}
		if !converts {
			return bucketlayout.ChangeGroups(ctx, b.p.cl, b.name, groups, o)
		}
		if b.has("erasure_min_size") {
			o.ErasureMinSize = int64(b.next.ErasureMinSize)
		}
		return bucketlayout.SetErasure(ctx, b.p.cl, b.name, b.next.Erasure, groups, o)
	}
	plan, err := send(ctx, bucketlayout.GroupOptions{DryRun: true})
	switch {
	case err != nil:
		return false, b.fail("", err)
	case !plan.Fits:
		return false, b.refuse("", "the data does not fit on the groups that would receive it: free some space, or add backends")
	case plan.LowersRedundancy && plan.Automatic:
		b.risk("the change to %s lowers the bucket's redundancy", layout.DescribeRedundancy(plan.Erasure, len(plan.Target)))
	case plan.LowersRedundancy:
		b.risk("the new groups or the new code lower the bucket's redundancy")
	}
	b.warn("the data moves in the background; follow the move with foci layout groups --wait")
	b.add(moving, b.p.awaitMove)
	b.add(moving, func(ctx context.Context) (err error) {
		b.p.move, err = send(ctx, bucketlayout.GroupOptions{AcceptLowerRedundancy: plan.LowersRedundancy})
		return err
	})
	return true, nil
}

// awaitMove waits for the move that the plan has started, because a cluster runs one move at a time.
func (p *Plan) awaitMove(ctx context.Context) error {
	if p.move == nil {
		return nil
	}
	p.options.Notify("waiting until the data of bucket " + p.move.Bucket + " has moved")
	return bucketlayout.WaitForGroups(ctx, p.cl, p.move, nil)
}

func (b *bucketChange) planVersioning(ctx context.Context) error {
	from, to := b.old.Versioning, b.next.Versioning
	switch {
	case to != off && to != enabled && to != suspended:
		return b.refuse("versioning", "want off, enabled or suspended")
	case to == off && from != off:
		return b.refuse("versioning", "versioning cannot be turned off again, only suspended")
	case b.old.ObjectLock && !b.next.ObjectLock:
		return b.refuse("object_lock", "object lock cannot be turned off; the default retention none stops locking new versions")
	case b.old.ObjectLock && to != enabled:
		return b.fail("versioning", forbidden("object lock needs versioning, so versioning must be enabled"))
	case b.next.ObjectLock && to != enabled:
		return b.refuse("versioning", "object lock needs versioning, so versioning must be enabled")
	case from == off && to != off:
		b.risk("versioning cannot be turned off again")
	case from == enabled && to == suspended:
		b.risk("without versioning, writes and deletions destroy the versions that they replace")
	}
	// A bucket from release 0.3.0 can have a versioning state that the layout lacks.
	stores := from != to || to != off && b.pins("versioning")
	switch {
	case b.next.ObjectLock && !b.old.ObjectLock:
		b.risk("object lock cannot be turned off again")
		b.set(preparing, client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{}})
		p := peer.Of(b.p.cl)
		return b.fail("object_lock", p.CheckBucketChange(ctx, p.Layout(), &layout.BucketChange{Name: b.name, ObjectLock: &record.BucketLock{}}))
	case stores && to == enabled:
		b.set(preparing, client.BucketSettings{Versioning: client.VersioningEnabled})
	case stores: // The old lifecycle rules must not run without versioning.
		b.set(concluding, client.BucketSettings{Versioning: client.VersioningSuspended})
	}
	return nil
}

func (b *bucketChange) planRetention(context.Context) error {
	if b.old.DefaultRetention == b.next.DefaultRetention {
		return nil
	}
	lock, err := bucketadmin.ParseRetention(b.next.DefaultRetention)
	switch {
	case err != nil:
		return b.fail("default_retention", err)
	case !b.next.ObjectLock:
		return b.fail("default_retention", bucketadmin.ErrNoLock)
	case lock.Mode == client.Compliance:
		b.risk("new versions cannot be deleted before their compliance retention ends")
	case b.old.DefaultRetention != bucketadmin.NoRetention:
		b.risk("new versions lose the default retention %s", b.old.DefaultRetention)
	}
	b.set(protectionPhase(lock.Mode != ""), client.BucketSettings{ObjectLock: lock})
	return nil
}

// protectionPhase returns the phase in which a protection is turned on or off. A protection begins before new writers
// get access, and ends after the former writers have lost access.
func protectionPhase(protects bool) phase {
	if protects {
		return preparing
	}
	return concluding
}

func (b *bucketChange) planEncryption(ctx context.Context) error {
	if block := b.next.BlockCustomerKeys; block != b.old.BlockCustomerKeys {
		b.add(protectionPhase(block), func(ctx context.Context) error {
			c := b.p.catalog()
			stored, err := c.Setting(ctx, b.name, catalog.Encryption)
			if err != nil {
				return err
			}
			rule, _ := stored.(s3xml.EncryptionRule)
			rule.Blocked = nil
			if block {
				rule.Blocked = &s3xml.BlockedEncryption{EncryptionType: []string{"SSE-C"}}
			}
			return c.StoreXML(ctx, b.name, catalog.Encryption, &s3xml.Encryption{Rule: rule})
		})
	}
	if b.old.Encryption == b.next.Encryption && !b.pins("encryption") {
		return nil
	}
	e, inherits := client.Encryption{Key: b.next.Encryption}, slices.Contains(b.reset, "encryption")
	if e.IsZero() {
		b.risk("new objects are stored unencrypted")
	}
	change := client.BucketSettings{Encryption: &e}
	if inherits {
		change = client.BucketSettings{Encryption: &client.Encryption{}, InheritEncryption: true}
	}
	b.set(protectionPhase(!e.IsZero()), change)
	return b.fail("encryption", b.p.cl.CheckEncryption(ctx, e))
}

func (b *bucketChange) planQuota(context.Context) error {
	if q := b.next.Quota; q != b.old.Quota {
		b.set(preparing, client.BucketSettings{Quota: &client.Quota{Bytes: int64(q.Bytes), Objects: q.Objects}})
	}
	return b.p.planLimit(b.entry, throttle.Bucket, b.old.Limit, b.next.Limit)
}

// SettingsOf returns the settings of a request that makes a change to a bucket.
func SettingsOf(change client.BucketSettings) Settings {
	s, quota := Settings{}, Settings{}
	if change.Versioning != client.VersioningOff {
		s["versioning"] = change.Versioning
	}
	if change.Compression != "" {
		s["compress"] = string(change.Compression)
	}
	if e := change.Encryption; e != nil {
		s["encryption"] = e.Key
	}
	if l := change.ObjectLock; l != nil {
		s["object_lock"], s["default_retention"] = true, bucketadmin.RetentionText(l)
	}
	if q := change.Quota; q != nil {
		s["quota"], quota["bytes"], quota["objects"] = quota, q.Bytes, q.Objects
		maps.DeleteFunc(quota, func(_ string, limit any) bool { return limit == int64(client.KeepLimit) })
	}
	return s
}
