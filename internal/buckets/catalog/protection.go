package catalog

import (
	"context"
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/objectlock"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// A bucket's *protections* are its versioning, default retention, encryption, quota and public access block, the Deny
// statements of its policy, and the notification rules and access logs of administrators. The write right lets a client add
// protection. A change that *weakens* a protection is stored only if:
//
//  1. The client is privileged; see [Editor.MayWeaken].
//  2. Or the client has set the protection itself, and the bucket is empty. The client could have left the bucket without that
//     protection, so it gains nothing. Terraform needs this rule, because it undoes each setting before it removes a bucket.
//
// Each write is conditional on the state that was checked, so it cannot undo a concurrent change.

// Editor is a client that has been authorized to call an operation on a bucket.
type Editor interface {
	// IsAdmin reports whether the client has the admin right.
	IsAdmin() bool
	// IsRestricted reports whether the client is a restricted key, which may add defaults but not change them.
	IsRestricted() bool
	// IsGrantee reports whether the client is a user whose access to the bucket comes only from policies or ACLs.
	IsGrantee() bool
	// User returns the name of the user or person behind the client, or "" for an anonymous client.
	User() string
	// MayWeaken fails with AccessDenied unless the admin right or an administrator's policy allows the operation. The
	// argument named change completes the phrase "A user cannot".
	MayWeaken(operation, change string) error
	// MayWeakenAll reports whether the client may weaken every protection and lock of the bucket. Such a client may
	// also grant that ability to others.
	MayWeakenAll() bool
}

// Administrator is the [Editor] for a caller that has checked the admin right itself.
type Administrator struct{ Editor }

// IsAdmin implements [Editor]. No other method is called for an administrator.
func (Administrator) IsAdmin() bool { return true }

// Permit fails unless an editor may weaken a protection. The argument setBy names the user who has set the protection.
// The argument privilege is the result of [Editor.MayWeaken]. The boolean result is true if the only reason for
// allowing the change is that the editor set the protection itself.
func (c *Catalog) Permit(ctx context.Context, e Editor, bucket, setBy string, privilege error) (isOwn bool, err error) {
	if !errors.Is(privilege, s3err.AccessDenied) || !owns(e, setBy) {
		return false, privilege
	}
	for _, err := range c.session.ListVersions(ctx, bucket, client.ListVersionsOptions{Limit: 1}) {
		if err != nil {
			return false, err
		}
		return false, s3err.AccessDenied.With("%s You have set this protection yourself, so you can also undo it once the bucket has no objects and versions.", s3err.Of(privilege).Msg)
	}
	return true, nil
}

func owns(e Editor, setBy string) bool { return setBy != "" && setBy == e.User() && !e.IsRestricted() }

// MaxRetention returns the longest retention that an editor may set in a bucket.
func (c *Catalog) MaxRetention(e Editor, bucket string) objectlock.Maximum {
	if e.IsAdmin() {
		return 0
	}
	return objectlock.Maximum(c.layout().PrefixQuotas.MaxRetentionDays(bucket))
}

func (c *Catalog) layout() *layout.Snapshot { return peer.Of(c.session.Client()).Layout() }

// CheckSettings fails with AccessDenied unless an editor may make a change to the settings in the layout. Make the change
// through a client that has the returned options.
func (c *Catalog) CheckSettings(ctx context.Context, e Editor, bucket string, s client.BucketSettings) (o peer.Options, err error) {
	if e.IsAdmin() {
		return o, nil
	}
	if _, err := c.StatBucket(ctx, bucket); err != nil { // The reads refresh an outdated layout.
		return o, err
	}
	return c.checkSettings(ctx, e, bucket, c.layout().Buckets[bucket], s)
}

// CheckNewSettings is like [Catalog.CheckSettings] for a bucket that is about to be created.
func (c *Catalog) CheckNewSettings(ctx context.Context, e Editor, bucket string, s client.BucketSettings) (peer.Options, error) {
	if e.IsAdmin() {
		return peer.Options{}, nil
	}
	return c.checkSettings(ctx, e, bucket, layout.Bucket{}, s)
}

func (c *Catalog) checkSettings(ctx context.Context, e Editor, bucket string, b layout.Bucket, s client.BucketSettings) (o peer.Options, err error) {
	changes, err := changesOf(s)
	if err != nil {
		return o, err
	}
	by := layout.Requester{User: e.User(), Latitude: layout.MayStrengthen}
	if e.IsRestricted() {
		by.Latitude = layout.MayAdd
	}
	o.Requester = by
	for _, change := range changes {
		change.By = by
		if lock, old := change.ObjectLock, &b.ObjectLock; lock != nil && (lock.Period() > old.Period() || lock.Mode > old.Mode) {
			if limit := c.MaxRetention(e, bucket); !limit.AllowsDefault(lock) {
				return o, s3err.AccessDenied.With("%s", limit.Refusal().Error())
			}
		}
		weakening := change.Exceeds(&b)
		if weakening == "" {
			continue
		}
		isOwn, err := c.Permit(ctx, e, bucket, b.ProtectedBy, e.MayWeaken(change.operation, weakening))
		switch {
		case err != nil:
			return o, err
		case isOwn:
			o.Requester.Latitude = layout.MayUndoOwn
		case o.Requester.Latitude != layout.MayUndoOwn:
			o.Requester.Latitude = layout.MayWeaken
		}
	}
	return o, nil
}

// settingChange is the part of a change that corresponds to one S3 operation.
type settingChange struct {
	operation string
	layout.BucketChange
}

func changesOf(s client.BucketSettings) (all []settingChange, err error) {
	if s.Versioning == client.VersioningSuspended {
		all = append(all, settingChange{"PutBucketVersioning", layout.BucketChange{Versioning: record.VersioningSuspended}})
	}
	if s.Encryption != nil {
		all = append(all, settingChange{"PutBucketEncryption", layout.BucketChange{Encryption: &s.Encryption.Key}})
	}
	if s.ObjectLock == nil {
		return all, nil
	}
	lock := &record.BucketLock{Enabled: true, Days: s.ObjectLock.Days, Years: s.ObjectLock.Years}
	if err := lock.Mode.UnmarshalText([]byte(s.ObjectLock.Mode)); err != nil {
		return nil, err
	}
	return append(all, settingChange{"PutObjectLockConfiguration", layout.BucketChange{ObjectLock: lock}}), lock.Check()
}

// Edit is a client's change to one of a bucket's settings.
type Edit struct {
	By        Editor
	Operation string
	Bucket    string
	Document  *Document
	Text      []byte // Text is a valid setting, or nil to remove the setting.
	// Was, unless it is nil, makes the edit fail with PreconditionFailed if the setting has another version. The zero version
	// stands for a missing setting.
	Was *foci.Version
}

// Apply stores or removes a setting. It fails with AccessDenied if the editor may not weaken the bucket in that way.
func (c *Catalog) Apply(ctx context.Context, e Edit) error {
	if e.By.IsAdmin() || e.Document.weakening == nil {
		author, err := c.adminAuthor(ctx, e.Bucket, e.Document, e.Text)
		if err != nil {
			return err
		}
		return c.write(ctx, e, author, e.Was)
	}
	for { // Each retry means that another client's write has succeeded.
		author, checked, err := c.check(ctx, e)
		if err != nil {
			return err
		}
		err = c.write(ctx, e, author, &checked)
		if foci.KindOf(err) != foci.PreconditionFailed {
			return err
		}
	}
}

// Check fails if [Catalog.Apply] would refuse an edit. It changes nothing.
func (c *Catalog) Check(ctx context.Context, e Edit) error {
	if e.By.IsAdmin() {
		return nil
	}
	_, _, err := c.check(ctx, e)
	return err
}

var errChanged = foci.Errorf(foci.PreconditionFailed, "another client has changed the setting; read it again")

var errGrantsBypass = s3err.AccessDenied.With("A policy cannot allow s3:BypassGovernanceRetention unless its author has the right to weaken the bucket's protection. " +
	"Remove the action, or ask a user with the admin right to store the policy.")

// check returns the author of the edited setting, and the version of the setting that it has checked the edit against.
func (c *Catalog) check(ctx context.Context, e Edit) (author iam.Author, checked foci.Version, err error) {
	d := e.Document
	old, err := c.readProtection(ctx, e.Bucket, d)
	if err != nil {
		return author, checked, err
	}
	if e.Was != nil && *e.Was != old.version {
		return author, checked, errChanged
	}
	var next any
	if e.Text != nil {
		if next, err = d.Parse(e.Bucket, e.Text); err != nil {
			return author, checked, err
		}
	}
	if change := d.weakening(old.value, next); change != "" {
		if _, err := c.Permit(ctx, e.By, e.Bucket, old.setBy, e.By.MayWeaken(e.Operation, change)); err != nil {
			return author, checked, err
		}
	}
	if policy, ok := next.(*iam.Policy); ok {
		former, _ := old.value.(*iam.Policy)
		if policy.AddsPublicTo(former) {
			if err := c.MayPublish(ctx, e.By, e.Bucket, e.Operation); err != nil {
				return author, checked, err
			}
		}
		ranks, grantsBypass := policy.Rank(former, e.By.MayWeakenAll())
		if grantsBypass {
			return author, checked, errGrantsBypass
		}
		author.Ranks = ranks
	}
	// Repeating or extending someone else's protection does not make the user its owner.
	if d.weakening(old.value, nil) == "" || old.setBy == e.By.User() {
		author.User = e.By.User()
	}
	return author, old.version, nil
}

// storedProtection is a setting that can protect a bucket. The zero value is a missing setting.
type storedProtection struct {
	value   any
	version foci.Version
	setBy   string
}

// readProtection reads a setting without using the cache.
func (c *Catalog) readProtection(ctx context.Context, bucket string, d *Document) (p storedProtection, err error) {
	text, info, err := c.ReadWithInfo(ctx, bucket, d)
	if err != nil || text == nil {
		return p, err
	}
	_, author := iam.SplitMeta(string(info.Meta))
	p.version, p.setBy = info.Version, author.User
	p.value, err = d.load(bucket, text, string(info.Meta))
	return p, err
}

// write performs an edit. Unless the was argument is nil, the setting must have that version.
func (c *Catalog) write(ctx context.Context, e Edit, author iam.Author, was *foci.Version) error {
	switch {
	case e.Text == nil && was == nil:
		return c.Remove(ctx, e.Bucket, e.Document)
	case e.Text == nil:
		return c.RemoveIf(ctx, e.Bucket, e.Document, *was)
	case was == nil:
		return c.store(ctx, e.Bucket, e.Document, e.Text, author.Meta(e.Document.dialect), client.PutOptions{})
	}
	return c.store(ctx, e.Bucket, e.Document, e.Text, author.Meta(e.Document.dialect), client.PutOptions{IfAbsent: was.IsZero(), IfVersion: *was})
}

// CheckRemoval fails with AccessDenied if removing a bucket would end a protection that the editor may not weaken. A new bucket of
// the same name would lack that protection. Remove the bucket through a client that has the returned options. The removal then
// fails with Conflict if a protection has changed since the check.
func (c *Catalog) CheckRemoval(ctx context.Context, e Editor, bucket string) (o peer.Options, err error) {
	if e.IsAdmin() {
		return o, nil
	}
	if _, err := c.StatBucket(ctx, bucket); err != nil { // The reads refresh an outdated layout.
		return o, err
	}
	o.Watch = new(peer.Watch)
	defer o.Watch.Seal()
	l := c.layout()
	o.Watch.SawBucket(l.Layout, bucket)
	permit := func(protection, setBy string) error {
		if owns(e, setBy) { // The removal checks that the bucket is empty.
			return nil
		}
		return e.MayWeaken("DeleteBucket", "remove a bucket with "+protection)
	}
	b := l.Buckets[bucket]
	if b.Quota != (layout.Quota{}) {
		err = permit("a quota", "")
	}
	if err == nil && b.IsProtected() {
		err = permit("versioning or encryption that others have set", b.ProtectedBy)
	}
	if err != nil {
		return o, err
	}
	for _, d := range []*Document{Policy, PublicAccessBlock, Encryption} {
		p, err := c.readProtection(ctx, bucket, d)
		o.Watch.Saw(d.record(bucket), p.version, err)
		if err == nil && d.weakening(p.value, nil) != "" {
			err = permit("a Deny, a public access block or a block of SSE-C that others have set", p.setBy)
		}
		if err != nil {
			return o, err
		}
	}
	isLogged, version, err := c.HasAdminsLog(ctx, bucket)
	o.Watch.Saw(Logging.record(bucket), version, err)
	if isLogged {
		err = permit("an administrator's access log", "")
	}
	if err != nil {
		return o, err
	}
	rules, err := job.Store{Session: c.session}.Rules(ctx, bucket)
	if slices.ContainsFunc(rules, func(j job.Job) bool { return j.Owner.Name == "" }) {
		err = permit("an administrator's notification rule", "")
	}
	return o, err
}
