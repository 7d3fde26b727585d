package backup

import (
	"cmp"
	"context"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/record"
)

// The values of [Change.Action].
const (
	ActionRestore = "restore"
	ActionDelete  = "delete"
	ActionKeep    = "keep" // The target has other content, and keeps it.
)

// Change describes what a restore would do to one object or file of the target.
type Change struct {
	Action string `json:"action"`
	Key    string `json:"key"`
	Size   int64  `json:"size"`
}

// PreviewCluster is the dry run of [RestoreFrom]. It checks that the cluster can receive the backup, verifies the backup,
// and returns the buckets that a restore would create. It returns [ErrIncomplete] if the backup is damaged.
func PreviewCluster(ctx context.Context, c *client.Client, from Source, o Options) ([]BucketSummary, Report, error) {
	o.DryRun = true
	r := newRestoring(c, from, o)
	if err := r.begin(ctx, c.Session(client.SessionOptions{Timeout: r.Patience})); err != nil {
		return nil, Report{}, err
	}
	r.Progress.Total.Store(from.verifiedBytes())
	r.reloadMasterKeys(ctx)
	found, err := from.verify(ctx, &r.Options, r.unwrap(ctx), func(i int) bool { return !r.done.has(i) })
	if err != nil {
		return nil, Report{}, err
	}
	b := Browse(from, c, o)
	buckets, err := b.Buckets(ctx)
	if err != nil {
		return nil, Report{}, err
	}
	b.failures.count += found.count - len(found.listed)
	for _, damage := range found.listed {
		b.failures.add(damage)
	}
	sum, err := b.Report()
	return buckets, sum, err
}

// preview notes a change of a dry run.
func (p *partial) preview(c Change) error {
	if !p.DryRun {
		return nil
	}
	if err := p.changes.add(c); err != nil {
		return &stopError{err}
	}
	return nil
}

// reportChanges passes the changes of a dry run to Request.Preview, in the order of their keys.
func (p *partial) reportChanges() error {
	for c, err := range p.changes.sorted() {
		if err == nil && p.Preview != nil {
			err = p.Preview(c)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func compareChanges(a, b Change) int {
	return cmp.Or(strings.Compare(a.Key, b.Key), strings.Compare(b.Action, a.Action))
}

// previewBucket is the dry run of [partial.prepareBucket]. It sets the versioning state that the target would have.
func (p *partial) previewBucket(ctx context.Context) error {
	if err := p.requireObjectBucket(); err != nil {
		return err
	}
	exists, err := p.session.BucketExists(ctx, p.ToBucket)
	if err != nil {
		return err
	}
	if exists {
		if p.bucket, err = p.session.StatBucket(ctx, p.ToBucket); err != nil {
			return err
		}
		return p.checkExisting(ctx)
	}
	p.warn("the restore would create bucket %s", p.ToBucket)
	p.bucket.Name = p.ToBucket
	switch p.m.Settings[p.Bucket].Versioning {
	case record.VersioningOff:
	case record.VersioningSuspended:
		p.bucket.Versioning = client.VersioningSuspended
	default:
		p.bucket.Versioning = client.VersioningEnabled
	}
	return nil
}

// requireObjectBucket fails if the target is a file system or an export.
func (p *partial) requireObjectBucket() error {
	what := "it holds a file system"
	if b := p.client.Bucket(p.ToBucket); b.Export != nil {
		what = "it is an export of a file system"
	} else if !b.FileSystem {
		return nil
	}
	return &foci.Error{Kind: foci.Invalid, Where: "bucket " + p.ToBucket, Msg: what + ", so it cannot receive objects", Fix: "choose another bucket with --as"}
}

// previewVersion is the dry run of [objectRestore.putVersion].
func (r *objectRestore) previewVersion(v *savedVersion, id foci.Version) error {
	if r.inPlace && id == v.ID { // The object once had this version, so the version was permanently deleted.
		return foci.Gone
	}
	r.stored(v)
	if r.inserted.Less(id) {
		r.inserted = id
	}
	return nil
}
