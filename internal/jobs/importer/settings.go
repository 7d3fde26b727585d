package importer

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// readDocument returns a setting of the source's bucket, or nil if the bucket lacks the setting. If the setting
// cannot be read, readDocument reports a finding and returns false.
func (b *bucket) readDocument(ctx context.Context, what, subresource, root string) (text []byte, ok bool) {
	text, err := b.source.setting(ctx, b.from, subresource, root)
	switch {
	case err == nil || ctx.Err() != nil:
	case errors.Is(err, errDenied):
		b.reportf(Omitted, "%s, if the bucket has any: %v", what, err)
	default:
		b.reportf(Failed, "cannot read %s: %v", what, err)
	}
	return text, err == nil
}

// copyDocuments copies the settings that the gateway stores as documents, except those of [bucket.copyAccess].
func (b *bucket) copyDocuments(ctx context.Context) {
	if text, ok := b.readDocument(ctx, "the CORS rules", "cors", "CORSConfiguration"); ok {
		b.storeDocument(ctx, "CORS", catalog.CORS, text)
	}
	if text, ok := b.readDocument(ctx, "the tags of the bucket", "tagging", "Tagging"); ok {
		if !hasElement(text, "Tag") {
			text = nil
		}
		b.storeDocument(ctx, "tags", catalog.Tags, text)
	}
	b.copyLifecycle(ctx)
	b.listBucketACL(ctx)
}

// storeDocument gives a setting the source's text, or removes the setting if text is nil. It reports whether Foci
// then has the source's setting.
func (b *bucket) storeDocument(ctx context.Context, name string, d *catalog.Document, text []byte) bool {
	if len(text) > reserved.MaxSetting {
		b.reportf(Omitted, "the setting %q: it has %d bytes, and the limit is %d", name, len(text), reserved.MaxSetting)
		return false
	}
	if text != nil {
		if _, err := d.Parse(b.to, text); err != nil {
			b.reportf(Omitted, "the setting %q: %s", name, s3err.Message(err))
			return false
		}
	}
	have, err := b.catalog.Read(ctx, b.to, d)
	switch {
	case err != nil, bytes.Equal(have, text):
	case !b.follows(name, string(have), string(text)):
		return text == nil
	case b.DryRun:
	case text == nil:
		err = b.catalog.Remove(ctx, b.to, d)
	default:
		err = b.catalog.Store(ctx, b.to, d, text)
	}
	if err == nil {
		err = b.remember(ctx, map[string]string{name: string(text)})
	}
	if err != nil && ctx.Err() == nil {
		b.reportf(Failed, "cannot store the setting %q: %v", name, err)
	}
	return err == nil
}

// copyLifecycle copies the lifecycle rules and disables them.
func (b *bucket) copyLifecycle(ctx context.Context) {
	rules, omitted, ok := b.readLifecycle(ctx, false)
	for _, why := range omitted {
		b.reportf(Omitted, "lifecycle: %s", why)
	}
	if ok && b.storeDocument(ctx, "lifecycle", catalog.Lifecycle, rules) && rules != nil {
		if !b.EnableLifecycle {
			b.reportf(Note, "the lifecycle rules are disabled in Foci; enable them in the last run with --enable-lifecycle")
		}
		return
	}
	l, err := bucketadmin.ReadLifecycle(ctx, b.session, b.to)
	if err == nil && slices.ContainsFunc(l.Rules, func(r s3xml.LifecycleRule) bool { return r.Enabled }) {
		b.reportf(Note, "bucket %s has its own lifecycle rules, which may expire imported objects at once, because the objects keep their age", b.to)
	}
}

// enableLifecycle gives each rule the status that it has at the source, unless the import lacks data.
func (b *bucket) enableLifecycle(ctx context.Context) {
	rules, _, ok := b.readLifecycle(ctx, true)
	switch {
	case !ok || rules == nil:
	case b.failures.Load() > 0:
		b.reportf(Note, "the lifecycle rules stay disabled, because the import of the bucket is incomplete")
	default:
		b.storeDocument(ctx, "lifecycle", catalog.Lifecycle, rules)
	}
}

func (b *bucket) readLifecycle(ctx context.Context, keepStatus bool) (rules []byte, omitted []string, ok bool) {
	text, ok := b.readDocument(ctx, "the lifecycle rules", "lifecycle", "LifecycleConfiguration")
	if text == nil {
		return nil, nil, ok
	}
	rules, omitted, err := convertLifecycle(text, keepStatus)
	if err != nil {
		return nil, []string{"all rules: " + err.Error()}, false
	}
	return rules, omitted, true
}

// listBucketACL reports the grants of the bucket's ACL, and finds out whether objects can have ACLs. ACLs are not
// copied, because they name the source's accounts.
func (b *bucket) listBucketACL(ctx context.Context) {
	text, _ := b.readDocument(ctx, "the ACLs", "acl", "AccessControlPolicy")
	var acl sourceACL
	if xml.Unmarshal(text, &acl) != nil || acl.Owner.ID == "" { // A store without ACLs, such as MinIO, names no owner.
		return
	}
	ownership, _ := b.source.setting(ctx, b.from, "ownershipControls", "OwnershipControls") // Without it, ACLs apply.
	if b.sourceHasACLs = !bytes.Contains(ownership, []byte(s3xml.Enforced)); b.sourceHasACLs {
		b.reportACL(Finding{}, &acl)
	}
}

// reportACL reports the grants of an ACL. The about argument names the object, if any.
func (b *bucket) reportACL(about Finding, acl *sourceACL) {
	grants, public := acl.others()
	if public {
		about.Kind, about.Message = Public, "the ACL at the source grants "+strings.Join(grants, ", ")
		b.report(about)
	}
	if len(grants) > 0 {
		about.Kind, about.Message = Omitted, "the ACL, which grants "+strings.Join(grants, ", ")+"; grant the access with a bucket policy"
		b.report(about)
	}
}

// unsupported lists the parts of a bucket that an import does not copy. The source's bucket has such a part if the
// response has one of the elements.
var unsupported = []struct {
	what, subresource, root string
	elements                []string
}{
	{"the notification rules", "notification", "NotificationConfiguration", []string{"Event", "EventBridgeConfiguration"}},
	{"the replication rules", "replication", "ReplicationConfiguration", []string{"Rule"}},
	{"the website configuration", "website", "WebsiteConfiguration", []string{"IndexDocument", "RedirectAllRequestsTo"}},
	{"the access logging", "logging", "BucketLoggingStatus", []string{"TargetBucket"}},
	{"the inventory reports", "inventory", "ListInventoryConfigurationsResult", []string{"InventoryConfiguration"}},
	{"the request metrics", "metrics", "ListMetricsConfigurationsResult", []string{"MetricsConfiguration"}},
	{"the storage class analysis", "analytics", "ListBucketAnalyticsConfigurationResult", []string{"AnalyticsConfiguration"}},
	{"the archive tiers", "intelligent-tiering", "ListBucketIntelligentTieringConfigurationsOutput", []string{"Tiering"}},
}

func (b *bucket) listUnsupported(ctx context.Context) {
	// MinIO also lists the uploads of other buckets, so a listed upload may not belong to this bucket.
	if text, _ := b.source.setting(ctx, b.from, "uploads", "ListMultipartUploadsResult"); hasElement(text, "Upload") {
		b.reportf(Note, "the source lists unfinished multipart uploads; to import such an upload, run the command again after the upload has completed")
	}
	var unknown []string
	for _, u := range unsupported {
		text, err := b.source.setting(ctx, b.from, u.subresource, u.root)
		if err != nil {
			unknown = append(unknown, u.what)
		} else if hasElement(text, u.elements...) {
			b.reportf(Omitted, "%s", u.what)
		}
	}
	if len(unknown) > 0 && ctx.Err() == nil {
		b.reportf(Note, "the source did not say whether the bucket has these parts, which an import does not copy: %s", strings.Join(unknown, ", "))
	}
}

// hasElement reports whether an XML document has an element with one of the names.
func hasElement(text []byte, names ...string) bool {
	for x := xml.NewDecoder(bytes.NewReader(text)); ; {
		token, err := x.RawToken()
		if err != nil {
			return false
		}
		if start, ok := token.(xml.StartElement); ok && slices.Contains(names, start.Name.Local) {
			return true
		}
	}
}
