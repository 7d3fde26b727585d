package objmeta

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/net/http/httpguts"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/ssec"
)

// Attributes are the S3 metadata of an object. Package blobfoci uses the same JSON names for the
// fields that it knows, so both can read each other's objects.
type Attributes struct {
	ContentType        string            `json:"content_type,omitempty"`
	CacheControl       string            `json:"cache_control,omitempty"`
	ContentDisposition string            `json:"content_disposition,omitempty"`
	ContentEncoding    string            `json:"content_encoding,omitempty"`
	ContentLanguage    string            `json:"content_language,omitempty"`
	Metadata           map[string]string `json:"metadata,omitempty"`
	Expires            string            `json:"expires,omitempty"`
	Tags               string            `json:"tags,omitempty"` // URL-encoded like a query string: a=1&b=2
	Redirect           string            `json:"redirect,omitempty"`

	// StorageClass is a label that does not affect placement. It is empty for [Standard].
	StorageClass string `json:"s3_class,omitempty"`

	// ACL is the object's own ACL, as iam.ACL.Encode returns it. If it is empty, the object inherits
	// the ACL of its bucket.
	ACL string `json:"s3_acl,omitempty"`

	// KMS is set if the request or the bucket chose SSE-KMS.
	KMS *KMS `json:"s3_kms,omitempty"`

	// Written is set if unversioned content was stored again, and is otherwise 0. It is the time of the content's first
	// write, in ns since 1970. Earlier releases also set it for versions.
	Written int64 `json:"written,omitempty"`
	// WrittenFor is a checksum of the name of the object for which Written was set, or zero.
	WrittenFor uint32 `json:"written_for,omitempty"`
	// Rewrite is set if a write has changed only the attributes of unversioned content.
	Rewrite *Rewrite `json:"rewrite,omitempty"`

	// CopyOf is the Written version of an object that had the same content. Only foci sync sets and
	// reads it, to avoid comparing large objects again.
	CopyOf string `json:"copy_of,omitempty"`

	// Only earlier releases set Version and Key; see package oldversions.
	Version string `json:"version,omitempty"`  // the S3 version ID; empty for the null version
	Key     []byte `json:"long_key,omitempty"` // the object's key, if it is too long for the name of its version record

	Content

	// isOversized reports that the stored metadata is too long for [record.MaxTaggedMeta]. Only an earlier release
	// or a native client can have written such metadata.
	isOversized bool
}

// Content holds the attributes that describe an object's content. An append invalidates them.
type Content struct {
	Size      *int64             `json:"size,omitempty"`     // length of the content that these fields describe; nil if written by an older release
	MD5       []byte             `json:"md5,omitempty"`      // not set for multipart objects
	Algorithm checksum.Algorithm `json:"checksum,omitempty"` // the algorithm of Sum
	Sum       string             `json:"sum,omitempty"`      // checksum of the content or, with the suffix "-N", of the parts' checksums
	Joined    string             `json:"etag,omitempty"`     // ETag of a multipart object
	Parts     string             `json:"parts,omitempty"`    // sizes of the parts; see Sizes
	Upload    string             `json:"upload,omitempty"`   // ID of the upload that created the object

	// PartSums holds the concatenated checksums of the parts. It is empty if they do not fit.
	PartSums []byte `json:"part_sums,omitempty"`

	// Customer is set for an SSE-C object. Such an object has no MD5, and its stored checksums are
	// encrypted; see [Attributes.Sealed].
	Customer *ssec.Envelope `json:"sse_c,omitempty"`
}

// ContentOf returns the attributes of content that d has read completely.
func ContentOf(d *checksum.Digest) Content {
	kind, sum := d.Stored()
	return Content{Size: &d.Size, MD5: d.MD5(), Algorithm: kind, Sum: sum}
}

// Of decodes the metadata of an object. The attributes are empty if another program wrote the
// metadata. If the object has been appended to, Of drops the stale Content fields and Written. A plain
// append is detected through info.Appends. A conditional append leaves a single record, so it is detected only
// through the changed size.
//
// For an SSE-C object, Of also sets info.Size to the size of the plaintext.
func Of(info *client.Info) *Attributes {
	a := Decode(info.Meta)
	a.usePlainSize(info)
	isAppended := info.Appends > 0 || a.Size != nil && *a.Size != info.Size
	if isAppended || a.Size == nil && a.Rewrite != nil && a.Rewrite.Size != info.Size {
		a.Written, a.WrittenFor = 0, 0 // Otherwise lifecycle rules would count the new content as old.
	}
	if isAppended {
		a.Content = Content{Upload: a.Upload}
	}
	return a
}

// Decode is like [Of], but does not check whether the Content fields are stale.
func Decode(meta []byte) *Attributes {
	a := new(Attributes)
	if len(meta) == 0 || json.Unmarshal(meta, a) != nil {
		return new(Attributes)
	}
	a.isOversized = len(meta) > record.MaxTaggedMeta
	return a
}

// ItemInfo converts an item of a listing of the given bucket.
func ItemInfo(bucket string, item *client.Item) client.Info {
	return client.Info{
		Name: foci.Name{Bucket: bucket, Key: item.Key}, Version: item.Version, VersionID: item.VersionID, Written: item.Written,
		Size: item.Size, Appends: item.Appends, Meta: item.Meta,
	}
}

// VersionInfo converts a version of an object in the given bucket. The result has no Version, so it
// cannot serve as the condition of a write.
func VersionInfo(bucket string, v *client.ObjectVersion) client.Info {
	return client.Info{Name: foci.Name{Bucket: bucket, Key: v.Key}, VersionID: v.ID, Written: v.Written, Size: v.Size, Meta: v.Meta, Encryption: v.Encryption}
}

// metaReserve is how many bytes of metadata a new object leaves free. Tagging needs them for the object's write time,
// and the record of an open upload needs those bytes for the object's key.
const metaReserve = foci.MaxKeyLen*4/3 + 128

// Encode encodes the attributes as the metadata of a new object.
func (a *Attributes) Encode() ([]byte, error) { return a.encode(foci.MaxMetaLen - metaReserve) }

// EncodeChanged encodes the changed attributes of an existing object. It may use the bytes that Encode leaves free,
// except for the bytes that record the version's writer. Otherwise long tags could leave no room to record the writer.
func (a *Attributes) EncodeChanged() ([]byte, error) {
	if a.isOversized { // The lower limit would forbid every change, even one that makes the object private.
		return a.encode(foci.MaxMetaLen)
	}
	return a.encode(record.MaxTaggedMeta)
}

func (a *Attributes) encode(maxBytes int) ([]byte, error) {
	b, err := json.Marshal(a)
	if err == nil && len(b) > maxBytes && a.PartSums != nil { // The client's attributes take precedence.
		shorter := *a
		shorter.PartSums = nil
		b, err = json.Marshal(&shorter)
	}
	if err == nil && len(b) > maxBytes {
		err = s3err.MetadataTooLarge.With("the metadata is %d bytes long; the limit is %d", len(b), maxBytes)
	}
	return b, err
}

// maxMetadata limits the total size of the names and values of user-defined metadata, in bytes.
const maxMetadata = 2 << 10

const metaPrefix = "X-Amz-Meta-"

// FromHeaders reads and validates the attributes in the headers of a request.
func FromHeaders(h http.Header) (*Attributes, error) {
	a := &Attributes{
		ContentType: h.Get("Content-Type"), CacheControl: list(h, "Cache-Control"), ContentDisposition: h.Get("Content-Disposition"),
		ContentLanguage: list(h, "Content-Language"), Expires: h.Get("Expires"), Tags: h.Get("X-Amz-Tagging"),
		Redirect: h.Get("X-Amz-Website-Redirect-Location"),
	}
	if class := h.Get("X-Amz-Storage-Class"); class != Standard {
		a.StorageClass = class
	}
	var codings []string
	for coding := range strings.SplitSeq(list(h, "Content-Encoding"), ",") {
		if !strings.EqualFold(strings.TrimSpace(coding), "aws-chunked") { // This coding describes only the request.
			codings = append(codings, coding)
		}
	}
	a.ContentEncoding = strings.TrimSpace(strings.Join(codings, ","))
	for name, values := range h {
		if name, ok := strings.CutPrefix(name, metaPrefix); ok && name != "" {
			if a.Metadata == nil {
				a.Metadata = map[string]string{}
			}
			a.Metadata[strings.ToLower(name)] = strings.Join(values, ",")
		}
	}
	if to := a.Redirect; to != "" && !strings.HasPrefix(to, "/") && !strings.HasPrefix(to, "http://") && !strings.HasPrefix(to, "https://") {
		return nil, s3err.InvalidRedirect
	}
	size := 0
	for name, value := range a.Metadata {
		size += len(name) + len(value)
	}
	if size > maxMetadata {
		return nil, s3err.MetadataTooLarge
	}
	if err := a.checkText(); err != nil {
		return nil, err
	}
	return a, checkTagging(a.Tags)
}

// list returns the value of a header that may be sent as several lines.
func list(h http.Header, name string) string { return strings.Join(h.Values(name), ",") }

// checkText fails if an attribute could not be returned to a client unchanged. JSON cannot store invalid UTF-8, and a
// form field can contain characters that a response header cannot.
func (a *Attributes) checkText() error {
	for _, h := range [...]struct{ name, value string }{
		{"Content-Type", a.ContentType},
		{"Cache-Control", a.CacheControl},
		{"Content-Disposition", a.ContentDisposition},
		{"Content-Encoding", a.ContentEncoding},
		{"Content-Language", a.ContentLanguage},
		{"Expires", a.Expires},
		{"x-amz-website-redirect-location", a.Redirect},
	} {
		if !validValue(h.value) {
			return errValue(h.name, h.value)
		}
	}
	for name, value := range a.Metadata {
		if !validValue(value) {
			return errValue("x-amz-meta-"+name, value)
		}
	}
	return nil
}

func validValue(text string) bool {
	return utf8.ValidString(text) && httpguts.ValidHeaderFieldValue(text)
}

func errValue(name, value string) error {
	return s3err.Argument(name, value, "The value of %.100s must be UTF-8 without control characters. Encode the value, for example as in RFC 2047.", name)
}

// checkTagging checks the tags in a header.
func checkTagging(text string) error {
	tags, err := url.ParseQuery(text)
	for name, values := range tags {
		if name == "" || len(values) > 1 || !utf8.ValidString(name+values[0]) {
			err = errors.New("a tag has an empty or duplicate key, or is not valid UTF-8")
		}
	}
	if err != nil {
		return s3err.Argument("x-amz-tagging", text, "The header 'x-amz-tagging' shall be encoded as UTF-8 then URLEncoded URL query parameters without tag name duplicates.")
	}
	_, err = ParseTags(text)
	return err
}

// ETag returns the object's ETag. Content that a native client wrote or appended to has no MD5. Its
// ETag is derived from info.Written and does not look like an MD5.
func (a *Attributes) ETag(info *client.Info) string {
	switch {
	case a.Customer != nil && a.Joined == "":
		return hex.EncodeToString(a.Customer.ETag)
	case a.MD5 == nil && a.Joined == "":
		return fmt.Sprintf("%x-1", info.Written.Bytes())
	case a.Joined != "":
		return a.Joined
	}
	return hex.EncodeToString(a.MD5)
}

// Standard is the default storage class.
const Standard = "STANDARD"

// Class returns the object's storage class.
func (a *Attributes) Class() string { return cmp.Or(a.StorageClass, Standard) }

// Modified returns the time at which the object was written.
func (a *Attributes) Modified(info *client.Info) time.Time {
	return time.Unix(0, cmp.Or(a.Written, info.Written.Time))
}

// ShowSum sets the response headers for the checksum of the whole content.
func (a *Attributes) ShowSum(h http.Header) {
	if a.Sum != "" {
		h.Set(a.Algorithm.Header(), a.Sum)
		h.Set("X-Amz-Checksum-Type", SumType(a.Sum))
	}
}

// SumType returns the S3 checksum type of sum: Composite or FullObject.
func SumType(sum string) string {
	if strings.Contains(sum, "-") {
		return Composite
	}
	return FullObject
}

// The types of checksums.
const (
	Composite  = "COMPOSITE"
	FullObject = "FULL_OBJECT"
)

// Quoted returns an ETag in the quoted form that headers and XML use.
func Quoted(etag string) string { return `"` + etag + `"` }
