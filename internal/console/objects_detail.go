package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
)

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

// sealedSession can open SSE-C objects. Their content is ciphertext, which must not reach the browser.
func (s *Server) sealedSession() *client.Session {
	return s.session.With(client.SessionOptions{CustomerSealed: true})
}

const versionPageSize = 50

// objectPage is the data of the page of an object.
type objectPage struct {
	Ref      objectRef
	Title    string
	Crumbs   []folderCrumb
	Settings client.Bucket
	Writable bool

	Shown      client.ObjectVersion // Shown is the version that Ref selects. It may be a delete marker.
	Info       client.Info
	Attributes *objmeta.Attributes
	Modified   time.Time
	Preview    objectPreview
	Lock       client.ObjectLock
	LockErr    error
	DeleteURL  string

	Versions           []objectVersionRow
	VersionsErr        error
	FirstURL, OlderURL string

	Link    *client.ShareLink // Link is the share link that the user has just created.
	LinkErr error
	Expires string // Expires is the lifetime that is selected in the form for a share link.
}

// objectVersionRow is a row of the table of versions.
type objectVersionRow struct {
	client.ObjectVersion
	Ref   objectRef
	Shown bool
}

func (s *Server) showObject(w http.ResponseWriter, r *http.Request) error {
	page, err := s.loadObjectPage(r)
	if err != nil {
		return err
	}
	return s.renderObject(w, r, page)
}

func (s *Server) renderObject(w http.ResponseWriter, r *http.Request, page *objectPage) error {
	return s.render(w, r, view{Title: page.Ref.String(), Nav: "buckets", Template: "objects-object", Data: page})
}

// loadObjectPage fails only if the version cannot be found. The preview, the lock and the list of versions
// show their own errors, so that the user can still restore an earlier version of an unreadable object.
func (s *Server) loadObjectPage(r *http.Request) (*objectPage, error) {
	ctx := r.Context()
	ref, err := parseObjectRef(r)
	if err != nil {
		return nil, err
	}
	folder, name := splitKey(ref.Key)
	p := &objectPage{Ref: ref, Title: cmp.Or(name, ref.Key), Crumbs: folderCrumbs(ref.Bucket, folder), Expires: "1h"}
	if p.Shown, err = s.statVersion(ctx, ref); err != nil {
		return nil, err
	}
	p.Settings, p.Writable = s.client.Bucket(ref.Bucket), s.mayChangeObjects(ref.Bucket)
	if p.Settings.Versioning != client.VersioningOff {
		if p.VersionsErr = s.authorizeListing(ctx, "ListObjectVersions", ref.Bucket, ref.Key); p.VersionsErr == nil {
			p.VersionsErr = p.loadVersions(ctx, s.session, client.VersionID(r.URL.Query().Get("after")))
		}
	}
	if p.Shown.DeleteMarker {
		return p, nil
	}
	p.Info = objmeta.VersionInfo(ref.Bucket, &p.Shown)
	if p.Settings.ObjectLock != nil {
		if p.LockErr = cmp.Or(s.authorizeOn(ctx, "GetObjectRetention", ref, &p.Info), s.authorizeOn(ctx, "GetObjectLegalHold", ref, &p.Info)); p.LockErr == nil {
			p.Lock, p.LockErr = s.session.ObjectLock(ctx, ref.Name, ref.Version)
		}
	}
	if obj, err := s.open(ctx, s.sealedSession(), ref); err != nil {
		p.Preview.Err = err
	} else {
		defer obj.Close()
		p.Info, p.Preview = obj.Info(), previewObject(obj)
	}
	p.Attributes = objmeta.Of(&p.Info)
	if p.Attributes.Tags != "" && s.authorizeOn(ctx, "GetObjectTagging", ref, &p.Info) != nil {
		p.Attributes.Tags = ""
	}
	p.Modified = p.Attributes.Modified(&p.Info)
	p.DeleteURL = link("/buckets/delete", "bucket", ref.Bucket, "key", ref.Key, "content", contentTag(p.Info.Written, p.Info.Size))
	return p, nil
}

// loadVersions loads one page of the versions that are older than after, or the newest versions if after is empty.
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
