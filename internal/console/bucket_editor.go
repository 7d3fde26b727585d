package console

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// detailTimeout limits each read of optional data for the settings page.
const detailTimeout = 3 * time.Second

// bucketEditor has the steps that the pages for new buckets, settings and lifecycle rules share.
type bucketEditor struct {
	ui     *renderer
	viewer *viewer
	policy *policy
	client *client.Client
}

// action wraps h so that a credential without the admin right is refused before any confirmation. For a logged-in
// person, [Buckets] makes that decision.
func (e *bucketEditor) action(h handler) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if !e.viewer.isAdmin() && !e.viewer.personal {
			return foci.Errorf(foci.Denied, "creating, changing and removing buckets needs the admin right")
		}
		return h(w, r)
	}
}

// current describes the bucket that a request names, without the settings that the viewer may not read. It first
// fetches a node's layout, because the client does not detect on its own that a quota has changed.
func (e *bucketEditor) current(r *http.Request) (*client.Bucket, error) {
	ctx, name := r.Context(), r.FormValue("bucket")
	if err := foci.ValidateBucket(name); err != nil {
		return nil, err
	}
	p := peer.Of(e.client)
	var l *layout.Layout
	err := p.AnyNode(func(n foci.NodeID) (err error) {
		l, err = p.LayoutOf(ctx, n)
		if foci.KindOf(err) == foci.Canceled && ctx.Err() == nil { // One slow node must not fail the page.
			return foci.Errorf(foci.Unreachable, "node %s has not sent its layout in time", n.Short())
		}
		return err
	})
	if err == nil {
		err = p.AwaitLayout(ctx, l.Epoch, p.Now()+pageTimeout)
	}
	if err != nil {
		return nil, err
	}
	b, err := e.policy.buckets(ctx).Stat(ctx, name)
	e.policy.redact(ctx, &b)
	return &b, err
}

// usage returns the usage of a bucket, or nil if the usage cannot be read.
func (e *bucketEditor) usage(ctx context.Context, b *client.Bucket) *client.Usage {
	if b.Creating || b.Export != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, detailTimeout)
	defer cancel()
	s := e.policy.grantUsage(ctx, b.Name, "ListObjectsV2", "ListObjectVersions", "ListMultipartUploads")
	if s == nil {
		return nil
	}
	u, err := s.Usage(ctx, b.Name)
	if err != nil {
		return nil
	}
	return &u
}

// redundancy returns the redundancy of a bucket, or nil if the redundancy cannot be read.
func (e *bucketEditor) redundancy(ctx context.Context, b *client.Bucket) *bucketlayout.Redundancy {
	if b.Creating || b.Export != nil || e.viewer.restricted() {
		return nil
	}
	r, err := bucketlayout.RedundancyOf(ctx, impatient(e.client), b.Name)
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

func (e *bucketEditor) settingsForm(ctx context.Context, b *client.Bucket, f *bucketForm) settingsForm {
	ctx, cancel := context.WithTimeout(ctx, detailTimeout)
	defer cancel()
	out := settingsForm{Form: f, Bucket: b}
	if e.viewer.isAdmin() {
		out.Keys, out.KeysErr = bucketlayout.EncryptionKeys(ctx, e.client)
	}
	// If the list lacked the bucket's current key, the browser would select "Off" and the next save would
	// remove the encryption.
	if key := f.Get("encryption"); key != "" && !slices.Contains(out.Keys, key) {
		out.Keys = append(out.Keys, key)
	}
	return out
}

// confirmChange adds the consequences of a change to c, and asks for confirmation if c then has any consequences.
func (e *bucketEditor) confirmChange(w http.ResponseWriter, r *http.Request, b *client.Bucket, change *client.BucketSettings, c confirmation) (bool, error) {
	var usage *client.Usage
	if change.Quota != nil {
		usage = e.usage(r.Context(), b)
	}
	c.Items = append(c.Items, consequences(b, change, usage)...)
	if lock := change.ObjectLock; lock != nil && (b.ObjectLock == nil || lock.Mode == client.Compliance) {
		c.Type = b.Name
	}
	if len(c.Items) == 0 {
		return true, nil
	}
	return e.ui.confirmed(w, r, c)
}
