package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// permissionHandlers serves the pages for a bucket's policy and its public access. Each part of a page stands for one S3
// operation, and appears only if the user may call that operation.
type permissionHandlers struct {
	ui      *renderer
	viewer  *viewer
	policy  *policy
	session *client.Session
}

func (h *permissionHandlers) route(rt *router) {
	rt.page("/buckets/policy", func(w http.ResponseWriter, r *http.Request) error { return h.renderPolicy(w, r, nil) })
	rt.page("/buckets/public", func(w http.ResponseWriter, r *http.Request) error { return h.renderPublic(w, r, nil) })
	rt.action("/buckets/policy", h.savePolicy)
	rt.action("/buckets/policy/remove", h.removePolicy)
	rt.action("/buckets/public", h.savePublic)
	rt.action("/buckets/publishers", h.savePublishers)
	rt.action("/buckets/publish", h.publish)
	rt.action("/buckets/unpublish", h.unpublish)
}

// permissions returns the permissions of the bucket that a request names.
func (h *permissionHandlers) permissions(r *http.Request) bucketadmin.Permissions {
	return bucketPermissions(r.Context(), h.viewer, h.session, r.FormValue("bucket"))
}

// bucketPermissions returns a viewer's access to the permissions of a bucket. own is the console's own session.
func bucketPermissions(ctx context.Context, v *viewer, own *client.Session, bucket string) bucketadmin.Permissions {
	if visit := visitOf(ctx); visit != nil {
		return visit.BucketPermissions(bucket)
	}
	return bucketadmin.NewPermissions(catalog.New(own, time.Now), bucket, catalog.Administrator{}, func(context.Context, string) error {
		if !v.isAdmin() { // The nodes show these records only to administrators.
			return foci.Errorf(foci.Denied, "reading and changing a bucket's policy or public access needs the admin right")
		}
		return nil
	})
}

// optionalParts collects the results of the operations that supply a page's data. A denial only removes a part of the
// page.
type optionalParts struct {
	allowedAny      bool
	denial, failure error
}

// allowed records the result of an operation, and reports whether the operation has succeeded.
func (o *optionalParts) allowed(err error) bool {
	switch {
	case err == nil:
		o.allowedAny = true
	case foci.KindOf(err) == foci.Denied:
		o.denial = cmp.Or(o.denial, err)
	default:
		o.failure = cmp.Or(o.failure, err)
	}
	return err == nil
}

// err returns the error that replaces the page, or nil.
func (o *optionalParts) err() error {
	if o.allowedAny {
		return o.failure
	}
	return cmp.Or(o.failure, o.denial)
}

// sentCondition is like [sentVersion], but returns nil if the user could not read the setting.
func sentCondition(form url.Values) (*foci.Version, error) {
	if form.Get("version") == versionUnread {
		return nil, nil
	}
	v, err := sentVersion(form)
	return &v, err
}

// bucketPolicyPage is the data of the page of a bucket's policy.
type bucketPolicyPage struct {
	Bucket                        *client.Bucket
	Editor                        policyEditor
	MayRead, MayChange, MayRemove bool
	Public                        bool          // Public reports whether the stored policy is known to be public.
	Warnings                      []iam.Problem // Warnings holds the warnings about the stored policy.
}

// renderPolicy sends the page of a bucket's policy. The error of a refused form may be nil.
func (h *permissionHandlers) renderPolicy(w http.ResponseWriter, r *http.Request, refused error) error {
	ctx, p := r.Context(), h.permissions(r)
	page := bucketPolicyPage{Bucket: &client.Bucket{Name: r.FormValue("bucket")}, Editor: policyEditor{Version: versionUnread}}
	var parts optionalParts
	text, version, err := p.Policy(ctx)
	page.MayRead = parts.allowed(err)
	if page.MayRead {
		page.Editor = policyEditor{Text: text, Version: versionField(version)}
	}
	if page.MayRead && text != "" {
		page.Warnings = iam.BucketPolicyWarnings(page.Bucket.Name, []byte(text))
	}
	page.MayChange = parts.allowed(p.Check(ctx, "PutBucketPolicy"))
	page.MayRemove = parts.allowed(p.Check(ctx, "DeleteBucketPolicy")) && page.Editor.Version != versionMissing
	page.Public, err = p.HasPublicPolicy(ctx)
	parts.allowed(err)
	switch {
	case refused == nil && parts.err() != nil:
		return parts.err()
	case refused == nil:
	case foci.KindOf(refused) == foci.PreconditionFailed && !page.MayRead:
		return errChanged("the policy", remedyReopen)
	case parts.err() != nil && foci.KindOf(parts.err()) == foci.KindOf(refused) && describe(refused).Status < http.StatusInternalServerError:
		return refused // The bucket is hidden or missing.
	default: // The form keeps the user's text even during an outage.
		page.Editor.keep(r.PostForm, refused)
		page.MayChange, page.MayRemove = true, false
	}
	return h.ui.renderForm(w, r, view{Title: "Policy of " + page.Bucket.Name, Nav: "buckets", Template: "bucket-policy", Data: &page}, refused)
}

func (h *permissionHandlers) savePolicy(w http.ResponseWriter, r *http.Request) error {
	was, err := sentCondition(r.PostForm)
	if err == nil {
		err = h.permissions(r).SetPolicy(r.Context(), []byte(sentText(r.PostForm, "text")), was)
	}
	if err != nil {
		return h.renderPolicy(w, r, err)
	}
	bucket := r.FormValue("bucket")
	return h.ui.redirect(w, r, link("/buckets/policy", "bucket", bucket), "Saved the policy of bucket "+bucket+".")
}

func (h *permissionHandlers) removePolicy(w http.ResponseWriter, r *http.Request) error {
	p, bucket := h.permissions(r), r.FormValue("bucket")
	was, err := sentCondition(r.PostForm)
	if err := cmp.Or(p.Check(r.Context(), "DeleteBucketPolicy"), err); err != nil {
		return err
	}
	if was != nil && was.IsZero() { // Nothing would be removed, so the audit log must not record a removal.
		return invalidf("the form names no policy to remove; reload the page and try again")
	}
	page := link("/buckets/policy", "bucket", bucket)
	if ok, err := h.ui.confirmed(w, r, confirmation{
		Title: "Remove the policy of " + bucket + "?", Button: "Remove policy", Cancel: page,
		Text: "Requests that only this policy allows will be refused. Requests that this policy denies may then succeed.",
	}); !ok {
		return err
	}
	err = p.RemovePolicy(r.Context(), was)
	if foci.KindOf(err) == foci.PreconditionFailed {
		return errChanged("the policy", remedyReopen)
	}
	if err != nil {
		return err
	}
	return h.ui.redirect(w, r, page, "Removed the policy of bucket "+bucket+".")
}

// blockSetting is one setting of a public access block.
type blockSetting struct {
	Name, Effect string
	On           *bool
}

func blockSettings(b *iam.PublicAccessBlock) []blockSetting {
	return []blockSetting{
		{"BlockPublicPolicy", "Refuses a policy that adds public access.", &b.BlockPublicPolicy},
		{"RestrictPublicBuckets", "Ignores the public statements of the policy.", &b.RestrictPublicBuckets},
		{"BlockPublicAcls", "Refuses an ACL that adds public access, for the bucket or for an object.", &b.BlockPublicAcls},
		{"IgnorePublicAcls", "Ignores the public grants of all ACLs.", &b.IgnorePublicAcls},
	}
}

// sentBlock returns the public access block that a form selects.
func sentBlock(form url.Values) (b iam.PublicAccessBlock) {
	for _, s := range blockSettings(&b) {
		*s.On = form.Has(s.Name)
	}
	return b
}

// publicAccessPage is the data of the page of a bucket's public access.
type publicAccessPage struct {
	Bucket                  *client.Bucket
	KnowsPolicy, KnowsACL   bool
	PublicPolicy, PublicACL bool
	Whole                   publicFolder   // Whole describes the bucket's top folder.
	Folders                 []publicFolder // Folders holds the folders that have their own public statement.

	Publishers string // Publishers is empty unless the user is an administrator.

	MayRead, MayChange bool
	Stored, Form       iam.PublicAccessBlock
	Version            string
	Err                error // Err is the reason why the submitted form was refused, or nil.
	Conflict           bool
}

// read reads the settings that decide whether the bucket is public, and records each result in parts.
func (p *publicAccessPage) read(ctx context.Context, from bucketadmin.Permissions, parts *optionalParts) {
	block, version, err := from.PublicAccessBlock(ctx)
	p.MayRead = parts.allowed(err)
	if p.MayRead {
		p.Stored, p.Form, p.Version = block, block, versionField(version)
	}
	p.PublicPolicy, err = from.HasPublicPolicy(ctx)
	p.KnowsPolicy = parts.allowed(err)
	p.PublicACL, err = from.HasPublicACL(ctx)
	p.KnowsACL = parts.allowed(err)
}

// Status returns "public", "private" or "unknown". The status is unknown if it depends on a setting that the user may not read.
func (p *publicAccessPage) Status() string {
	policyCounts := !p.Stored.RestrictPublicBuckets
	switch {
	case p.PublicACL, p.PublicPolicy && p.MayRead && policyCounts:
		return "public"
	case policyCounts && (p.PublicPolicy || !p.KnowsPolicy), !p.KnowsACL && !p.Stored.IgnorePublicAcls:
		return "unknown"
	}
	return "private"
}

// FormSettings returns the settings that the form shows.
func (p *publicAccessPage) FormSettings() []blockSetting { return blockSettings(&p.Form) }

// StoredSettings describes the stored settings.
func (p *publicAccessPage) StoredSettings() string { return describeBlock(p.Stored) }

// Checked reports whether the setting is on.
func (s blockSetting) Checked() bool { return *s.On }

func describeBlock(b iam.PublicAccessBlock) string {
	var on string
	for _, s := range blockSettings(&b) {
		if *s.On {
			on += ", " + s.Name
		}
	}
	return cmp.Or(on, ", nothing is blocked")[len(", "):]
}

// renderPublic sends the page of a bucket's public access. The error of a refused form may be nil.
func (h *permissionHandlers) renderPublic(w http.ResponseWriter, r *http.Request, refused error) error {
	ctx, p := r.Context(), h.permissions(r)
	page := publicAccessPage{Bucket: &client.Bucket{Name: r.FormValue("bucket")}, Version: versionUnread}
	var parts optionalParts
	page.read(ctx, p, &parts)
	page.MayChange = parts.allowed(p.Check(ctx, "PutPublicAccessBlock"))
	publishers, err := p.Publishers(ctx)
	if parts.allowed(err) {
		page.Publishers = publishers
	}
	if err := parts.err(); err != nil {
		return cmp.Or(refused, err)
	}
	page.Whole, page.Folders = h.policy.publicFolders(r, page.Bucket.Name, "")
	page.Conflict = foci.KindOf(refused) == foci.PreconditionFailed && page.MayRead
	switch {
	case page.Conflict:
		page.Form, page.Err = sentBlock(r.PostForm), errChanged("the settings", remedyReplace)
	case refused != nil:
		page.Form, page.Version, page.Err = sentBlock(r.PostForm), r.PostForm.Get("version"), refused
	}
	return h.ui.renderForm(w, r, view{Title: "Public access to " + page.Bucket.Name, Nav: "buckets", Template: "bucket-public", Data: &page}, refused)
}

func (h *permissionHandlers) savePublic(w http.ResponseWriter, r *http.Request) error {
	block, bucket := sentBlock(r.PostForm), r.FormValue("bucket")
	was, err := sentCondition(r.PostForm)
	if err == nil {
		err = h.permissions(r).SetPublicAccessBlock(r.Context(), block, was)
	}
	if err != nil {
		return h.renderPublic(w, r, err)
	}
	notice := fmt.Sprintf("Saved the public access block of bucket %s: %s.", bucket, describeBlock(block))
	return h.ui.redirect(w, r, link("/buckets/public", "bucket", bucket), notice)
}

func (h *permissionHandlers) savePublishers(w http.ResponseWriter, r *http.Request) error {
	who, bucket := r.PostForm.Get("publishers"), r.FormValue("bucket")
	if err := h.permissions(r).SetPublishers(r.Context(), who); err != nil {
		return err
	}
	return h.ui.redirect(w, r, link("/buckets/public", "bucket", bucket), "The publishers of bucket "+bucket+" are the "+who+".")
}
