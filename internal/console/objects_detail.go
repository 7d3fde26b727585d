package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// objectHandlers serves the page of an object, and creates share links.
type objectHandlers struct {
	ui     *renderer
	policy *policy
}

func (h *objectHandlers) route(rt *router) {
	rt.page("/buckets/object", h.showObject)
	rt.action("/buckets/share", h.shareObject)
}

// objectRef selects a version of an object. An empty Version selects the current version.
type objectRef struct {
	foci.Name
	Version client.VersionID
}

func parseObjectRef(r *http.Request) (ref objectRef, err error) {
	q, err := browsingQuery(r)
	if err != nil {
		return ref, err
	}
	ref.Name = foci.Name{Bucket: q.Get("bucket"), Key: q.Get("key")}
	if q.Has("version") {
		ref.Version, err = client.ParseVersionID(q.Get("version"))
	}
	return ref, cmp.Or(err, ref.Validate())
}

// URL returns the address of a page or action of the object, such as "download".
func (o objectRef) URL(page string) string {
	return link("/buckets/"+page, "bucket", o.Bucket, "key", o.Key, "version", o.Version)
}

// Current returns a reference to the current version of the same object.
func (o objectRef) Current() objectRef { return objectRef{Name: o.Name} }

func (o objectRef) folderURL() string {
	folder, _ := splitKey(o.Key)
	return folderQuery{Bucket: o.Bucket, Prefix: folder}.URL()
}

// exactID returns an ID of v that, unlike the ID null, cannot select a version that is written later.
func exactID(v *client.ObjectVersion) client.VersionID { return client.VersionID(v.Cursor.String()) }

// contentTag identifies the content of an object. It includes the size, because an append that arrives
// after a newer one changes the content but not the time of the last write.
func contentTag(written foci.Version, size int64) string { return fmt.Sprintf("%v-%d", written, size) }

// sealed lets a session open SSE-C objects. Their content is ciphertext, which must not reach the browser.
var sealed = peer.Options{CustomerSealed: true}

const versionPageSize = 50

// objectPage is the data of the page of an object.
type objectPage struct {
	Ref      objectRef
	Title    string
	Crumbs   []folderCrumb
	Settings client.Bucket
	May      objectControls

	Shown                                client.ObjectVersion // Shown is the version that Ref selects. It may be a delete marker.
	Info                                 client.Info
	EncryptionErr                        error // EncryptionErr says why Info.Encryption is unknown.
	Attributes                           *objmeta.Attributes
	Modified                             time.Time
	Preview                              objectPreview
	Lock                                 client.ObjectLock
	LockErr                              error
	ShowsRetention, ShowsHold, ShowsTags bool
	Tags                                 []s3xml.Tag
	DeleteURL                            string

	Versions           []objectVersionRow
	VersionsErr        error
	FirstURL, OlderURL string

	Link    *client.ShareLink // Link is the share link that the user has just created.
	LinkErr error
	Expires string // Expires is the lifetime that is selected in the form for a share link.
}

// objectControls lists the changes that the page of an object offers.
type objectControls struct{ Delete, DeleteVersions, Restore, Tag, PlaceHold, LiftHold bool }

// objectVersionRow is a row of the table of versions.
type objectVersionRow struct {
	client.ObjectVersion
	Ref   objectRef
	Shown bool
}

func (h *objectHandlers) showObject(w http.ResponseWriter, r *http.Request) error {
	page, err := h.loadObjectPage(r)
	if err != nil {
		return err
	}
	return h.renderObject(w, r, page)
}

func (h *objectHandlers) renderObject(w http.ResponseWriter, r *http.Request, page *objectPage) error {
	return h.ui.render(w, r, view{Title: page.Ref.String(), Nav: "buckets", Template: "objects-object", Data: page})
}

// loadObjectPage fails only if the version cannot be found. The preview, the lock and the list of versions
// show their own errors, so that the user can still restore an earlier version of an unreadable object.
func (h *objectHandlers) loadObjectPage(r *http.Request) (*objectPage, error) {
	ctx := r.Context()
	ref, err := parseObjectRef(r)
	if err != nil {
		return nil, err
	}
	folder, name := splitKey(ref.Key)
	p := &objectPage{Ref: ref, Title: cmp.Or(name, ref.Key), Crumbs: folderCrumbs(ref.Bucket, folder), Expires: "1h"}
	s, shown, err := h.policy.statVersion(ctx, ref)
	if err != nil {
		return nil, err
	}
	p.Shown, p.Settings = shown, s.Client().Bucket(ref.Bucket)
	admin := h.sessionWithWriters(&p.Settings)
	if admin != nil {
		v, _ := admin.StatVersion(ctx, ref.Name, exactID(&shown)) // The page omits the writer of a version that has just been replaced.
		p.Shown.Writer = v.Writer
	}
	if p.Settings.Versioning != client.VersioningOff {
		if s, p.VersionsErr = h.policy.grant(ctx, versionsOf(ref.Name)); p.VersionsErr == nil {
			p.VersionsErr = p.loadVersions(ctx, cmp.Or(admin, s), client.VersionID(r.URL.Query().Get("after")))
		}
	}
	if !isReadOnly(&p.Settings) {
		h.addControls(ctx, p)
	}
	if p.Shown.DeleteMarker {
		return p, nil
	}
	p.Info = objmeta.VersionInfo(ref.Bucket, &p.Shown)
	if p.Settings.ObjectLock != nil {
		h.addLock(ctx, p)
	}
	err = h.policy.read(r, ref, sealed, func(t *transfer, obj content) (err error) {
		p.Info = obj.Info()
		p.Preview, err = previewObject(t, obj)
		return err
	})
	if err != nil {
		p.Preview = objectPreview{Err: err}
	}
	p.Info.Encryption, p.EncryptionErr = s.StoredEncryption(ctx, &p.Info)
	p.ShowsTags = h.policy.allows(ctx, ref.queryOn("GetObjectTagging", p.Info))
	p.Attributes = objmeta.Of(&p.Info)
	if !p.ShowsTags {
		p.Attributes.Tags = ""
	}
	p.Tags, p.Modified = tagsOf(p.Attributes.Tags), p.Attributes.Modified(&p.Info)
	p.DeleteURL = link("/buckets/delete", "bucket", ref.Bucket, "key", ref.Key, "content", contentTag(p.Info.Written, p.Info.Size))
	return p, nil
}

// addControls decides which changes to offer. It checks only the shown version, because each action is authorized again when it runs.
func (h *objectHandlers) addControls(ctx context.Context, p *objectPage) {
	current, info := p.Ref.Current(), objmeta.VersionInfo(p.Ref.Bucket, &p.Shown)
	p.May.Delete = h.policy.allows(ctx, current.query("DeleteObject"))
	if len(p.Versions) > 0 {
		p.May.DeleteVersions = h.policy.allows(ctx, objectRef{p.Ref.Name, p.Shown.ID}.queryOn("DeleteObject", info))
		p.May.Restore = h.policy.allows(ctx, restoreQuery(p.Ref.Name, &p.Shown))
	}
	tagging := p.Ref.queryOn("PutObjectTagging", info)
	tagging.Tags = tagging.Object.Tags
	p.May.Tag = h.policy.allows(ctx, tagging) || tagging.Tags != "" && h.policy.allows(ctx, p.Ref.queryOn("DeleteObjectTagging", info))
}

// addLock adds the parts of the version's lock that the viewer may read, and the controls for the legal hold.
func (h *objectHandlers) addLock(ctx context.Context, p *objectPage) {
	forRetention, retentionErr := h.policy.grant(ctx, p.Ref.queryOn("GetObjectRetention", p.Info))
	forHold, holdErr := h.policy.grant(ctx, p.Ref.queryOn("GetObjectLegalHold", p.Info))
	p.LockErr = retentionErr
	if s := cmp.Or(forRetention, forHold); s != nil {
		p.Lock, p.LockErr = s.ObjectLock(ctx, p.Ref.Name, p.Ref.Version)
	}
	p.ShowsRetention, p.ShowsHold = retentionErr == nil && p.LockErr == nil, holdErr == nil && p.LockErr == nil
	p.May.PlaceHold = (!p.ShowsHold || !p.Lock.LegalHold) && h.policy.offersHold(ctx, p.Ref, true)
	p.May.LiftHold = (!p.ShowsHold || p.Lock.LegalHold) && h.policy.offersHold(ctx, p.Ref, false)
}

// sessionWithWriters returns a session that reports the writers in a bucket. It returns nil if the viewer is not an
// administrator. Use the session only for a request that the policy has granted.
func (h *objectHandlers) sessionWithWriters(b *client.Bucket) *client.Session {
	if v := h.policy.viewer; !v.isAdmin() || !v.rights.Allows(rights.Read, b.Name) || b.Export != nil {
		return nil
	}
	return h.policy.own.With(client.SessionOptions{Writers: true})
}

// loadVersions loads one page of the versions that are older than the version in the after argument. If that argument
// is empty, it loads the newest versions.
func (p *objectPage) loadVersions(ctx context.Context, s *client.Session, after client.VersionID) error {
	n := p.Ref.Name
	versions := s.Versions(ctx, n)
	if after != "" {
		p.FirstURL = p.Ref.URL("object")
		versions = s.ListVersions(ctx, n.Bucket, client.ListVersionsOptions{Prefix: n.Key, AfterKey: n.Key, AfterVersion: after, Limit: versionPageSize + 1})
	}
	for v, err := range versions {
		if err != nil || v.Key != n.Key {
			return err
		}
		if len(p.Versions) == versionPageSize {
			p.OlderURL = link("/buckets/object", "bucket", n.Bucket, "key", n.Key, "version", p.Ref.Version, "after", p.Versions[versionPageSize-1].Ref.Version)
			break
		}
		v.Size = objmeta.ContentSize(v.Size, v.Meta)
		p.Versions = append(p.Versions, objectVersionRow{v, objectRef{n, exactID(&v)}, v.Cursor == p.Shown.Cursor})
	}
	return nil
}

// shareObject shows the object's page with a new share link. It does not redirect, so that the link never
// becomes part of an address in the browser's history.
func (h *objectHandlers) shareObject(w http.ResponseWriter, r *http.Request) error {
	expires, err := time.ParseDuration(r.PostForm.Get("expires"))
	if err != nil || expires <= 0 {
		return invalidf("lifetime %.80q: want a positive duration, such as 1h", r.PostForm.Get("expires"))
	}
	page, err := h.loadObjectPage(r)
	if err != nil {
		return err
	}
	o := client.ShareOptions{Expires: expires, Endpoint: r.PostForm.Get("endpoint")}
	if page.Ref.Version != "" {
		o.VersionID = page.Shown.ID // In S3, the only ID of a null version is "null".
	}
	share := h.policy.own.Share
	if visit := visitOf(r.Context()); visit != nil {
		share = visit.Share // A link that is tied to the view's certificate would outlive the person's access.
	}
	shared, err := share(r.Context(), page.Ref.Name, o)
	if o.VersionID == client.NullVersion && page.Settings.Versioning != client.VersioningEnabled {
		shared.Warnings = append(shared.Warnings, "Versioning is not enabled, so the next write replaces the version null. The link then downloads the new content.")
	}
	if page.Expires, page.LinkErr = r.PostForm.Get("expires"), err; err == nil {
		page.Link = &shared
	}
	return h.renderObject(w, r, page)
}
