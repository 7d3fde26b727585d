package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// label returns the object's name for use in a message.
func (o objectRef) label() string { return display.Text(o.String()) }

// checkWriteRight fails if the credential may not write to a bucket. The nodes enforce the right, but
// this check spares the user a confirmation or an upload that is bound to fail.
func (s *Server) checkWriteRight(bucket string) error {
	if !s.rights.Allows(rights.Write, bucket) {
		return foci.Errorf(foci.Denied, "your credential may not write to bucket %s", bucket)
	}
	return nil
}

// versionToChange returns the target of an action that applies to one version.
func (s *Server) versionToChange(r *http.Request) (objectRef, error) {
	ref, err := parseObjectRef(r)
	if err == nil && ref.Version == "" {
		err = invalidf("the request names no version of %s", ref.label())
	}
	return ref, cmp.Or(err, s.checkWriteRight(ref.Bucket))
}

// objectToChange returns the target of an action that applies to an object.
func (s *Server) objectToChange(r *http.Request) (objectRef, error) {
	ref, err := parseObjectRef(r)
	if err == nil && ref.Version != "" {
		err = invalidf("this action applies to the object %s, not to one of its versions", ref.label())
	}
	return ref, cmp.Or(err, s.checkWriteRight(ref.Bucket))
}

// finishChange is like [Server.redirect] for an action that has changed an object.
func (s *Server) finishChange(w http.ResponseWriter, r *http.Request, ref objectRef, to, notice string) error {
	recordObjectChange(r, ref.Name, notice)
	return s.redirectUnlogged(w, r, to, notice)
}

// overwrite describes what a put or a delete does to the existing content of an object.
type overwrite struct {
	Versioning client.Versioning
	// Lost is the version that is deleted permanently, or zero. Unless versioning is enabled, each write
	// replaces the version with the ID null, even if that version is not current.
	Lost client.ObjectVersion
}

func (s *Server) overwriteOf(ctx context.Context, n foci.Name) (overwrite, error) {
	null, err := s.session.StatVersion(ctx, n, client.NullVersion)
	o := overwrite{Versioning: s.client.Bucket(n.Bucket).Versioning} // The read has refreshed an outdated layout.
	if foci.KindOf(err) == foci.NotFound {
		return o, nil
	}
	if o.Versioning != client.VersioningEnabled && !null.DeleteMarker {
		o.Lost = null
	}
	return o, err
}

func (o *overwrite) loses() bool { return o.Lost.ID != "" }

// consequence says which content is lost. It returns the text ifKept if none is lost.
func (o *overwrite) consequence(ifKept string) string {
	switch {
	case !o.loses():
		return ifKept
	case o.Versioning == client.VersioningOff:
		return "The bucket has no versioning, so the console cannot bring the current content back."
	}
	return fmt.Sprintf("Versioning is suspended, so the version with the ID null (%s) is deleted permanently. Other versions are kept.", summarize(&o.Lost))
}

// state returns a string that changes whenever the consequence changes.
func (o *overwrite) state() string { return string(o.Versioning) + "/" + versionState(&o.Lost) }

// summarize returns the size and age by which a user recognizes a version.
func summarize(v *client.ObjectVersion) string {
	return formatSize(v.Size) + ", written " + formatAgo(v.Created)
}

// versionState returns a string that changes when a version is replaced, is appended to, or becomes or
// ceases to be current.
func versionState(v *client.ObjectVersion) string {
	return fmt.Sprintf("%v/%s/%t", v.Cursor, contentTag(v.Written, v.Size), v.Latest)
}

// deleteObject removes an object, unless its content differs from the content that the user's page showed.
func (s *Server) deleteObject(w http.ResponseWriter, r *http.Request) error {
	ref, err := s.objectToChange(r)
	if err != nil {
		return err
	}
	obj, err := s.open(r.Context(), s.sealedSession(), ref)
	if err != nil {
		return err
	}
	defer obj.Close()
	info := obj.Info()
	if err := s.authorizeOn(r.Context(), "DeleteObject", ref, &info); err != nil {
		return err
	}
	if q := r.URL.Query(); q.Has("content") && q.Get("content") != contentTag(info.Written, info.Size) {
		return &foci.Error{
			Kind: foci.PreconditionFailed, Msg: ref.label() + " has changed since the page was loaded, so it was not deleted",
			Fix: "reload the page and check the new content",
		}
	}
	effect, err := s.overwriteOf(r.Context(), ref.Name)
	if err != nil {
		return err
	}
	text := "This deletes " + ref.label() + ". " + effect.consequence("The bucket keeps the object's versions, so you can restore it.")
	if ok, err := s.confirmedFor(w, r, effect.state(), confirmation{Title: "Delete this object?", Text: text, Button: "Delete", Cancel: ref.URL("object")}); !ok {
		return err
	}
	if _, err := obj.RemoveIfUnchanged(r.Context()); err != nil {
		return err
	}
	return s.finishChange(w, r, ref, ref.folderURL(), "Deleted "+ref.label()+".")
}

func (s *Server) deleteObjectVersion(w http.ResponseWriter, r *http.Request) error {
	ref, err := s.versionToChange(r)
	if err != nil {
		return err
	}
	v, err := s.statVersion(r.Context(), ref, "DeleteObject")
	if err != nil {
		return err
	}
	text := fmt.Sprintf("This deletes version %s of %s (%s). You cannot undo this.", v.ID, ref.label(), summarize(&v))
	if v.DeleteMarker {
		text = fmt.Sprintf("This deletes the delete marker %s of %s.", v.ID, ref.label())
	}
	if v.Latest {
		text += " If other versions remain, the newest one becomes current."
	}
	to := ref.Current().URL("object")
	if ok, err := s.confirmedFor(w, r, versionState(&v), confirmation{Title: "Delete this version permanently?", Text: text, Button: "Delete version", Cancel: to}); !ok {
		return err
	}
	if _, err := s.session.DeleteVersion(r.Context(), ref.Name, exactID(&v)); err != nil {
		return err
	}
	if _, err := s.session.StatVersion(r.Context(), ref.Name, ""); err != nil {
		to = ref.folderURL() // No version is left.
	}
	return s.finishChange(w, r, ref, to, fmt.Sprintf("Deleted version %s of %s.", v.ID, ref.label()))
}

// restoreVersion copies an earlier version onto its own key, as foci cp --version does.
func (s *Server) restoreVersion(w http.ResponseWriter, r *http.Request) error {
	ref, err := s.versionToChange(r)
	if err != nil {
		return err
	}
	v, err := s.statVersion(r.Context(), ref)
	if err == nil {
		err = s.authorizeRestore(r.Context(), ref.Name, &v)
	}
	if err != nil {
		return err
	}
	// Read the condition first, so that any write that the confirmation does not describe makes the restore fail.
	o, err := s.ifUnchanged(r.Context(), ref.Name)
	if err != nil {
		return err
	}
	effect, err := s.overwriteOf(r.Context(), ref.Name)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("A copy of version %s (%s) becomes the current version of %s. %s", v.ID, summarize(&v), ref.label(), effect.consequence("All existing versions are kept."))
	page := ref.Current().URL("object")
	if ok, err := s.confirmedFor(w, r, effect.state(), confirmation{Title: "Restore this version?", Text: text, Button: "Restore", Cancel: page}); !ok {
		return err
	}
	if _, err := s.sealedSession().Copy(r.Context(), ref.Name, ref.Name, client.CopyOptions{VersionID: exactID(&v), PutOptions: o}); err != nil {
		return err
	}
	return s.finishChange(w, r, ref, page, fmt.Sprintf("Restored version %s.", v.ID))
}

// ifUnchanged returns options that keep a put from destroying content that is written after this call. A
// bucket with versioning enabled needs no condition, and no condition matches an object with appends.
func (s *Server) ifUnchanged(ctx context.Context, n foci.Name) (o client.PutOptions, err error) {
	if s.client.Bucket(n.Bucket).Versioning == client.VersioningEnabled {
		return o, nil
	}
	info, err := s.sealedSession().Stat(ctx, n)
	if foci.KindOf(err) == foci.NotFound {
		return client.PutOptions{IfAbsent: true}, nil
	}
	if info.Appends == 0 {
		o.IfVersion = info.Version
	}
	return o, err
}

// undeleteObject brings back a removed object, as foci undelete does. No content is lost, so it needs no confirmation.
func (s *Server) undeleteObject(w http.ResponseWriter, r *http.Request) error {
	ref, err := s.objectToChange(r)
	if err != nil {
		return err
	}
	if err := s.authorizeUndelete(r.Context(), ref); err != nil {
		return err
	}
	v, err := s.session.Undelete(r.Context(), ref.Name)
	if err != nil {
		return err
	}
	return s.finishChange(w, r, ref, ref.URL("object"), fmt.Sprintf("Restored %s (%s).", ref.label(), summarize(&v)))
}

// shareObject shows the object's page with a new share link. It does not redirect, so that the link never
// becomes part of an address in the browser's history.
func (s *Server) shareObject(w http.ResponseWriter, r *http.Request) error {
	expires, err := time.ParseDuration(r.PostForm.Get("expires"))
	if err != nil || expires <= 0 {
		return invalidf("lifetime %.80q: want a positive duration, such as 1h", r.PostForm.Get("expires"))
	}
	page, err := s.loadObjectPage(r)
	if err != nil {
		return err
	}
	o := client.ShareOptions{Expires: expires, Endpoint: r.PostForm.Get("endpoint")}
	if page.Ref.Version != "" {
		o.VersionID = page.Shown.ID // S3 knows a null version only by the ID null.
	}
	share := s.session.Share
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
	return s.renderObject(w, r, page)
}
