package s3

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/checksum"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

const copySource = "X-Amz-Copy-Source"

// source is the source object of a copy. It must be closed.
type source struct {
	*client.Object
	info client.Info
	a    *objmeta.Attributes
	// version is the version ID in the request, or "".
	version string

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
		if foci.KindOf(err) == foci.NotFound {
			if err := c.requireBucket(n.Bucket); err != nil {
				return nil, err
			}
		}
		return nil, err
	}
	s := &source{Object: o, info: o.Info(), a: a, version: id}
	s.info.Name = n // A noncurrent version is stored under another name.
	if id != "" {
		c.w.Header().Set("X-Amz-Copy-Source-Version-Id", id)
	}
	if err := objmeta.CheckConditions(c.r.Header, copySource+"-", &s.info, s.a); err != nil {
		_ = o.Close() // never fails
		return nil, err
	}
	return s, nil
}

// parseSource parses the URL-encoded BUCKET/KEY[?versionId=ID], with an optional leading slash.
func parseSource(text string) (n foci.Name, id string, err error) {
	wrong := func(what string) error {
		return s3err.Argument("x-amz-copy-source", text, "Invalid copy source %s", what)
	}
	path, id, _ := strings.Cut(text, "?versionId=")
	if path, err = url.PathUnescape(path); err == nil {
		if before, after, ok := strings.Cut(path, "?versionId="); ok && id == "" { // Some clients escape the query too.
			path, id = before, after
		}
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

// copyObject handles CopyObject. The content is read and stored again, in constant memory:
// objects of different keys never share content.
func (c *call) copyObject() error {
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
	if err := c.inherit(a, from); err != nil {
		return err
	}
	if name == "" {
		kind = cmp.Or(from.a.Algorithm, checksum.Default)
	}
	if from.Info().Name == c.name() && kind == from.a.Algorithm {
		return c.redescribe(from, a, when)
	}
	r := from.Range(0, -1)
	defer r.Close()
	status, err := c.versioning(c.bucket)
	if err != nil {
		return err
	}
	d := checksum.NewDigest(c.keepAlive(r, status == s3xml.Enabled), kind)
	res, err := c.store(d, from.info.Size, when.Condition(), a, func() error {
		a.Content = objmeta.ContentOf(d)
		return nil
	})
	if err != nil {
		return err
	}
	return c.answerCopied(res.Version, a)
}

// redescribe handles a copy of an object onto itself. The content and its checksums are kept.
func (c *call) redescribe(from *source, a *objmeta.Attributes, when *objmeta.Expected) error {
	a.Content = from.a.Content
	res, err := c.commit(when.Condition(), a, func(o client.PutOptions) (client.Result, error) { return c.describe(from.Object, a, o) })
	if err != nil {
		return err
	}
	return c.answerCopied(res.Version, a)
}

func (c *call) answerCopied(v foci.Version, a *objmeta.Attributes) error {
	showVersion(c.w.Header(), a)
	out := &s3xml.Copied{CopyResult: copied(v, a.ETag(&client.Info{Version: v}))}
	if at := out.At(string(a.Algorithm)); at != nil && a.Sum != "" {
		*at, out.ChecksumType = a.Sum, objmeta.SumType(a.Sum)
	}
	return c.answer(http.StatusOK, out)
}

// inherit copies the source's metadata and tags to a, unless the request replaces them.
func (c *call) inherit(a *objmeta.Attributes, from *source) error {
	h := c.r.Header
	for _, what := range [...]string{"metadata", "tagging"} {
		name := "x-amz-" + what + "-directive"
		if v := h.Get(name); v != "" && v != "COPY" && v != "REPLACE" {
			return s3err.Argument(name, v, "Unknown %s directive.", what)
		}
	}
	replace, tags := h.Get("X-Amz-Metadata-Directive") == "REPLACE", h.Get("X-Amz-Tagging-Directive") == "REPLACE"
	if !replace && !tags && from.info.Name == c.name() {
		return s3err.InvalidRequest.With("This copy request is illegal because it is trying to copy an object to itself without changing the object's metadata, storage class, website redirect location or encryption attributes.")
	}
	given, redirect := a.Tags, a.Redirect
	if !replace {
		*a = *from.a
		a.Content, a.Version, a.Written, a.WrittenFor, a.Key = objmeta.Content{}, "", 0, 0, nil
	}
	a.Redirect = redirect // The redirect is never copied.
	a.Tags = from.a.Tags
	if tags {
		a.Tags = given
	}
	if tags || a.Tags == "" {
		return nil
	}
	if err := c.notDenied("GetObjectTagging", from.version, from.info.Name.Bucket, from.info.Name.Key); err != nil {
		return err
	}
	return c.notDenied("PutObjectTagging", "", c.bucket, c.key)
}

// uploadPartCopy handles UploadPartCopy.
func (c *call) uploadPartCopy() error {
	number, err := c.partNumber()
	if err != nil {
		return err
	}
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	if _, _, err := parseSource(c.r.Header.Get(copySource)); err != nil {
		return err
	}
	u, err := c.upload()
	if err != nil {
		return err
	}
	from, err := c.source()
	if err != nil {
		return err
	}
	defer from.Close()
	at, length := int64(0), from.info.Size
	if text := c.r.Header.Get(copySource + "-Range"); text != "" {
		want, err := objmeta.ParseRange(text)
		if err != nil || !want.Bounded() {
			return s3err.Argument("x-amz-copy-source-range", text, "The x-amz-copy-source-range value must be of the form bytes=first-last where first and last are the zero-based offsets of the first and last bytes to copy")
		}
		var ok bool
		if at, length, ok = want.Exactly(from.info.Size); !ok {
			return s3err.Argument("x-amz-copy-source-range", strconv.FormatInt(from.info.Size, 10), "Range specified is not valid for source object of size: %d", from.info.Size)
		}
	}
	if length > maxContent {
		return s3err.EntityTooLarge
	}
	r := from.Range(at, length)
	defer r.Close()
	d := checksum.NewDigest(c.keepAlive(r, false), cmp.Or(u.Algorithm, checksum.Default))
	p, err := c.storePart(u, number, d, length, func() error { return nil })
	if err != nil {
		return err
	}
	p.MD5, p.Sum = d.MD5(), d.Sum()
	if err := c.uploads().AddPart(c.r.Context(), u.ID, p); err != nil {
		return err
	}
	out := &s3xml.CopiedPart{CopyResult: copied(foci.Version{Time: c.cfg.Now().UnixNano()}, p.ETag())}
	if at := out.At(string(u.Algorithm)); at != nil {
		*at = p.Sum
	}
	return c.answer(http.StatusOK, out)
}

func copied(v foci.Version, etag string) s3xml.CopyResult {
	return s3xml.CopyResult{LastModified: s3xml.Time(time.Unix(0, v.Time)), ETag: objmeta.Quoted(etag)}
}
