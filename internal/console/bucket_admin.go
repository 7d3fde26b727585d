package console

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/bucketadmin"
)

// detailTimeout limits each read of optional data for the settings page.
const detailTimeout = 3 * time.Second

func (s *Server) routeBucketAdmin() {
	if s.restricted() {
		s.page("/buckets/new", s.adminOnly("Creating a bucket", nil))
	} else {
		s.page("/buckets/new", s.newBucketPage)
	}
	s.action("/buckets/new", s.bucketAction(s.createBucket))
	s.page("/buckets/settings", s.bucketSettingsPage)
	s.action("/buckets/settings", s.bucketAction(s.saveBucket))
	s.action("/buckets/remove", s.bucketAction(s.removeBucket))
	s.page("/buckets/lifecycle", s.lifecyclePage)
	s.action("/buckets/lifecycle/add", s.bucketAction(s.addRule))
	s.action("/buckets/lifecycle/remove", s.bucketAction(s.removeRule))
}

// bucketAction refuses a credential without the admin right at once, instead of after a confirmation.
func (s *Server) bucketAction(h handler) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if !s.rights.Allows(rights.Admin, "") {
			return foci.Errorf(foci.Denied, "creating, changing and removing buckets needs the admin right")
		}
		return h(w, r)
	}
}

// currentBucket describes the bucket that a request names. It first fetches a node's layout, because a
// change of a quota does not make the client's layout stale.
func (s *Server) currentBucket(r *http.Request) (*client.Bucket, error) {
	ctx, name := r.Context(), r.FormValue("bucket")
	if err := cmp.Or(foci.ValidateBucket(name), s.checkVisible(name)); err != nil {
		return nil, err
	}
	p := peer.Of(s.client)
	var l *layout.Layout
	err := p.AnyNode(func(n foci.NodeID) (err error) {
		l, err = p.LayoutOf(ctx, n)
		return err
	})
	if err == nil {
		err = p.AwaitLayout(ctx, l.Epoch, p.Now()+pageTimeout)
	}
	if err != nil {
		return nil, err
	}
	if b := s.client.Bucket(name); b.Creating {
		return &b, nil
	}
	b, err := s.session.StatBucket(ctx, name)
	return &b, err
}

// bucketUsage returns the usage of a bucket, or nil if the usage cannot be read.
func (s *Server) bucketUsage(ctx context.Context, b *client.Bucket) *client.Usage {
	if b.Creating {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, detailTimeout)
	defer cancel()
	u, err := s.session.Usage(ctx, b.Name)
	if err != nil {
		return nil
	}
	return &u
}

// bucketRedundancy returns the redundancy of a bucket, or nil if the redundancy cannot be read.
func (s *Server) bucketRedundancy(ctx context.Context, b *client.Bucket) *client.Redundancy {
	if b.Creating {
		return nil
	}
	r, err := s.impatient().Redundancy(ctx, b.Name)
	if err != nil {
		return nil
	}
	return &r
}

// settingsForm is the data of the templates that show the fields of a bucket's settings.
type settingsForm struct {
	Form    *bucketForm
	Bucket  *client.Bucket
	Keys    []string // Keys are the names of the master keys.
	KeysErr error
}

func (s *Server) settingsForm(ctx context.Context, b *client.Bucket, f *bucketForm) settingsForm {
	ctx, cancel := context.WithTimeout(ctx, detailTimeout)
	defer cancel()
	out := settingsForm{Form: f, Bucket: b}
	if s.rights.Allows(rights.Admin, "") {
		out.Keys, out.KeysErr = s.client.EncryptionKeys(ctx)
	}
	// If the list lacked the bucket's current key, the browser would select "Off" and the next save would
	// remove the encryption.
	if key := f.Get("encryption"); key != "" && !slices.Contains(out.Keys, key) {
		out.Keys = append(out.Keys, key)
	}
	return out
}

func (s *Server) bucketSettingsPage(w http.ResponseWriter, r *http.Request) error {
	b, err := s.currentBucket(r)
	if err != nil {
		return err
	}
	f := newBucketForm(bucketFields(b))
	if r.Form.Has("was") { // The user has canceled a confirmation.
		f = mergeBucketForm(r.Form, b)
	}
	return s.renderBucketSettings(w, r, b, f)
}

// renderBucketSettings sends the settings page. A refused form is sent with status 200, because the browser
// would log any other status as an error.
func (s *Server) renderBucketSettings(w http.ResponseWriter, r *http.Request, b *client.Bucket, f *bucketForm) error {
	return s.render(w, r, view{Title: "Settings of " + b.Name, Nav: "buckets", Template: "bucket-settings", Data: struct {
		settingsForm
		Was, Groups string
		Usage       *client.Usage
		Redundancy  *client.Redundancy
		Regroup     *layout.Regroup
	}{
		s.settingsForm(r.Context(), b, f), bucketFields(b).Encode(), layout.GroupList(b.Groups),
		s.bucketUsage(r.Context(), b), s.bucketRedundancy(r.Context(), b), s.monitor.peer.Layout().RegroupOf(b.Name),
	}})
}

func (s *Server) saveBucket(w http.ResponseWriter, r *http.Request) error {
	b, err := s.currentBucket(r)
	if err != nil {
		return err
	}
	ctx, page := r.Context(), link("/buckets/settings", "bucket", b.Name)
	f := mergeBucketForm(r.PostForm, b)
	change := f.change(b)
	f.refuse("", s.authorizeSettings(ctx, b.Name, &change))
	if change.Encryption != nil {
		f.refuse("encryption", s.client.CheckEncryption(ctx, *change.Encryption))
	}
	if len(f.Errors) > 0 {
		return s.renderBucketSettings(w, r, b, f)
	}
	if change == (client.BucketSettings{}) {
		return s.redirectUnlogged(w, r, page, "The bucket already has these settings.")
	}
	c := confirmation{Title: "Change the settings of " + b.Name + "?", Button: "Save settings", Cancel: cancelLink("/buckets/settings", r.Form)}
	if ok, err := s.confirmBucketChange(w, r, b, &change, c); !ok {
		return err
	}
	change.Why = "foci console: settings of bucket " + b.Name
	if err := s.client.SetBucket(ctx, b.Name, change); err != nil {
		f.refuse("", err)
		return s.renderBucketSettings(w, r, b, f)
	}
	return s.redirect(w, r, page, "The settings were saved.")
}

// confirmBucketChange adds the consequences of a change to c, and asks for confirmation if c then lists any.
func (s *Server) confirmBucketChange(w http.ResponseWriter, r *http.Request, b *client.Bucket, change *client.BucketSettings, c confirmation) (bool, error) {
	var usage *client.Usage
	if change.Quota != nil {
		usage = s.bucketUsage(r.Context(), b)
	}
	c.Items = append(c.Items, consequences(b, change, usage)...)
	l := peer.Of(s.client).Layout()
	switch protects := change.ObjectLock != nil || change.Encryption != nil && !change.Encryption.IsZero(); {
	case protects && !l.Allows(feature.Protection):
		c.Items = append(c.Items, "This is the cluster's first use of encryption or object lock. Afterwards, no node can be downgraded to a release without them.")
	case *change != client.BucketSettings{} && !l.Allows(feature.ObjectModel):
		c.Items = append(c.Items, "This is the cluster's first use of versioning or quotas. Afterwards, no node can be downgraded to a release without them.")
	}
	if lock := change.ObjectLock; lock != nil && (b.ObjectLock == nil || lock.Mode == client.Compliance) {
		c.Type = b.Name
	}
	if len(c.Items) == 0 {
		return true, nil
	}
	return s.confirmed(w, r, c)
}

func (s *Server) removeBucket(w http.ResponseWriter, r *http.Request) error {
	b, err := s.currentBucket(r)
	if err != nil {
		return err
	}
	if err := s.authorizeBucket(r.Context(), "DeleteBucket", b.Name); err != nil {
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
	if err = bucketadmin.Remove(r.Context(), s.client, b.Name, o); err == nil {
		if ok, err := s.confirmed(w, r, c); !ok {
			return err
		}
		o.DryRun = false
		err = bucketadmin.Remove(r.Context(), s.client, b.Name, o)
	}
	if err != nil {
		f := newBucketForm(bucketFields(b))
		f.refuse("", err)
		return s.renderBucketSettings(w, r, b, f)
	}
	return s.redirect(w, r, "/buckets", "Bucket "+b.Name+" was removed.")
}
