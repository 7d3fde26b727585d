package s3

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/checksum"
	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

const copySource = "X-Amz-Copy-Source"

// source is the source object of a copy. It must be closed.
type source struct {
	readable
	info client.Info
	a    *objmeta.Attributes
	// version is the version ID in the request, or "".
	version string
	// encryption is like info.Encryption, but accounts for encrypted appends.
	encryption client.Encryption

	ticket *limit.Ticket
}

// Close closes the object and releases the memory that was reserved for the copy.
func (s *source) Close() error {
	defer s.ticket.Release()
	return s.Object.Close()
}

// source admits a copy and opens the object that x-amz-copy-source names. The size is unknown
// until the object is open, so every copy is first admitted as a small request. A large source is
// then closed, admitted as a large request and opened again.
func (c *call) source() (*source, error) {
	s, err := c.admitSource(c.budget.Small, foci.MaxPayload)
	if err != nil || s.info.Size <= limit.MaxSmall {
		return s, err
	}
	_ = s.Close() // never fails
	return c.admitSource(c.budget.Large, 2*limit.MaxRequest)
}

func (c *call) admitSource(gate *limit.Gate, memory int64) (*source, error) {
	ticket, err := gate.Admit(c.r.Context(), memory, nil)
	if err != nil {
		return nil, err
	}
	s, err := c.openSource()
	if err != nil {
		ticket.Release()
		return nil, err
	}
	s.ticket = ticket
	ticket.Shrink(2 * min(s.info.Size, limit.MaxRequest)) // The content is read and written.
	return s, nil
}

func (c *call) openSource() (*source, error) {
	n, id, err := parseSource(c.r.Header.Get(copySource))
	if err != nil {
		return nil, err
	}
	if err := c.may(rights.Read, "GetObject", id, n.Bucket, n.Key); err != nil {
		return nil, err
	}
	if owner := c.r.Header.Get("X-Amz-Source-Expected-Bucket-Owner"); owner != "" && owner != ownerID {
		return nil, s3err.AccessDenied
	}
	o, a, err := c.open(n, id)
	if err != nil {
		if _, marker := deleteMarkerIn(err); marker && id != "" {
			return nil, s3err.InvalidRequest.With("The source of a copy request may not specifically refer to a delete marker by version id.")
		}
		return nil, c.notFound(n, id, err)
	}
	s := &source{info: describe(o, a), a: a, version: id}
	if id != "" || s.info.VersionID != client.NullVersion {
		c.w.Header().Set("X-Amz-Copy-Source-Version-Id", string(s.info.VersionID))
	}
	key, err := checkCustomerKey(c.sse.source, &s.info, a)
	if err == nil {
		err = objmeta.CheckConditions(c.r.Header, copySource+"-", &s.info, s.a)
	}
	if err == nil {
		s.encryption, err = o.ContentEncryption(c.r.Context())
	}
	if err == nil {
		s.readable, err = decrypt(o, a, key)
	}
	if err != nil {
		_ = o.Close() // never fails
		return nil, err
	}
	return s, nil
}

// parseSource parses the URL-encoded BUCKET/KEY[?versionId=ID], with an optional leading slash. An
// escaped question mark is part of the key.
func parseSource(text string) (n foci.Name, id string, err error) {
	wrong := func(what string) error {
		return s3err.Argument("x-amz-copy-source", text, "Invalid copy source %s", what)
	}
	path, id, _ := strings.Cut(text, "?versionId=")
	if path, err = url.PathUnescape(path); err == nil {
		id, err = url.QueryUnescape(id)
	}
	if err != nil {
		return n, "", wrong("encoding")
	}
	n.Bucket, n.Key, _ = strings.Cut(strings.TrimPrefix(path, "/"), "/")
	switch {
	case foci.ValidateBucket(n.Bucket) != nil:
		return n, "", wrong("bucket name")
	case foci.ValidateKey(n.Key) != nil:
		return n, "", wrong("object key")
	}
	return n, id, nil
}

// copyObject handles CopyObject.
func (c *call) copyObject() error {
	began := c.cfg.Now()
	when, err := objmeta.ExpectedBy(c.r.Header)
	if err != nil {
		return err
	}
	a, err := c.newObject()
	if err != nil {
		return err
	}
	name := c.r.Header.Get("X-Amz-Checksum-Algorithm")
	kind, ok := checksum.Parse(name)
	if name != "" && !ok {
		return s3err.UnknownChecksum
	}
	from, err := c.source()
	if err != nil {
		return err
	}
	defer from.Close()
	c.chooseCopyEncryption(a, from)
	if err := c.inherit(a, from); err != nil {
		return err
	}
	c.showEncryption(c.sse.mark, a.KMS) // A long copy sends its headers early.
	var res client.Result
	err = c.keepAlive(began, func() (err error) {
		if c.canShare(from) && (name == "" || kind == from.a.Algorithm) {
			res, err = c.shareObject(from, a, when.Condition())
		} else {
			res, err = c.streamObject(from, a, when.Condition(), cmp.Or(kind, from.a.Algorithm, checksum.Default))
		}
		return sourceError(err)
	})
	if err != nil {
		return err
	}
	return c.answerCopied(res, a)
}

// shareObject copies an object within its bucket. The copy shares the source's chunks, and has the
// source's ETag and checksum.
func (c *call) shareObject(from *source, a *objmeta.Attributes, when precondition) (client.Result, error) {
	a.Content = from.a.Content
	a.Upload = "" // A repeated CompleteMultipartUpload must not mistake the copy for its own result.
	return c.commit(when, a, func(o client.PutOptions) (client.Result, error) { return from.CopyTo(c.r.Context(), c.name(), o) })
}

// streamObject reads the source and stores its content again, in constant memory. It computes the MD5
// and a checksum of the given kind.
func (c *call) streamObject(from *source, a *objmeta.Attributes, when precondition, kind checksum.Algorithm) (client.Result, error) {
	r, err := from.read(0, from.info.Size)
	if err != nil {
		return client.Result{}, err
	}
	defer r.Close()
	d := checksum.NewDigest(r, kind)
	return c.store(d, from.info.Size, when, a, func() error {
		a.Content = objmeta.ContentOf(d)
		return nil
	})
}

// sourceError converts the error of a copy whose source lost its content after it was opened. The
// AWS SDKs retry SlowDown, and the retry finds either newer content or no source.
func sourceError(err error) error {
	if errors.Is(err, foci.Gone) && foci.KindOf(err) != foci.OutcomeUnknown {
		return s3err.SlowDown.With("The source was deleted or replaced during the copy. Nothing was copied. Send the request again.").Because(err)
	}
	if errors.Is(err, foci.Corrupt) { // A put would report the corrupt source as an invalid request.
		return s3err.Internal.Because(err)
	}
	return err
}

func (c *call) answerCopied(res client.Result, a *objmeta.Attributes) error {
	showNewVersion(c.w.Header(), res.VersionID)
	c.showEncryption(res.Encryption, a.KMS)
	c.showNewExpiration(res.Version, a)
	out := &s3xml.Copied{CopyResult: copied(res.Version, a.ETag(&client.Info{Written: res.Version}))}
	if at := out.At(string(a.Algorithm)); at != nil && a.Sum != "" {
		*at, out.ChecksumType = a.Sum, objmeta.SumType(a.Sum)
	}
	return c.answer(http.StatusOK, out)
}

// inherit copies the source's metadata and tags to a, unless the request replaces them. It also
// authorizes the tags that the copy gets.
func (c *call) inherit(a *objmeta.Attributes, from *source) error {
	h := c.r.Header
	for _, what := range [...]string{"metadata", "tagging"} {
		name := "x-amz-" + what + "-directive"
		if v := h.Get(name); v != "" && v != "COPY" && v != "REPLACE" {
			return s3err.Argument(name, v, "Unknown %s directive.", what)
		}
	}
	replace, tags := h.Get("X-Amz-Metadata-Directive") == "REPLACE", h.Get("X-Amz-Tagging-Directive") == "REPLACE"
	restores := from.version != "" && c.versioned(c.bucket)
	changes := replace || tags || a.Redirect != "" || h.Get("X-Amz-Storage-Class") != "" || c.changesEncryption(from)
	if !changes && !restores && from.info.Name == c.name() {
		return s3err.InvalidRequest.With("This copy request is illegal because it is trying to copy an object to itself without changing the object's metadata, storage class, website redirect location or encryption attributes.")
	}
	given, redirect, class, acl, kms := a.Tags, a.Redirect, a.StorageClass, a.ACL, a.KMS
	if !replace {
		*a = *from.a
		a.Content, a.Version, a.Written, a.WrittenFor, a.Key = objmeta.Content{}, "", 0, 0, nil
	}
	a.Redirect, a.StorageClass = redirect, class // These attributes are never copied.
	a.Tags, a.KMS = from.a.Tags, kms
	if tags {
		a.Tags = given
	}
	if a.ACL = acl; acl == "" && from.a.ACL != "" {
		a.ACL = iam.Private // Grants are never copied, and the bucket's ACL must not publish the copy.
	}
	if err := c.authorizeTags(a.Tags); err != nil || tags || a.Tags == "" {
		return err
	}
	if err := c.checkAccess(&access{implied: true, call: "GetObjectTagging", version: from.version, name: from.info.Name, object: from.a}); err != nil {
		return err
	}
	return c.checkAccess(&access{implied: true, call: "PutObjectTagging", name: c.name(), object: new(objmeta.Attributes)})
}

func copied(v foci.Version, etag string) s3xml.CopyResult {
	return s3xml.CopyResult{LastModified: s3xml.Time(time.Unix(0, v.Time)), ETag: objmeta.Quoted(etag)}
}
