package console

import (
	"context"
	"fmt"
	"net/http"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// objectChangeHandlers deletes and restores objects and their versions, and changes their tags and legal holds.
type objectChangeHandlers struct {
	ui     *renderer
	viewer *viewer
	policy *policy
}

func (h *objectChangeHandlers) route(rt *router) {
	rt.action("/buckets/delete", h.deleteObject)
	rt.action("/buckets/delete-version", h.deleteObjectVersion)
	rt.action("/buckets/restore", h.restoreVersion)
	rt.action("/buckets/undelete", h.undeleteObject)
	rt.action("/buckets/delete-selection", h.deleteSelection)
	rt.action("/buckets/tags", h.saveTags)
	rt.action("/buckets/hold", h.setHold)
}

// label returns the object's name for use in a message.
func (o objectRef) label() string { return display.Text(o.String()) }

// versionToChange returns the target of an action that applies to one version.
func (h *objectChangeHandlers) versionToChange(r *http.Request) (objectRef, error) {
	ref, err := parseObjectRef(r)
	if err == nil && ref.Version == "" {
		err = invalidf("the request names no version of %s", ref.label())
	}
	return ref, err
}

// objectToChange returns the target of an action that applies to an object.
func (h *objectChangeHandlers) objectToChange(r *http.Request) (objectRef, error) {
	ref, err := parseObjectRef(r)
	if err == nil && ref.Version != "" {
		err = invalidf("this action applies to the object %s, not to one of its versions", ref.label())
	}
	return ref, err
}

// finishChange is like [renderer.redirect] for an action that has changed an object.
func (h *objectChangeHandlers) finishChange(w http.ResponseWriter, r *http.Request, ref objectRef, to, notice string) error {
	recordObjectChange(r, ref.Name, notice)
	return h.ui.redirectUnlogged(w, r, to, notice)
}

// overwrite describes what a put or a delete does to the existing content of an object.
type overwrite struct {
	Versioning client.Versioning
	// Lost is the version that is deleted permanently, or zero. Unless versioning is enabled, each write
	// replaces the version with the ID null, even if that version is not current.
	Lost client.ObjectVersion
	// Hidden reports that the viewer may not list the versions. The page must then not describe Lost.
	Hidden bool
}

// overwriteOf describes the effect of a put or a delete on n. Pass the session that was granted for that request.
func (p *policy) overwriteOf(ctx context.Context, s *client.Session, n foci.Name) (overwrite, error) {
	null, err := s.StatVersion(ctx, n, client.NullVersion)
	o := overwrite{Versioning: s.Client().Bucket(n.Bucket).Versioning} // StatVersion has refreshed the layout if it was outdated.
	if foci.KindOf(err) == foci.NotFound {
		return o, nil
	}
	if o.Versioning != client.VersioningEnabled && !null.DeleteMarker {
		o.Lost, o.Hidden = null, o.Versioning == client.VersioningSuspended && !p.allows(ctx, versionsOf(n))
	}
	return o, err
}

const suspendedConsequence = "Versioning is suspended, so a version with the ID null is deleted permanently. Other versions are kept."

func (o *overwrite) loses() bool { return o.Lost.ID != "" }

// consequence says which content is lost. If no content is lost, it returns the ifKept argument.
func (o *overwrite) consequence(ifKept string) string {
	switch {
	case !o.loses():
		return ifKept
	case o.Versioning == client.VersioningOff:
		return "The bucket has no versioning, so the console cannot bring the current content back."
	case o.Hidden:
		return suspendedConsequence
	}
	return fmt.Sprintf("Versioning is suspended, so the version with the ID null (%s) is deleted permanently. Other versions are kept.", summarize(&o.Lost))
}

// state returns a string that changes whenever the consequence changes.
func (o *overwrite) state() string {
	if o.Hidden {
		return string(o.Versioning) + "/hidden"
	}
	return string(o.Versioning) + "/" + versionState(&o.Lost)
}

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
func (h *objectChangeHandlers) deleteObject(w http.ResponseWriter, r *http.Request) error {
	ref, err := h.objectToChange(r)
	if err != nil {
		return err
	}
	s, err := h.policy.grant(r.Context(), ref.query("DeleteObject"))
	if err != nil {
		return err
	}
	obj, err := h.policy.open(r.Context(), ref, sealed)
	if foci.KindOf(err) == foci.Denied && h.viewer.personal { // Handle the object like a selection, because a selection's confirmation page reveals nothing about the object.
		folder, _ := splitKey(ref.Key)
		return h.confirmAndDelete(w, r, &selection{bucket: ref.Bucket, prefix: folder, entries: []selected{{key: ref.Key}}})
	}
	if err != nil {
		return err
	}
	defer obj.Close()
	stored, isObject := obj.(*client.Object)
	if !isObject {
		return invalidf("bucket %s is a read-only export; delete the file on a mount", ref.Bucket)
	}
	info := obj.Info()
	if q := r.URL.Query(); q.Has("content") && q.Get("content") != contentTag(info.Written, info.Size) {
		return &foci.Error{
			Kind: foci.PreconditionFailed, Msg: ref.label() + " has changed since the page was loaded, so it was not deleted",
			Fix: "reload the page and check the new content",
		}
	}
	effect, err := h.policy.overwriteOf(r.Context(), s, ref.Name)
	if err != nil {
		return err
	}
	text := "This deletes " + ref.label() + ". " + effect.consequence("The bucket keeps the object's versions, so you can restore it.")
	if ok, err := h.ui.confirmedFor(w, r, effect.state(), confirmation{Title: "Delete this object?", Text: text, Button: "Delete", Cancel: ref.URL("object")}); !ok {
		return err
	}
	if _, err := stored.RemoveIfUnchanged(r.Context()); err != nil {
		return err
	}
	return h.finishChange(w, r, ref, ref.folderURL(), "Deleted "+ref.label()+".")
}

func (h *objectChangeHandlers) deleteObjectVersion(w http.ResponseWriter, r *http.Request) error {
	ref, err := h.versionToChange(r)
	if err != nil {
		return err
	}
	s, err := h.policy.grant(r.Context(), ref.query("DeleteObject"))
	if err != nil {
		return err
	}
	v, err := s.StatVersion(r.Context(), ref.Name, ref.Version)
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
	to, state := ref.Current().URL("object"), versionState(&v)
	if !h.policy.allows(r.Context(), versionsOf(ref.Name)) {
		text, state = fmt.Sprintf("This deletes version %s of %s. You cannot undo this.", v.ID, ref.label()), ""
	}
	if ok, err := h.ui.confirmedFor(w, r, state, confirmation{Title: "Delete this version permanently?", Text: text, Button: "Delete version", Cancel: to}); !ok {
		return err
	}
	if _, err := s.DeleteVersion(r.Context(), ref.Name, exactID(&v)); err != nil {
		return err
	}
	if _, _, err := h.policy.statVersion(r.Context(), ref.Current()); err != nil {
		to = ref.folderURL() // No readable version is left.
	}
	return h.finishChange(w, r, ref, to, fmt.Sprintf("Deleted version %s of %s.", v.ID, ref.label()))
}

// restoreVersion copies an earlier version onto its own key, as foci cp --version does.
func (h *objectChangeHandlers) restoreVersion(w http.ResponseWriter, r *http.Request) error {
	ref, err := h.versionToChange(r)
	if err != nil {
		return err
	}
	_, v, err := h.policy.statVersion(r.Context(), ref)
	if err != nil {
		return err
	}
	s, err := h.policy.grantRestore(r.Context(), ref, &v)
	if err != nil {
		return err
	}
	// Read the condition first, so that any write that the confirmation does not describe makes the restore fail.
	o, err := ifUnchanged(r.Context(), s, ref.Name)
	if err != nil {
		return err
	}
	effect, err := h.policy.overwriteOf(r.Context(), s, ref.Name)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("A copy of version %s (%s) becomes the current version of %s. %s", v.ID, summarize(&v), ref.label(), effect.consequence("All existing versions are kept."))
	page := ref.Current().URL("object")
	if ok, err := h.ui.confirmedFor(w, r, effect.state(), confirmation{Title: "Restore this version?", Text: text, Button: "Restore", Cancel: page}); !ok {
		return err
	}
	err = h.policy.copyBack(r, ref, v.Meta, &o, func() error {
		_, err := peer.With(s, sealed).Copy(r.Context(), ref.Name, ref.Name, client.CopyOptions{VersionID: exactID(&v), PutOptions: o})
		return err
	})
	if err != nil {
		return err
	}
	return h.finishChange(w, r, ref, page, fmt.Sprintf("Restored version %s.", v.ID))
}

// copyBack copies a version onto its own key, as one transfer. The copy must already be authorized. copyBack first fills
// in the remaining options of the copy. meta is the version's metadata.
func (p *policy) copyBack(r *http.Request, ref objectRef, meta []byte, o *client.PutOptions, run func() error) error {
	if a := objmeta.Decode(meta); p.viewer.personal && a.ACL != "" {
		a.ACL, o.Meta = iam.Private, a.EncodeChanged // As in S3, a copy does not get the grants of its source.
	}
	t := p.beginTransfer(r, "CopyObject", ref)
	err := t.admit()
	if err == nil {
		err = run()
	}
	t.end(err)
	return err
}

// restoreQuery describes the CopyObject request that restores a version.
func restoreQuery(n foci.Name, v *client.ObjectVersion) access.Query {
	q := objectRef{Name: n}.query("CopyObject")
	q.Tags, q.Header = objmeta.Decode(v.Meta).Tags, http.Header{}
	q.Header.Set(request.CopySourceHeader, request.FormatSource(n, string(v.ID)))
	return q
}

// grantRestore returns the session that copies a readable version onto its own key. The copy keeps the version's tags.
func (p *policy) grantRestore(ctx context.Context, ref objectRef, v *client.ObjectVersion) (*client.Session, error) {
	q := restoreQuery(ref.Name, v)
	if q.Tags != "" {
		read, write := ref.queryOn("GetObjectTagging", objmeta.VersionInfo(ref.Bucket, v)), q
		write.Operation, write.OnNewObject = "PutObjectTagging", true
		read.Implied, write.Implied = true, true
		if err := p.check(ctx, read, write); err != nil {
			return nil, err
		}
	}
	return p.grant(ctx, q)
}

// ifUnchanged returns options that keep a put from destroying content that is written after this call. The options have
// no condition in two cases. If versioning is enabled, a condition is unnecessary. If the object has appends, no
// condition would match it.
func ifUnchanged(ctx context.Context, s *client.Session, n foci.Name) (o client.PutOptions, err error) {
	if s.Client().Bucket(n.Bucket).Versioning == client.VersioningEnabled {
		return o, nil
	}
	info, err := peer.With(s, sealed).Stat(ctx, n)
	if foci.KindOf(err) == foci.NotFound {
		return client.PutOptions{IfAbsent: true}, nil
	}
	if info.Appends == 0 {
		o.IfVersion = info.Version
	}
	return o, err
}

// undeleteObject brings back a removed object, as foci undelete does. No content is lost, so it needs no confirmation.
func (h *objectChangeHandlers) undeleteObject(w http.ResponseWriter, r *http.Request) error {
	ref, err := h.objectToChange(r)
	if err != nil {
		return err
	}
	s, err := h.policy.grantUndelete(r.Context(), ref.Name)
	if err != nil {
		return err
	}
	v, err := s.Undelete(r.Context(), ref.Name)
	if err != nil {
		return err
	}
	return h.finishChange(w, r, ref, ref.URL("object"), fmt.Sprintf("Restored %s (%s).", ref.label(), summarize(&v)))
}

// grantUndelete returns a session if the viewer may list an object's versions, and may delete each delete marker that hides
// the object's content.
func (p *policy) grantUndelete(ctx context.Context, n foci.Name) (s *client.Session, err error) {
	lister, err := p.grant(ctx, versionsOf(n))
	if err != nil {
		return nil, err
	}
	for v, err := range lister.Versions(ctx, n) {
		if err != nil {
			return nil, err
		}
		if s != nil && !v.DeleteMarker {
			break
		}
		if s, err = p.grant(ctx, objectRef{n, v.ID}.queryOn("DeleteObject", objmeta.VersionInfo(n.Bucket, &v))); err != nil {
			return nil, err
		}
	}
	if s == nil {
		return nil, foci.Errorf(foci.NotFound, "%s has no versions", objectRef{Name: n}.label())
	}
	return s, nil
}
