package mirror

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/jobs/runner"
)

// fociTarget is a bucket in another Foci cluster.
//
// A versioned destination gets each version under its own ID, so a copy is idempotent and cannot replace a later copy.
// Every other write is conditional on a state that was read before the source was read. A node that has lost the job
// therefore cannot put back older content or metadata.
type fociTarget struct {
	*fociKeys
	src     *Source
	dst     *client.Client
	session *client.Session
	// bypass is a session that is allowed to shorten a governance retention. The mirror never deletes with it.
	bypass *client.Session
	ledger ledger
	spec   Spec
}

func newFociTarget(src *Source, dst *client.Client, spec Spec) Target {
	return &fociTarget{
		fociKeys: newFociKeys(dst, spec), src: src, dst: dst, spec: spec, ledger: ledger{src.Session, spec.ID},
		session: peer.With(dst.Session(client.SessionOptions{Read: foci.Quorum}), peer.Options{CustomerSealed: true}),
		bypass:  dst.Session(client.SessionOptions{BypassGovernance: true}),
	}
}

// Close implements [Target]. The caller owns the client.
func (t *fociTarget) Close() error { return nil }

const fociWhy = "the destination of a mirror"

// isSameCluster reports whether two clients use clusters with a common node. Names of clusters need not differ.
func isSameCluster(a, b *client.Client) bool {
	other := peer.Of(b).Layout()
	return slices.ContainsFunc(peer.Of(a).Layout().Nodes, func(n layout.Node) bool { return other.Node(n.ID) != nil })
}

// Prepare implements [Target].
func (t *fociTarget) Prepare(ctx context.Context) (notes []string, err error) {
	bucket, source := t.spec.Bucket, t.src.Settings()
	if bucket == t.src.Bucket && isSameCluster(t.src.Client, t.dst) {
		return nil, withFix(foci.Errorf(foci.Invalid, "the destination is bucket %s itself", bucket), "choose another cluster or another bucket")
	}
	spec := client.BucketSpec{Versioning: source.Versioning, ObjectLock: source.ObjectLock, Why: fociWhy, AdminsPublish: true} // The default retention protects the writes after a failover.
	if t.spec.isTrial {
		spec.Versioning = client.VersioningOff
	}
	if spec.Encryption, notes, err = t.chooseEncryption(ctx, source.Encryption); err != nil {
		return nil, err
	}
	exists, err := t.session.BucketExists(ctx, bucket)
	if err == nil && !exists {
		_, err = t.session.MakeBucket(ctx, bucket, spec)
	}
	if err != nil {
		return nil, err
	}
	for first, err := range t.session.ListVersions(ctx, bucket, client.ListVersionsOptions{Prefix: t.spec.Prefix, Limit: 1}) {
		if err != nil {
			return nil, err
		}
		if !t.spec.Adopt {
			return nil, ErrOtherData(bucket, first.Key)
		}
	}
	if err := t.Check(ctx); err != nil {
		return nil, err
	}
	if !t.isVersioned() {
		notes = append(notes, "the destination is not versioned, so each write replaces the earlier copy, and only objects with S3 metadata keep their times")
	}
	return append(notes, "policies, lifecycle rules, CORS rules and quotas are not copied"), nil
}

func (t *fociTarget) isVersioned() bool {
	return t.dst.Bucket(t.spec.Bucket).Versioning != client.VersioningOff
}

// Check implements [Target]. It enables versioning and object lock if the source has them.
func (t *fociTarget) Check(ctx context.Context) error {
	has, err := t.session.StatBucket(ctx, t.spec.Bucket)
	switch {
	case err != nil:
		return err
	case has.Export != nil:
		return withFix(foci.Errorf(foci.Conflict, "the destination bucket %s is a read-only export of a file system", has.Name), "choose another bucket")
	case has.FileSystem:
		return withFix(foci.Errorf(foci.Conflict, "the destination bucket %s holds a file system", has.Name), "choose another bucket")
	}
	source, change := t.src.Settings(), client.BucketSettings{Why: fociWhy}
	switch {
	case t.spec.isTrial:
		return nil
	case source.ObjectLock != nil && has.ObjectLock == nil:
		change.Versioning, change.ObjectLock = client.VersioningEnabled, &client.BucketLock{}
	case source.Versioning != client.VersioningOff && has.Versioning == client.VersioningOff:
		change.Versioning = source.Versioning
	default:
		return nil
	}
	if err := t.dst.SetBucket(ctx, t.spec.Bucket, change); err != nil {
		return withFix(err, "give the destination bucket the versioning and the object lock that the source has, with foci bucket set")
	}
	return nil
}

// Keys implements [Target].
func (t *fociTarget) Keys(ctx context.Context, after string) iter.Seq2[Listed, error] {
	return Digests(t.session.ListVersions(ctx, t.spec.Bucket, client.ListVersionsOptions{Prefix: t.spec.Prefix, AfterKey: after}))
}

// Has implements [Target].
func (t *fociTarget) Has(ctx context.Context, key string) (bool, error) {
	v, err := statVersion(ctx, t.session, foci.Name{Bucket: t.spec.Bucket, Key: key}, foci.Version{})
	return err == nil && v != nil, err
}

// fociKey is one key on both sides, during one call.
type fociKey struct {
	*fociTarget
	from, to foci.Name
	// refused is the first error that concerned only one version. The other versions are still copied.
	refused error
	// blocked reports that a deleted version stays at the destination, because it is locked or adopted.
	blocked  bool
	alias    alias
	relocked []foci.Version // relocked is [Work.Relocked].
}

func (t *fociTarget) key(key string) *fociKey {
	return &fociKey{fociTarget: t, from: t.src.Name(key), to: foci.Name{Bucket: t.spec.Bucket, Key: key}}
}

// errMoved reports that one side changed between two reads.
var errMoved = errors.New("the key changed while it was being copied")

// fociAttempts limits the attempts to sync a key that keeps changing.
const fociAttempts = 4

// Sync implements [Target].
func (t *fociTarget) Sync(ctx context.Context, w Work) (err error) {
	for range fociAttempts {
		if !t.isVersioned() && t.src.Settings().Versioning != client.VersioningOff {
			if err := t.Check(ctx); err != nil {
				return err
			}
		}
		if k := t.key(w.Key); t.isVersioned() {
			err = k.syncVersions(ctx, &w)
		} else {
			err = k.syncObject(ctx)
		}
		if !errors.Is(err, errMoved) && !errors.Is(err, errChanged) {
			break
		}
	}
	return markRefusal(err)
}

func isKind(kind foci.Kind, err error) bool { return err != nil && foci.KindOf(err) == kind }

// markRefusal marks the errors that concern only one key.
func markRefusal(err error) error {
	switch {
	case err == nil, runner.IsRefused(err), runner.IsDeferred(err), errors.Is(err, foci.ErrQuotaExceeded):
		return err
	case errors.Is(err, foci.ErrLocked), slices.Contains([]foci.Kind{foci.Gone, foci.TooLarge, foci.Invalid, foci.Conflict, foci.Corrupt}, foci.KindOf(err)):
		return runner.Refused(err)
	}
	return err
}

// notOwn returns the error for a change to data that the mirror did not write.
func notOwn(what string) error {
	return &foci.Error{Kind: foci.Conflict, Msg: "the destination has " + what + ", which this mirror did not write", Fix: fixNotOwn}
}
