package console

import (
	"cmp"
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

// deleteObject removes an object, unless its content differs from the content that the user's page showed.
func (s *Server) deleteObject(w http.ResponseWriter, r *http.Request) error {
	ref, err := s.objectToChange(r)
	if err != nil {
		return err
	}
	obj, err := s.sealedSession().Open(r.Context(), ref.Name, client.OpenOptions{})
	if err != nil {
		return err
	}
	defer obj.Close()
	if q := r.URL.Query(); q.Has("written") && q.Get("written") != obj.Info().Written.String() {
		return &foci.Error{
			Kind: foci.PreconditionFailed, Msg: ref.label() + " has changed since the page was loaded, so it was not deleted",
			Fix: "reload the page and check the new content",
		}
	}
	consequence := "The bucket has no versioning, so the console cannot bring the object back."
	switch s.client.Bucket(ref.Bucket).Versioning {
	case client.VersioningEnabled:
		consequence = "The bucket keeps the object's versions, so you can restore it."
	case client.VersioningSuspended:
		consequence = "Versioning is suspended, so the version with the ID null is lost. Other versions are kept."
	}
	ask := confirmation{Title: "Delete this object?", Text: "This deletes " + ref.label() + ". " + consequence, Button: "Delete", Cancel: ref.URL("object")}
	if ok, err := s.confirmed(w, r, ask); !ok {
		return err
	}
	if _, err := obj.RemoveIfUnchanged(r.Context()); err != nil {
		return err
	}
	return s.redirect(w, r, ref.folderURL(), "Deleted "+ref.label()+".")
}

func (s *Server) deleteObjectVersion(w http.ResponseWriter, r *http.Request) error {
	ref, err := s.versionToChange(r)
	if err != nil {
		return err
	}
	v, err := s.session.StatVersion(r.Context(), ref.Name, ref.Version)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("This deletes version %s of %s. You cannot undo this.", v.ID, ref.label())
	if v.Latest {
		text += " The newest remaining version becomes current."
	}
	if ok, err := s.confirmed(w, r, confirmation{Title: "Delete this version permanently?", Text: text, Button: "Delete version", Cancel: ref.Current().URL("object")}); !ok {
		return err
	}
	if _, err := s.session.DeleteVersion(r.Context(), ref.Name, ref.Version); err != nil {
		return err
	}
	to := ref.Current().URL("object")
	if _, err := s.session.StatVersion(r.Context(), ref.Name, ""); err != nil {
		to = ref.folderURL() // No version is left.
	}
	return s.redirect(w, r, to, fmt.Sprintf("Deleted version %s of %s.", v.ID, ref.label()))
}

// restoreVersion copies an earlier version onto its own key, as foci cp --version does.
func (s *Server) restoreVersion(w http.ResponseWriter, r *http.Request) error {
	ref, err := s.versionToChange(r)
	if err != nil {
		return err
	}
	v, err := s.session.StatVersion(r.Context(), ref.Name, ref.Version)
	if err != nil {
		return err
	}
	consequence := "All existing versions are kept."
	if s.client.Bucket(ref.Bucket).Versioning != client.VersioningEnabled {
		consequence = "Versioning is not enabled, so the copy permanently replaces the version with the ID null."
	}
	text := fmt.Sprintf("A copy of version %s becomes the current version of %s. %s", v.ID, ref.label(), consequence)
	page := ref.Current().URL("object")
	if ok, err := s.confirmed(w, r, confirmation{Title: "Restore this version?", Text: text, Button: "Restore", Cancel: page}); !ok {
		return err
	}
	if _, err := s.sealedSession().Copy(r.Context(), ref.Name, ref.Name, client.CopyOptions{VersionID: ref.Version}); err != nil {
		return err
	}
	return s.redirect(w, r, page, fmt.Sprintf("Restored version %s.", v.ID))
}

// undeleteObject brings back a removed object, as foci undelete does. No content is lost, so it needs no confirmation.
func (s *Server) undeleteObject(w http.ResponseWriter, r *http.Request) error {
	ref, err := s.objectToChange(r)
	if err != nil {
		return err
	}
	if _, err := s.session.Undelete(r.Context(), ref.Name); err != nil {
		return err
	}
	return s.redirect(w, r, ref.URL("object"), "Restored "+ref.label()+".")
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
		o.VersionID = page.Shown.ID
	}
	shared, err := s.session.Share(r.Context(), page.Ref.Name, o)
	if page.Expires, page.LinkErr = r.PostForm.Get("expires"), err; err == nil {
		page.Link = &shared
	}
	return s.renderObject(w, r, page)
}
