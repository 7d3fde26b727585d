package identities

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// guards holds the policies that the import adds to keep a user from gaining access.
type guards struct {
	// noListing denies ListBuckets, which Foci otherwise answers for every user. It is stored on its first use.
	noListing *policy
	// fence is a policy that denies all access to certain buckets: those that existed in Foci before the first run and
	// do not exist at the source. A wildcard in an imported policy would otherwise cover them. Later runs add no
	// buckets to the fence, because the imported users may have created the newer buckets.
	fence *policy
	// foreign lists the buckets of Foci that the source lacks.
	foreign []string
}

const (
	fenceIdentity = "buckets that only Foci has"
	fenceStem     = "other-buckets"
)

// isOpen reports whether the fence, which must exist, leaves a bucket accessible.
func (g *guards) isOpen(bucket string) bool {
	return !iam.Attachments{{Policy: g.fence.compiled}}.DeniesAll(requestOf(""), iam.InBucket(getObject, bucket))
}

// prepareGuards finds the foreign buckets, and loads or adds the fence.
func (r *run) prepareGuards(ctx context.Context) error {
	for b, err := range r.session.Buckets(ctx) {
		if err != nil {
			return err
		}
		if !slices.Contains(r.Buckets, b.Name) && !rights.IsReserved(b.Name) {
			r.guards.foreign = append(r.guards.foreign, b.Name)
		}
	}
	name := r.alias("guard", fenceStem)
	stored, err := account.Policies{Session: r.session}.Get(ctx, name)
	switch {
	case err == nil:
		t := &translation{text: []byte(stored.Text), compiled: stored.Compile()}
		r.guards.fence = &policy{translation: t, identity: fenceIdentity, name: name}
		if fenced := slices.DeleteFunc(slices.Clone(r.Buckets), r.guards.isOpen); len(fenced) > 0 {
			r.reportf(Access, fenceIdentity, "the policy %s denies access to buckets that now also exist in MinIO: %s; remove them from the policy with foci policy set", name, nameSome(fenced))
		}
	case foci.KindOf(err) != foci.NotFound:
		return err
	case len(r.earlierUsers) == 0 && len(r.guards.foreign) > 0 && len(r.export.users)+len(r.export.keys) > 0:
		return r.addFence(ctx)
	}
	return nil
}

// guard takes a user's policies, and adds the guard policies that keep the user from gaining access in Foci.
func (r *run) guard(ctx context.Context, user string, own *grant, all []*translation) (err error) {
	if !slices.ContainsFunc(all, func(t *translation) bool { return t.listsBuckets }) {
		if r.guards.noListing == nil {
			t := denyPolicy("MinIORefusedListBuckets", iam.ListAllBuckets, []string{"*"})
			if r.guards.noListing, err = r.addPolicy(ctx, "policy against listing buckets", r.alias("guard", "no-bucket-listing"), t); err != nil {
				return err
			}
		}
		if r.guards.noListing.name != "" { // By removing the policy, an administrator has accepted that users list all buckets.
			own.add(r.guards.noListing)
		}
	}
	reached := r.reachedBuckets(user, all)
	if len(reached) == 0 {
		return nil
	}
	if fence := r.guards.fence; fence != nil && fence.name != "" {
		own.add(fence)
		reached = slices.DeleteFunc(reached, func(bucket string) bool { return !r.guards.isOpen(bucket) })
	}
	if len(reached) > 0 {
		r.reportf(Access, "user "+user, "the user's policies also cover buckets that only Foci has: %s", nameSome(reached))
	}
	return nil
}

func (r *run) addFence(ctx context.Context) (err error) {
	var patterns []string
	for _, bucket := range r.guards.foreign {
		patterns = append(patterns, bucket, bucket+"/*")
	}
	name := r.alias("guard", fenceStem)
	r.reportf(Note, fenceIdentity, "the policy %s keeps the imported users out of %s; edit or detach that policy to let them in", name, nameSome(r.guards.foreign))
	r.guards.fence, err = r.addPolicy(ctx, fenceIdentity, name, denyPolicy("BucketsThatMinIOLacked", "s3:*", patterns))
	return err
}

// reachedBuckets returns the foreign buckets in which a user's policies could allow something.
func (r *run) reachedBuckets(user string, policies []*translation) []string {
	var attached iam.Attachments
	for _, t := range policies {
		attached = append(attached, iam.Attached{Policy: t.compiled})
	}
	return slices.DeleteFunc(slices.Clone(r.guards.foreign), func(bucket string) bool { return !attached.MayAllowIn(requestOf(user), bucket) })
}

// requestOf returns a request that has only the user's name.
func requestOf(user string) *iam.Request {
	return &iam.Request{Value: func(key string) (string, bool) { return user, key == "aws:username" || key == iam.UserID }}
}
