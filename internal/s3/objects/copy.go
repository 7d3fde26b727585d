package objects

import (
	"cmp"
	"net/http"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/objwrite"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3/sse"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Copies handles the copying of whole objects.
type Copies struct {
	Req     *request.Request
	Catalog *catalog.Catalog
	Access  *access.Checker
	SSE     *sse.State
	Writer  *objwrite.Writer
	Sources *objwrite.Sources
}

// Copy handles CopyObject.
func (h Copies) Copy() error {
	began := h.Req.Now()
	when, err := objmeta.ExpectedBy(h.Req.HTTP.Header)
	if err != nil {
		return err
	}
	a, err := h.Writer.NewObject()
	if err != nil {
		return err
	}
	name := h.Req.HTTP.Header.Get("X-Amz-Checksum-Algorithm")
	kind, ok := checksum.Parse(name)
	if name != "" && !ok {
		return s3err.UnknownChecksum
	}
	from, err := h.Sources.Open()
	if err != nil {
		return err
	}
	defer from.Close()
	h.Sources.ChooseEncryption(a, from)
	if err := h.inherit(a, from); err != nil {
		return err
	}
	h.SSE.Show(h.SSE.Label, a.KMS) // A long copy sends its headers early.
	var res client.Result
	err = h.Req.KeepAlive(began, func() (err error) {
		if h.Sources.CanShare(from) && (name == "" || kind == from.Attributes.Algorithm) {
			res, err = h.shareObject(from, a, when.Condition())
		} else {
			res, err = h.streamObject(from, a, when.Condition(), cmp.Or(kind, from.Attributes.Algorithm, checksum.Default))
		}
		return objwrite.SourceError(err)
	})
	if err != nil {
		return err
	}
	return h.answerCopied(res, a)
}

// shareObject copies an object within its bucket. The copy shares the source's chunks, and has the
// source's ETag and checksum.
func (h Copies) shareObject(from *objwrite.Source, a *objmeta.Attributes, when objwrite.Precondition) (client.Result, error) {
	a.Content = from.Attributes.Content
	a.Upload = "" // A repeated CompleteMultipartUpload must not mistake the copy for its own result.
	return h.Writer.Commit(when, a, func(o client.PutOptions) (client.Result, error) { return from.CopyTo(h.Req.Context(), h.Req.Name(), o) })
}

// streamObject reads the source and stores its content again, in constant memory. It computes the MD5
// and a checksum of the given kind, unless the source has both.
func (h Copies) streamObject(from *objwrite.Source, a *objmeta.Attributes, when objwrite.Precondition, kind checksum.Algorithm) (client.Result, error) {
	r, err := from.ReadRange(0, from.Info.Size)
	if err != nil {
		return client.Result{}, err
	}
	defer r.Close()
	// The read verifies the content against the hashes of its records, so the source's digests hold for the copy.
	if c := from.Attributes.Content; c.MD5 != nil && c.Sum != "" && c.Algorithm == kind && c.Size != nil && *c.Size == from.Info.Size {
		return h.Writer.Store(r, from.Info.Size, when, a, func() error {
			a.Content = objmeta.Content{Size: c.Size, MD5: c.MD5, Algorithm: kind, Sum: c.Sum}
			return nil
		})
	}
	d := checksum.NewDigest(r, kind)
	return h.Writer.Store(d, from.Info.Size, when, a, func() error {
		a.Content = objmeta.ContentOf(d)
		return nil
	})
}

func (h Copies) answerCopied(res client.Result, a *objmeta.Attributes) error {
	objwrite.ShowVersion(h.Req.W.Header(), res.VersionID)
	h.SSE.Show(res.Encryption, a.KMS)
	h.Writer.ShowExpiration(res.Version, a)
	out := &s3xml.Copied{CopyResult: objwrite.CopyResult(res.Version, a.ETag(&client.Info{Written: res.Version}))}
	if at := out.At(string(a.Algorithm)); at != nil && a.Sum != "" {
		*at, out.ChecksumType = a.Sum, objmeta.SumType(a.Sum)
	}
	return h.Req.SendXML(http.StatusOK, out)
}

// inherit copies the source's metadata and tags to a, unless the request replaces them. It also
// authorizes the tags that the copy gets.
func (h Copies) inherit(a *objmeta.Attributes, from *objwrite.Source) error {
	header := h.Req.HTTP.Header
	for _, what := range [...]string{"metadata", "tagging"} {
		name := "x-amz-" + what + "-directive"
		if v := header.Get(name); v != "" && v != "COPY" && v != "REPLACE" {
			return s3err.Argument(name, v, "Unknown %s directive.", what)
		}
	}
	replace, tags := header.Get("X-Amz-Metadata-Directive") == "REPLACE", header.Get("X-Amz-Tagging-Directive") == "REPLACE"
	restores := from.Version != "" && h.Catalog.Versioned(h.Req.Bucket)
	changes := replace || tags || a.Redirect != "" || header.Get("X-Amz-Storage-Class") != "" || h.Sources.ChangesEncryption(from)
	if !changes && !restores && from.Info.Name == h.Req.Name() {
		return s3err.InvalidRequest.With("This copy request is illegal because it is trying to copy an object to itself without changing the object's metadata, storage class, website redirect location or encryption attributes.")
	}
	given, redirect, class, acl, kms := a.Tags, a.Redirect, a.StorageClass, a.ACL, a.KMS
	if !replace {
		*a = *from.Attributes
		a.Content, a.Version, a.Written, a.WrittenFor, a.Key = objmeta.Content{}, "", 0, 0, nil
		a.Rewrite = nil
	}
	a.Redirect, a.StorageClass = redirect, class // These attributes are never copied.
	a.Tags, a.KMS = from.Attributes.Tags, kms
	if tags {
		a.Tags = given
	}
	if a.ACL = acl; acl == "" && from.Attributes.ACL != "" {
		a.ACL = iam.Private // Grants are never copied, and the copy must not become public through an old ACL of the bucket.
	}
	if err := h.Access.AuthorizeTags(a.Tags); err != nil || tags || a.Tags == "" {
		return err
	}
	if err := h.Access.NotDeniedOn("GetObjectTagging", from.Version, from.Info.Name, from.Attributes); err != nil {
		return err
	}
	return h.Access.NotDeniedOn("PutObjectTagging", "", h.Req.Name(), new(objmeta.Attributes))
}
