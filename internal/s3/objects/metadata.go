package objects

import (
	"errors"
	"net/http"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/lookup"
	"github.com/foci-store/foci/internal/s3/objwrite"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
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
	if err != nil {
		return err
	}
	refusal := h.Catalog.CheckPublicACL(h.Req.Context(), h.Access, "PutObjectAcl", h.Req.Bucket, acl, nil) // The change below must not use the session.
	return h.changeObject(func(a *objmeta.Attributes) error {
		if refusal != nil && acl.AddsPublicTo(iam.DecodeACL(a.ACL)) {
			return refusal
		}
		a.ACL = acl.Encode()
		return nil
	}, http.StatusOK)
}

// tag replaces an object's tags and keeps its content and other attributes.
func (h Metadata) tag(tags string, status int) error {
	return h.changeObject(func(a *objmeta.Attributes) error {
		a.Tags = tags
		return nil
	}, status)
}

// changeObject applies a change to the attributes of the requested version, and sends the status.
func (h Metadata) changeObject(change func(*objmeta.Attributes) error, status int) error {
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
func (h Metadata) changeAttributes(text string, change func(*objmeta.Attributes) error) (client.VersionID, error) {
	for range objwrite.MaxAttempts {
		id := client.NullVersion
		var err error
		if h.Catalog.Versioned(h.Req.Bucket) {
			id, err = h.changeVersion(text, change)
		} else {
			err = h.changeUnversioned(text, change)
		}
		if !errors.Is(err, errChanged) {
			return id, err
		}
	}
	return "", objwrite.ErrContended
}

// changeVersion changes attributes in a versioned bucket. The version keeps its ID and its write time.
func (h Metadata) changeVersion(text string, change func(*objmeta.Attributes) error) (client.VersionID, error) {
	var id client.VersionID
	var confirmed *objmeta.Attributes
	if text != "" || h.Access.DependsOnObject(h.Req.Name()) { // A delete marker has its own error.
		info, err := h.Catalog.LookUp(h.Req.Context(), h.Req.Name(), text)
		if err != nil {
			return "", err
		}
		confirmed = objmeta.Of(&info)
		if err := h.Access.Confirm(h.Req.Name(), confirmed); err != nil {
			return "", err
		}
		if text != "" {
			id = info.VersionID
		}
	}
	// The callback cannot decide the access again. A decision may read a setting, and a read in the callback deadlocks the
	// gateway's client.
	v, err := h.Session.SetMeta(h.Req.Context(), h.Req.Name(), id, func(old []byte) ([]byte, error) {
		a := objmeta.Decode(old)
		if h.Access.DependsOnObject(h.Req.Name()) && (a.ACL != confirmed.ACL || a.Tags != confirmed.Tags) {
			return nil, errChanged
		}
		if err := change(a); err != nil {
			return nil, err
		}
		return a.EncodeChanged()
	})
	return v.ID, err
}

var errChanged = errors.New("the object or the versioning of its bucket changed during the request")

// changeUnversioned changes attributes in an unversioned bucket. The only write time of such an object is its version,
// which this write changes, so the original time is saved in the metadata. The write is conditional, because it must
// neither apply that time to newer content nor drop a concurrent append.
func (h Metadata) changeUnversioned(id string, change func(*objmeta.Attributes) error) error {
	o, a, err := h.Finder.Open(h.Req.Name(), id)
	if err != nil {
		return err
	}
	defer o.Close()
	if h.Catalog.Versioned(h.Req.Bucket) { // The read fetched a layout in which the bucket is versioned.
		return errChanged
	}
	info := o.Info()
	if err := change(a); err != nil {
		return err
	}
	meta, err := a.EncodeRewrite(h.Req.Context(), h.Session, &info)
	if err != nil {
		return err
	}
	if _, err = o.RedescribeIfUnchanged(h.Req.Context(), meta); foci.KindOf(err) == foci.PreconditionFailed {
		return errChanged
	}
	return err
}
