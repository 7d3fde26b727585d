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

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/checksum"
	"github.com/foci-store/foci/internal/s3/s3err"
)

// Attributes are the metadata of an object. Package blobfoci has the same names for what it
// knows of them, so that each sees the other's.
type Attributes struct {
	ContentType        string            `json:"content_type,omitempty"`
	CacheControl       string            `json:"cache_control,omitempty"`
	ContentDisposition string            `json:"content_disposition,omitempty"`
	ContentEncoding    string            `json:"content_encoding,omitempty"`
	ContentLanguage    string            `json:"content_language,omitempty"`
	Metadata           map[string]string `json:"metadata,omitempty"`
	Expires            string            `json:"expires,omitempty"`
	Tags               string            `json:"tags,omitempty"` // as in a query: a=1&b=2
	Redirect           string            `json:"redirect,omitempty"`
	Version            string            `json:"version,omitempty"`  // in a bucket with versions; empty: null
	Written            int64             `json:"written,omitempty"`  // ns since 1970, when content was copied since; 0: its version says so
	Key                []byte            `json:"long_key,omitempty"` // of a record of an earlier version that cannot have it in its name

	// WrittenFor is a checksum of the name of the object for which Written was set, or zero.
	WrittenFor uint32 `json:"written_for,omitempty"`

	Content
}

// Content is what is known of the content. Appends make it void.
type Content struct {
	Size      *int64             `json:"size,omitempty"`     // of what all this is about; nil: an earlier version did not say
	MD5       []byte             `json:"md5,omitempty"`      // of an object that was not uploaded in parts
	Algorithm checksum.Algorithm `json:"checksum,omitempty"` // of Sum
	Sum       string             `json:"sum,omitempty"`      // of the content; with "-N" of its parts' sums
	Joined    string             `json:"etag,omitempty"`     // of an object in parts
	Parts     string             `json:"parts,omitempty"`    // their sizes: see Sizes
	Upload    string             `json:"upload,omitempty"`   // that made the object
}

// ContentOf is what is known of content that was read as a whole.
func ContentOf(d *checksum.Digest) Content {
	kind, sum := d.Stored()
	return Content{Size: &d.Size, MD5: d.MD5(), Algorithm: kind, Sum: sum}
}

// Of decodes the metadata of an object; attributes are empty if another program wrote it.
// If the object was appended to since, nothing is known of its content. Mostly that is an append of its own;
// one under a condition leaves a single record, which is only longer.
func Of(info *client.Info) *Attributes {
	a := new(Attributes)
	if len(info.Meta) == 0 || json.Unmarshal(info.Meta, a) != nil {
		return new(Attributes)
	}
	if info.Appends > 0 || a.Size != nil && *a.Size != info.Size {
		a.Content = Content{Upload: a.Upload}
	}
	return a
}

// OfItem is Of for what a listing has found.
func OfItem(item *client.Item) *Attributes {
	return Of(&client.Info{Size: item.Size, Appends: item.Appends, Meta: item.Meta})
}

// forCopies is how many bytes of the metadata are left free for what a copy of an earlier
// version has beside them: its time and its key.
const forCopies = foci.MaxKeyLen*4/3 + 128

// Encode makes metadata of the attributes.
func (a *Attributes) Encode() ([]byte, error) { return a.encode(foci.MaxMetaLen - forCopies) }

// EncodeCopy makes metadata of the attributes of a copy.
func (a *Attributes) EncodeCopy() ([]byte, error) { return a.encode(foci.MaxMetaLen) }

func (a *Attributes) encode(most int) ([]byte, error) {
	b, err := json.Marshal(a)
	if err == nil && len(b) > most {
		err = s3err.MetadataTooLarge.With("the metadata takes %d bytes, at most %d", len(b), most)
	}
	return b, err
}

// ID is the version as S3 calls it.
func (a *Attributes) ID() string { return cmp.Or(a.Version, Null) }

// Null is the version of what was written without versioning.
const Null = "null"

// maxMetadata is how many bytes of names and values a client may add.
const maxMetadata = 2 << 10

const metaPrefix = "X-Amz-Meta-"

// FromHeaders reads those in the headers of a request.
func FromHeaders(h http.Header) (*Attributes, error) {
	a := &Attributes{
		ContentType: h.Get("Content-Type"), CacheControl: h.Get("Cache-Control"), ContentDisposition: h.Get("Content-Disposition"),
		ContentLanguage: h.Get("Content-Language"), Expires: h.Get("Expires"), Tags: h.Get("X-Amz-Tagging"),
		Redirect: h.Get("X-Amz-Website-Redirect-Location"),
	}
	var codings []string
	for coding := range strings.SplitSeq(h.Get("Content-Encoding"), ",") {
		if coding = strings.TrimSpace(coding); coding != "" && coding != "aws-chunked" {
			codings = append(codings, coding)
		}
	}
	a.ContentEncoding = strings.Join(codings, ",")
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
	return a, checkTagging(a.Tags)
}

// checkTagging checks the tags in a header.
func checkTagging(text string) error {
	tags, err := url.ParseQuery(text)
	for name, values := range tags {
		if name == "" || len(values) > 1 || !utf8.ValidString(name+values[0]) {
			err = errors.New("a tag without a name, or twice")
		}
	}
	if err != nil {
		return s3err.Argument("x-amz-tagging", text, "The header 'x-amz-tagging' shall be encoded as UTF-8 then URLEncoded URL query parameters without tag name duplicates.")
	}
	_, err = ParseTags(text)
	return err
}

// ETag identifies the content. Of content that has no MD5, because another client wrote or
// extended it, it is made from the version, and does not look like an MD5.
func (a *Attributes) ETag(info *client.Info) string {
	switch {
	case a.MD5 == nil && a.Joined == "":
		return fmt.Sprintf("%x-1", info.Version.Bytes())
	case a.Joined != "":
		return a.Joined
	}
	return hex.EncodeToString(a.MD5)
}

// Modified is when the object was written.
func (a *Attributes) Modified(info *client.Info) time.Time {
	return time.Unix(0, cmp.Or(a.Written, info.Version.Time))
}

// ShowSum writes the checksum of the whole content.
func (a *Attributes) ShowSum(h http.Header) {
	if a.Sum != "" {
		h.Set(a.Algorithm.Header(), a.Sum)
		h.Set("X-Amz-Checksum-Type", SumType(a.Sum))
	}
}

// SumType is how S3 calls the checksum of parts' checksums, and that of the content.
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

// Quoted is an ETag as headers and XML have it.
func Quoted(etag string) string { return `"` + etag + `"` }
