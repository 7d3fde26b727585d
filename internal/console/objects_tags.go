package console

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// blankTagRows is the number of tags that one save can add.
const blankTagRows = 3

// tagsOf returns the encoded tags in the order of their names.
func tagsOf(encoded string) (all []s3xml.Tag) {
	tags, _ := url.ParseQuery(encoded) // A malformed tag is not shown.
	for _, name := range slices.Sorted(maps.Keys(tags)) {
		all = append(all, s3xml.Tag{Key: name, Value: tags.Get(name)})
	}
	return all
}

// TagRows returns the rows of the form for tags.
func (p *objectPage) TagRows() []s3xml.Tag {
	blank := max(min(blankTagRows, objmeta.MaxTags-len(p.Tags)), 0)
	return slices.Concat(p.Tags, make([]s3xml.Tag, blank))
}

// parseTags returns the encoded tags of a form. It ignores empty rows.
func parseTags(form url.Values) (string, error) {
	names, values, tags := form["tag-name"], form["tag-value"], url.Values{}
	if len(names) != len(values) {
		return "", invalidf("the form has %d names and %d values of tags", len(names), len(values))
	}
	for i, name := range names {
		if name != "" || values[i] != "" {
			tags.Add(name, values[i])
		}
	}
	if _, err := objmeta.ParseTags(tags.Encode()); err != nil {
		return "", invalidf("the tags were not saved: %v. An object has at most %d tags, which consist of letters, digits, spaces and _.:/=+-@", plainFault(err), objmeta.MaxTags)
	}
	return tags.Encode(), nil
}

func errPageOutdated(ref objectRef) error {
	return &foci.Error{Kind: foci.PreconditionFailed, Msg: ref.label() + " has changed since the page was loaded, so nothing was saved", Fix: "reload the page and try again"}
}

// versionToEdit authorizes a change of a version's tags or hold, and returns that version. It adds the version's
// attributes to q. It fails if the page from which the request came showed another version.
func (h *objectChangeHandlers) versionToEdit(r *http.Request, ref objectRef, q *access.Query) (*client.Session, *client.ObjectVersion, error) {
	ctx := r.Context()
	s, err := h.policy.grant(ctx, *q)
	if err != nil {
		return nil, nil, err
	}
	v, err := s.StatVersion(ctx, ref.Name, ref.Version)
	if err != nil {
		return nil, nil, err
	}
	if v.DeleteMarker {
		return nil, nil, foci.Errorf(foci.NotFound, "%s was deleted", ref.label())
	}
	read := ref.queryOn(q.Operation, objmeta.VersionInfo(ref.Bucket, &v))
	q.Object, q.Version = read.Object, read.Version
	if err := h.policy.check(ctx, *q); err != nil {
		return nil, nil, err
	}
	if form := r.PostForm; form.Has("shown") && form.Get("shown") != v.Cursor.String() {
		return nil, nil, errPageOutdated(ref)
	}
	return s, &v, nil
}

// saveTags replaces the tags of a version.
func (h *objectChangeHandlers) saveTags(w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	ref, err := parseObjectRef(r)
	if err != nil {
		return err
	}
	q := ref.query("PutObjectTagging")
	if q.Tags, err = parseTags(r.PostForm); err != nil {
		return err
	}
	if q.Tags == "" && h.policy.allows(ctx, ref.query("DeleteObjectTagging")) {
		q.Operation = "DeleteObjectTagging"
	}
	s, v, err := h.versionToEdit(r, ref, &q)
	if err != nil {
		return err
	}
	// The comparison would reveal the tags to a person who may not read them.
	if form := r.PostForm; form.Has("was") && form.Get("was") != q.Object.Tags && h.policy.allows(ctx, ref.query("GetObjectTagging")) {
		return errPageOutdated(ref)
	}
	if err := setTags(ctx, peer.With(s, sealed), ref, v, q.Tags); err != nil {
		return err
	}
	return h.finishChange(w, r, ref, ref.URL("object"), "Saved the tags of "+ref.label()+".")
}

// setTags replaces the tags of v, unless its tags or its ACL have changed since v was read. As in S3, the object keeps its
// version ID and its modification time.
func setTags(ctx context.Context, s *client.Session, ref objectRef, v *client.ObjectVersion, tags string) error {
	read := objmeta.Decode(v.Meta)
	retag := func(a *objmeta.Attributes) error {
		if a.Tags != read.Tags || a.ACL != read.ACL {
			return errPageOutdated(ref)
		}
		a.Tags = tags
		return nil
	}
	versioned := func() bool { return s.Client().Bucket(ref.Bucket).Versioning != client.VersioningOff }
	if versioned() {
		_, err := s.SetMeta(ctx, ref.Name, exactID(v), func(old []byte) ([]byte, error) {
			a := objmeta.Decode(old)
			if err := retag(a); err != nil {
				return nil, err
			}
			return a.EncodeChanged()
		})
		return err
	}
	obj, err := s.Open(ctx, ref.Name, client.OpenOptions{})
	if err != nil {
		return err
	}
	defer obj.Close()
	info := obj.Info()
	if versioned() || info.Written != v.Written {
		return errPageOutdated(ref)
	}
	a := objmeta.Of(new(obj.Info()))
	if err := retag(a); err != nil {
		return err
	}
	meta, err := a.EncodeRewrite(ctx, s, &info)
	if err != nil {
		return err
	}
	_, err = obj.RedescribeIfUnchanged(ctx, meta)
	return err
}

// holdQuery describes the request that places or lifts a legal hold.
func holdQuery(ref objectRef, on bool) access.Query {
	q := ref.query("PutObjectLegalHold")
	q.Header = http.Header{}
	objmeta.ShowHold(q.Header, client.ObjectLock{LegalHold: on, HoldReleased: !on})
	if !on {
		q.Weakens = access.LiftsHold
	}
	return q
}

// offersHold reports whether to offer placing or lifting a legal hold.
func (p *policy) offersHold(ctx context.Context, ref objectRef, on bool) bool {
	mayLift := p.viewer.isAdmin() || visitOf(ctx) != nil // A person's policies can also allow lifting.
	return (on || mayLift) && p.allows(ctx, holdQuery(ref, on))
}

// setHold places or lifts the legal hold of a version.
func (h *objectChangeHandlers) setHold(w http.ResponseWriter, r *http.Request) error {
	ref, err := parseObjectRef(r)
	if err != nil {
		return err
	}
	hold := r.PostForm.Get("hold")
	if hold != "on" && hold != "off" {
		return invalidf("legal hold %.40q: want on or off", hold)
	}
	ctx, page, q := r.Context(), ref.URL("object"), holdQuery(ref, hold == "on")
	s, v, err := h.versionToEdit(r, ref, &q)
	if err != nil {
		return err
	}
	if hold == "on" {
		if err := s.SetLegalHold(ctx, ref.Name, exactID(v), true); err != nil {
			return err
		}
		return h.finishChange(w, r, ref, page, "Placed a legal hold on "+ref.label()+".")
	}
	c := confirmation{
		Title: "Lift the legal hold?", Button: "Lift hold", Cancel: page,
		Text: "This version of " + ref.label() + " can then be deleted permanently, also by a lifecycle rule, unless a retention protects it.",
	}
	if ok, err := h.ui.confirmed(w, r, c); !ok {
		return err
	}
	if visit := visitOf(ctx); visit != nil {
		err = visit.LiftHold(ctx, q, exactID(v))
	} else {
		err = s.SetLegalHold(ctx, ref.Name, exactID(v), false)
	}
	if err != nil {
		return err
	}
	return h.ui.redirectUnlogged(w, r, page, "Lifted the legal hold of "+ref.label()+".")
}
