package objects

import (
	"errors"
	"net/http"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/catalog"
	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/lookup"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/objwrite"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// Metadata handles the operations on the tags and the ACL of an existing object.
type Metadata struct {
	Req     *request.Request
	Session *client.Session
	Catalog *catalog.Catalog
	Budget  *limit.Budget
	Access  *access.Checker
	Finder  *lookup.Finder
}

// GetTagging handles GetObjectTagging.
func (h Metadata) GetTagging() error {
	id, err := h.Req.VersionID()
	if err != nil {
		return err
	}
	_, a, err := h.Finder.Stat(id)
	if err != nil {
		return err
	}
	tags, err := objmeta.ParseTags(a.Tags)
	if err != nil {
		return err
	}
	return h.Req.SendXML(http.StatusOK, s3xml.NewTagging(tags))
}

// PutTagging handles PutObjectTagging.
func (h Metadata) PutTagging() error {
	in, err := h.Req.Content("")
	if err != nil {
		return err
	}
	tags, err := s3xml.ReadTagging(in)
	if err != nil {
		return err
	}
	if err := in.Drain(); err != nil {
		return err
	}
	if _, err := objmeta.ParseTags(tags.Encode()); err != nil {
		return err
	}
	if err := h.Access.AuthorizeTags(tags.Encode()); err != nil {
		return err
	}
	return h.tag(tags.Encode(), http.StatusOK)
}

// DeleteTagging handles DeleteObjectTagging.
func (h Metadata) DeleteTagging() error { return h.tag("", http.StatusNoContent) }

// GetACL handles GetObjectAcl.
func (h Metadata) GetACL() error {
	id, err := h.Req.VersionID()
	if err != nil {
		return err
	}
	_, a, err := h.Finder.Stat(id)
	if err != nil {
		return err
	}
	acl, err := h.Catalog.ObjectACL(h.Req.Context(), h.Req.Bucket, a)
	if err != nil {
		return err
	}
	return h.Req.SendXML(http.StatusOK, s3xml.NewACL(s3xml.ClusterOwner, acl))
}

// PutACL handles PutObjectAcl. It accepts a private ACL even while ACLs are disabled, because
// s3cmd puts the source's ACL on every copy.
func (h Metadata) PutACL() error {
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	acl, err := h.Req.ReceiveACL(iam.CannedForObject)
	if err == nil && len(acl) > 0 {
		err = h.Catalog.RequireObjectACLs(h.Req.Context(), h.Req.Bucket)
	}
	if err == nil {
		err = h.Catalog.CheckPublicACL(h.Req.Context(), h.Req.Bucket, acl)
	}
	if err != nil {
		return err
	}
	return h.changeObject(func(a *objmeta.Attributes) { a.ACL = acl.Encode() }, http.StatusOK)
}

// tag replaces an object's tags and keeps its content and other attributes.
func (h Metadata) tag(tags string, status int) error {
	return h.changeObject(func(a *objmeta.Attributes) { a.Tags = tags }, status)
}

// changeObject applies a change to the attributes of the requested version, and sends the status.
func (h Metadata) changeObject(change func(*objmeta.Attributes), status int) error {
	id, err := h.Req.VersionID()
	if err != nil {
		return err
	}
	ticket, err := h.Budget.Edits.Admit(h.Req.Context(), foci.MaxPayload, nil)
	if err != nil {
		return err
	}
	defer ticket.Release()
	changed, err := h.changeAttributes(id, change)
	if err != nil {
		return h.Finder.Missing(id, err)
	}
	h.Finder.ShowVersion(changed)
	h.Req.W.WriteHeader(status)
	return nil
}

// changeAttributes changes the attributes of a version, and returns its ID. An empty text selects the current
// version.
func (h Metadata) changeAttributes(text string, change func(*objmeta.Attributes)) (client.VersionID, error) {
	for range objwrite.MaxAttempts {
		if h.Catalog.Versioned(h.Req.Bucket) {
			return h.changeVersion(text, change)
		}
		if err := h.changeUnversioned(text, change); !errors.Is(err, errChanged) {
			return client.NullVersion, err
		}
	}
	return "", objwrite.ErrContended
}

// changeVersion changes attributes in a versioned bucket. The version keeps its ID and its write time.
func (h Metadata) changeVersion(text string, change func(*objmeta.Attributes)) (client.VersionID, error) {
	var id client.VersionID
	if text != "" { // A delete marker has its own error.
		info, err := h.Catalog.LookUp(h.Req.Context(), h.Req.Name(), text)
		if err != nil {
			return "", err
		}
		id = info.VersionID
	}
	v, err := h.Session.SetMeta(h.Req.Context(), h.Req.Name(), id, func(old []byte) ([]byte, error) {
		a := objmeta.Decode(old)
		if err := h.Access.Confirm(h.Req.Name(), a); err != nil {
			return nil, err
		}
		change(a)
		return a.EncodeChanged()
	})
	return v.ID, err
}

var errChanged = errors.New("the object or the versioning of its bucket changed during the request")

// changeUnversioned changes attributes in an unversioned bucket. The only write time of such an object is its version,
// which this write changes, so the original time is saved in the metadata. The write is conditional, because it must
// neither apply that time to newer content nor drop a concurrent append.
func (h Metadata) changeUnversioned(id string, change func(*objmeta.Attributes)) error {
	o, a, err := h.Finder.Open(h.Req.Name(), id)
	if err != nil {
		return err
	}
	defer o.Close()
	if h.Catalog.Versioned(h.Req.Bucket) { // The read fetched a layout in which the bucket is versioned.
		return errChanged
	}
	info := o.Info()
	change(a)
	meta, err := a.EncodeRewrite(h.Req.Context(), h.Session, &info)
	if err != nil {
		return err
	}
	if _, err = o.RedescribeIfUnchanged(h.Req.Context(), meta); foci.KindOf(err) == foci.PreconditionFailed {
		return errChanged
	}
	return err
}
