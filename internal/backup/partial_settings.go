package backup

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// A restore into a running cluster never widens access:
//
//  1. An existing bucket keeps all of its settings. The grants in the ACLs of the restored objects wait for a
//     confirmation.
//  2. A new bucket gets its restrictions before its first object. Its grants and lifecycle rules wait for a
//     confirmation.
//  3. A copy under another name gets no grants or rules. It gets the Deny statements that apply to the original, both in the
//     backup and in the cluster. An existing bucket that lacks those statements cannot receive the copy.
//  4. An object that has its own ACL stays private. An object also keeps the tags that a policy may test; see
//     partial_restrictions.go.

// creation names the record that marks the target as being created by a restore, so that a repeated run does not mistake the
// target for an existing bucket. The record is empty at first, and then has the version of the bucket's marker.
func (p *partial) creation() foci.Name {
	return foci.Name{Bucket: marker.Bucket, Key: "bucket/" + p.ToBucket}
}

func (p *partial) beginCreation(ctx context.Context) error {
	return p.put(ctx, p.creation(), nil, client.PutOptions{})
}

// noteCreation records which bucket the restore has created, and returns the version of that bucket's marker.
func (p *partial) noteCreation(ctx context.Context) (string, error) {
	bucketMarker, err := catalog.New(p.session, time.Now).EnsureMarker(ctx, p.ToBucket)
	if err != nil {
		return "", err
	}
	return bucketMarker, p.put(ctx, p.creation(), []byte(bucketMarker), client.PutOptions{})
}

// isCreating reports whether an interrupted restore has created the existing target. If the creation record is still
// empty, somebody else may have created the bucket. Neither guess is safe. Applying the saved settings to another
// person's bucket can lock that bucket permanently, and skipping them leaves the restore's own bucket without its
// restrictions. In this case isCreating fails once, and so leaves the choice to the operator.
func (p *partial) isCreating(ctx context.Context) (bool, error) {
	noted, version, err := held.Read(ctx, p.session, p.creation())
	if err != nil || version.IsZero() {
		return false, err
	}
	if len(noted.Data) == 0 {
		if _, err := p.session.Remove(ctx, p.creation()); err != nil {
			return false, err
		}
		return false, &foci.Error{
			Kind: foci.PreconditionFailed, Where: "bucket " + p.ToBucket,
			Msg: "an earlier restore failed while it was creating this bucket, and somebody else may have created the bucket since",
			Fix: "to get the saved settings, remove the bucket first; if you run the command again without removing it, the bucket keeps its present settings",
		}
	}
	present, err := catalog.New(p.session, time.Now).Marker(ctx, p.ToBucket)
	return string(noted.Data) == present, err
}

// isCopy reports whether the objects get other names.
func (p *partial) isCopy() bool {
	return p.ToBucket != p.Bucket || p.ToKey != "" && p.ToKey != p.Key+p.Prefix
}

// restrictions returns the S3 settings that a new bucket needs before it accepts a write. It skips a setting that cannot be
// read, because [partial.restoreS3Settings] handles that error.
func (p *partial) restrictions(ctx context.Context) (all []client.BucketRecord) {
	for _, prefix := range []string{reserved.Policy, reserved.PublicAccessBlock, reserved.Encryption, reserved.Publishing} {
		r, found, err := p.settingFor(ctx, prefix, "")
		if prefix == reserved.Policy {
			r.Data, _ = iam.WithoutAllows(r.Data)
		}
		if err == nil && found && r.Data != nil {
			all = append(all, client.BucketRecord{Kind: prefix, Data: r.Data, Meta: string(r.Meta)})
		}
	}
	return all
}

// restoreS3Settings gives a new bucket its S3 settings.
func (p *partial) restoreS3Settings(ctx context.Context, bucketMarker string) error {
	hasAny := false
	for _, prefix := range slices.Backward(reserved.Prefixes(reserved.Restored)) {
		content, found, err := p.settingFor(ctx, prefix, bucketMarker)
		switch {
		case isDamage(err):
			p.failures.add(fmt.Errorf("the setting %q of bucket %s is not restored, so set it again: %w", strings.TrimSuffix(prefix, "/"), p.Bucket, err))
			err = p.replaceLost(ctx, p.session, prefix, p.ToBucket)
		case found:
			err = p.storeSetting(ctx, reserved.Name(prefix, p.ToBucket), content)
		case err == nil:
			continue
		}
		if err != nil {
			return err
		}
		hasAny = true
	}
	if hasAny { // A gateway may have cached that the name has no restrictions.
		wait.For(ctx, reserved.CacheTime)
	}
	return nil
}

func (p *partial) storeSetting(ctx context.Context, n foci.Name, content held.Record) error {
	isHeld, err := held.Store(ctx, p.session, n, content)
	switch {
	case err != nil:
		return err
	case isHeld:
		p.warn(confirmationNeeded)
		return nil
	}
	return held.Create(ctx, p.session, n, content)
}

// settingFor returns the content that one setting of a new bucket must have.
func (p *partial) settingFor(ctx context.Context, prefix, bucketMarker string) (_ held.Record, found bool, err error) {
	if prefix == reserved.Policy && p.isCopy() {
		text, err := p.deniesForCopy(ctx, true)
		return policyRecord(text), text != nil && err == nil, err
	}
	content, found, err := p.readSetting(ctx, prefix)
	switch {
	case prefix == reserved.Publishing && err == nil && (!found || p.isCopy()): // The new bucket has another marker.
		old, _, err := p.readSetting(ctx, reserved.Marker)
		return held.Record{Data: []byte(reserved.AdminsPublish)}, err == nil && (p.isCopy() || string(old.Meta) == reserved.AdminsPublish), err
	case !found:
		return held.Record{}, false, err
	case p.isCopy() && prefix != reserved.PublicAccessBlock && prefix != reserved.Encryption:
		p.warnOfCopy()
		return held.Record{}, false, nil
	case prefix != reserved.Website && prefix != reserved.Limits && prefix != reserved.Logging:
		return content.Record, true, nil
	}
	// These settings name their bucket's marker; see [catalog.Bound]. An earlier bucket of the same name may have left
	// the setting behind.
	old, found, err := p.readSetting(ctx, reserved.Marker)
	return held.Record{Data: content.Data, Meta: []byte(bucketMarker)}, found && string(content.Meta) == old.written.String(), err
}

func (p *partial) warnOfCopy() {
	p.warn("bucket %s gets only those S3 settings of bucket %s that restrict access; it gets no grants or lifecycle rules", p.ToBucket, p.Bucket)
}

// deniesForCopy returns a policy with the Deny statements that the copies need, or nil if they need none.
func (p *partial) deniesForCopy(ctx context.Context, isNew bool) ([]byte, error) {
	c := iam.Copy{From: p.Bucket, To: p.ToBucket}
	if !isNew || p.ToKey != "" { // A later run may restore more keys into a new bucket.
		c.Prefix, c.IsKey, c.NewPrefix = p.Key+p.Prefix, p.Key != "", p.ToKey
	}
	if isNew || p.ToBucket != p.Bucket { // A copy within one bucket follows the owner's present policy.
		saved, found, err := p.readSetting(ctx, reserved.Policy)
		if err != nil {
			return nil, err
		}
		if found {
			c.AddBucketPolicy(saved.Data)
		}
		if _, hasAllow := iam.WithoutAllows(saved.Data); hasAllow && isNew {
			p.warnOfCopy()
		}
	}
	present, version, err := held.Read(ctx, p.session, reserved.Name(reserved.Policy, p.Bucket))
	if err != nil {
		return nil, err
	}
	if !version.IsZero() {
		c.AddBucketPolicy(present.Data)
	}
	err = p.addIdentityDenies(ctx, &c)
	return c.Policy(), err
}

// addIdentityDenies adds the Deny statements of the cluster's users, user groups and roles, which may name the original bucket.
func (p *partial) addIdentityDenies(ctx context.Context, c *iam.Copy) error {
	policies := account.Policies{Session: p.session}
	holders, err := policies.Holders(ctx)
	if err != nil {
		return err
	}
	members, err := account.UserGroups{Session: p.session}.Members(ctx, nil)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(holders)) {
		policy, err := policies.Get(ctx, name)
		if foci.KindOf(err) == foci.NotFound { // A missing policy denies everything.
			continue
		}
		if err != nil {
			return err
		}
		var principals []string
		for _, holder := range holders[name] {
			switch words := strings.Fields(holder); words[0] {
			case "role":
				principals = append(principals, "arn:aws:iam::*:role/"+words[1])
			case "user":
				if len(words) == 2 {
					principals = append(principals, words[1])
				} else { // A bucket policy cannot name a user group, so the statement applies to the present members.
					principals = append(principals, members[words[2]]...)
				}
			case "key": // A bucket policy cannot name one key, so the statement applies to the key's user.
				if len(words) == 4 {
					principals = append(principals, words[3])
				}
			}
		}
		c.AddIdentityPolicy([]byte(policy.Text), slices.Compact(slices.Sorted(slices.Values(principals))))
	}
	return nil
}

// checkExisting fails if the copies in an existing bucket would be readable by more clients than the original objects
// are. It changes nothing.
func (p *partial) checkExisting(ctx context.Context) error {
	present, err := catalog.New(p.session, time.Now).Policy(ctx, p.ToBucket)
	if err != nil {
		return err
	}
	if !p.isCopy() { // The owner may have removed the statements on purpose.
		saved, found, _ := p.readSetting(ctx, reserved.Policy) // Ignore the error, because the saved policy is needed only for a warning.
		if found && present.DropsReadDenyOf(iam.LoadPolicy(p.Bucket, saved.Data, string(saved.Meta))) {
			p.warn("bucket %s keeps its present policy, which lacks a Deny statement that the backup has", p.Bucket)
		}
		return nil
	}
	needed, err := p.deniesForCopy(ctx, false)
	if isDamage(err) {
		needed, err = iam.DenyAll(p.ToBucket, "PolicyLostInBackup"), nil
	}
	if err != nil || needed == nil || !present.DropsReadDenyOf(iam.LoadPolicy(p.ToBucket, needed, string(policyRecord(nil).Meta))) {
		return err
	}
	return &foci.Error{
		Kind: foci.Invalid, Where: "bucket " + p.ToBucket,
		Msg: "its policy would not protect the restored copies: it lacks a statement that denies access to the originals in bucket " + p.Bucket,
		Fix: "name a new bucket with --as, which then gets the Deny statements",
	}
}

// readSetting reads one of the selected bucket's records from the backup.
func (p *partial) readSetting(ctx context.Context, prefix string) (s setting, found bool, err error) {
	sel := Selection{Bucket: reserved.Bucket, Key: prefix + p.Bucket}
	for i, u := range p.units {
		if !sel.mayBeIn(u) {
			continue
		}
		err = p.from.objects(ctx, i, sel, p.unwrap(ctx), func(o savedObject) error {
			content, ok, err := readContent(ctx, o, sel)
			if ok {
				s, found = content, true
			}
			return err
		}, func() error { return nil })
	}
	switch {
	case found && isDamage(err): // The damage concerns other objects.
		err = nil
	case !found && err == nil && p.omitsSetting(sel.Key):
		err = foci.Errorf(foci.Corrupt, "the cluster had lost the setting before the backup")
	}
	return s, found && err == nil, err
}

// withholdGrants makes a version private if its own ACL would give access in an existing bucket.
func (r *objectRestore) withholdGrants(v *savedVersion) {
	if private := held.WithoutGrants(v.meta); private != nil && !r.adopted {
		v.meta, v.granting = private, v.meta
	}
}

// holdGrants lets the confirmation give a stored version its ACL. The ID is empty for the current version.
func (r *objectRestore) holdGrants(ctx context.Context, v *savedVersion, id client.VersionID) error {
	if v.granting == nil {
		return nil
	}
	r.warn(confirmationNeeded)
	return held.PutObjectACL(ctx, r.session, r.name, id, v.granting)
}

// hasMeta reports whether an object in the cluster has the version's metadata, with or without the withheld grants.
func (v *savedVersion) hasMeta(meta []byte) bool {
	return bytes.Equal(meta, v.meta) || v.granting != nil && (bytes.Equal(meta, v.granting) || bytes.Equal(held.WithoutGrants(meta), v.meta))
}
