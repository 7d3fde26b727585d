package console

import (
	"context"
	"net/http"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// bucketSettingsHandlers serves the page that changes the settings of a bucket or removes the bucket.
type bucketSettingsHandlers struct {
	ui     *renderer
	policy *policy
	editor *bucketEditor
	client *client.Client
}

func (h *bucketSettingsHandlers) route(rt *router) {
	rt.page("/buckets/settings", h.bucketSettingsPage)
	rt.action("/buckets/settings", h.editor.action(h.saveBucket))
	rt.action("/buckets/convert", h.editor.action(h.convertBucket))
	rt.action("/buckets/remove", h.editor.action(h.removeBucket))
}

func (h *bucketSettingsHandlers) bucketSettingsPage(w http.ResponseWriter, r *http.Request) error {
	b, err := h.editor.current(r)
	if err != nil {
		return err
	}
	f := newBucketForm(bucketFields(b))
	if r.Form.Has("was") { // The user has canceled a confirmation.
		f = mergeBucketForm(r.Form, b)
	}
	return h.renderBucketSettings(w, r, b, f)
}

// renderBucketSettings sends the settings page. A refused form is sent with status 200, because the browser
// would log any other status as an error.
func (h *bucketSettingsHandlers) renderBucketSettings(w http.ResponseWriter, r *http.Request, b *client.Bucket, f *bucketForm) error {
	return h.ui.render(w, r, view{Title: "Settings of " + b.Name, Nav: "buckets", Template: "bucket-settings", Data: struct {
		settingsForm
		May         settingControls
		Was, Groups string
		Usage       *client.Usage
		Redundancy  *bucketlayout.Redundancy
		Regroup     *layout.Regroup
		Serving     *servingSettings
	}{
		h.editor.settingsForm(r.Context(), b, f), h.controls(r.Context(), b.Name), bucketFields(b).Encode(), layout.GroupList(b.Groups),
		h.editor.usage(r.Context(), b), h.editor.redundancy(r.Context(), b), peer.Of(h.client).Layout().RegroupOf(b.Name),
		h.policy.serving(r.Context(), b),
	}})
}

// settingControls lists the settings that the page shows, and the changes that it offers.
type settingControls struct{ SeeVersioning, SeeEncryption, SeeLock, Change, Remove bool }

func (h *bucketSettingsHandlers) controls(ctx context.Context, bucket string) settingControls {
	allows := func(operation string) bool { return h.policy.allowsSetting(ctx, operation, bucket) }
	c := settingControls{
		SeeVersioning: allows("GetBucketVersioning"), SeeEncryption: allows("GetBucketEncryption"), SeeLock: allows("GetObjectLockConfiguration"),
		Remove: allows("DeleteBucket"),
	}
	c.Change = h.policy.viewer.isAdmin() || c.SeeVersioning && allows("PutBucketVersioning") ||
		c.SeeEncryption && allows("PutBucketEncryption") || c.SeeLock && allows("PutObjectLockConfiguration")
	return c
}

func (h *bucketSettingsHandlers) saveBucket(w http.ResponseWriter, r *http.Request) error {
	b, err := h.editor.current(r)
	if err != nil {
		return err
	}
	ctx, page := r.Context(), link("/buckets/settings", "bucket", b.Name)
	f := mergeBucketForm(r.PostForm, b)
	change := f.change(b)
	buckets := h.policy.buckets(ctx)
	if len(f.Errors) == 0 {
		err := buckets.Check(ctx, b.Name, change)
		recordRefusal(r, err)
		f.refuseSetting(err)
	}
	if len(f.Errors) > 0 {
		return h.renderBucketSettings(w, r, b, f)
	}
	if change == (client.BucketSettings{}) {
		return h.ui.redirectUnlogged(w, r, page, "The bucket already has these settings.")
	}
	c := confirmation{Title: "Change the settings of " + b.Name + "?", Button: "Save settings", Cancel: cancelLink("/buckets/settings", r.Form)}
	if ok, err := h.editor.confirmChange(w, r, b, &change, c); !ok {
		return err
	}
	change.Why = "foci console: settings of bucket " + b.Name
	if err := buckets.Set(ctx, b.Name, change); err != nil {
		recordRefusal(r, err)
		f.refuse("", err)
		return h.renderBucketSettings(w, r, b, f)
	}
	return h.ui.redirect(w, r, page, "The settings were saved.")
}

func (h *bucketSettingsHandlers) removeBucket(w http.ResponseWriter, r *http.Request) error {
	b, err := h.editor.current(r)
	if err != nil {
		return err
	}
	buckets := h.policy.buckets(r.Context())
	if err := buckets.Authorize(r.Context(), "DeleteBucket", b.Name); err != nil {
		return err
	}
	c := confirmation{
		Title: "Remove bucket " + b.Name + "?", Button: "Remove bucket", Type: b.Name, Cancel: link("/buckets/settings", "bucket", b.Name),
		Text: "The bucket has no objects or versions. Removing it cannot be undone.",
		Items: []string{
			"Its unfinished multipart uploads are aborted, and their parts are deleted.",
			"Its versioning state, quota, default encryption, object lock, lifecycle rules, policy and other S3 settings are removed.",
			"A later put creates the bucket again, without these settings.",
		},
	}
	if b.Creating {
		c.Text, c.Items = "The bucket is still being created. Removing it cancels the creation.", nil
	}
	o := client.BucketOptions{DryRun: true, Why: "foci console: remove bucket " + b.Name}
	if err = buckets.Remove(r.Context(), b.Name, o); err == nil {
		if ok, err := h.ui.confirmed(w, r, c); !ok {
			return err
		}
		o.DryRun = false
		err = buckets.Remove(r.Context(), b.Name, o)
	}
	if err != nil {
		f := newBucketForm(bucketFields(b))
		f.refuse("", err)
		return h.renderBucketSettings(w, r, b, f)
	}
	return h.ui.redirect(w, r, "/buckets", "Bucket "+b.Name+" was removed.")
}
