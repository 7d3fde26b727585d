package request

import (
	"cmp"
	"errors"
	"io"
	"mime/multipart"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// maxForm and maxFields limit the total size and the number of a form's fields, excluding the file.
const (
	maxForm   = 20 << 10
	maxFields = 100
)

// ReadForm reads the form fields that precede the file. The file must be the form's last field.
func ReadForm(form *multipart.Reader) (map[string]string, *multipart.Part, error) {
	fields := map[string]string{}
	left := int64(maxForm)
	for range maxFields {
		part, err := form.NextPart()
		if errors.Is(err, io.EOF) {
			return nil, nil, s3err.InvalidArgument.With("POST requires exactly one file upload per request.")
		}
		if err != nil {
			return nil, nil, s3err.InvalidRequest.Because(err)
		}
		name := strings.ToLower(part.FormName())
		if name == "file" {
			return fields, part, expandFilename(fields, part.FileName(), left)
		}
		value, err := io.ReadAll(io.LimitReader(part, left+1))
		if err != nil {
			return nil, nil, s3err.IncompleteBody.Because(err)
		}
		if left -= int64(len(name) + len(value)); left < 0 {
			break
		}
		fields[name] = string(value)
	}
	return nil, nil, errFormTooLarge
}

var errFormTooLarge = s3err.InvalidRequest.With("Your POST request fields preceding the upload file were too large.")

// expandFilename replaces ${filename} in all fields, so that the policy tests the values that are stored. The room
// argument limits how many bytes the fields may grow.
func expandFilename(fields map[string]string, filename string, room int64) error {
	const variable = "${filename}"
	for name, value := range fields {
		if room -= int64(strings.Count(value, variable)) * int64(len(filename)-len(variable)); room < 0 {
			return errFormTooLarge
		}
		fields[name] = strings.ReplaceAll(value, variable, filename)
	}
	return nil
}

// AdoptFields turns the fields of a form, including its ACL and tags, into the headers of an
// equivalent PUT.
func (r *Request) AdoptFields(fields map[string]string) error {
	if err := r.useFormFields(fields); err != nil {
		return err
	}
	h := r.HTTP.Header
	h.Set(ACLHeader, cmp.Or(fields["x-amz-acl"], fields["acl"]))
	if fields["tagging"] == "" {
		return nil
	}
	tags, err := s3xml.ReadTagging(strings.NewReader(fields["tagging"]))
	if err != nil {
		return err
	}
	h.Set(TaggingHeader, tags.Encode())
	_, err = objmeta.ParseTags(tags.Encode())
	return err
}

// formHeaders are the headers that describe a form or its transfer, and not the file in the form. For
// example, browsers send "Cache-Control: max-age=0" with a form.
var formHeaders = []string{"Content-Type", "Cache-Control", "Content-Disposition", "Content-Encoding", "Content-Language", "Content-Md5", "Expires"}

// useFormFields turns the fields of a form into the corresponding headers of a PUT. Other fields,
// such as "referer", must not replace the headers that a policy tests.
func (r *Request) useFormFields(fields map[string]string) error {
	r.HTTP.Header = r.HTTP.Header.Clone()
	for _, name := range formHeaders {
		r.HTTP.Header.Del(name)
	}
	for name, value := range fields {
		if strings.HasPrefix(name, "x-amz-") && !httpguts.ValidHeaderFieldName(name) {
			return s3err.Argument(name, value, "The form field %.100q is not a valid header name. Use only letters, digits and hyphens.", name)
		}
		if strings.HasPrefix(name, "x-amz-") || strings.HasPrefix(name, "if-") || slices.Contains(formHeaders, http.CanonicalHeaderKey(name)) {
			r.HTTP.Header.Set(name, value)
		}
	}
	return nil
}

// FormChecksums returns the checksums that a form's fields announce for its file. h holds the fields.
func FormChecksums(h http.Header) (*Content, error) {
	expected := &Content{WantMD5: h.Get("Content-Md5")}
	if expected.WantMD5 != "" && !validMD5(expected.WantMD5) {
		return nil, s3err.InvalidDigest.About("Content-MD5", expected.WantMD5)
	}
	if err := expected.findSum(h); err != nil {
		return nil, err
	}
	if name := h.Get("X-Amz-Checksum-Algorithm"); name != "" {
		a, ok := checksum.Parse(name)
		if !ok || expected.Algorithm != "" && expected.Algorithm != a {
			return nil, s3err.InvalidRequest.With("Value for x-amz-checksum-algorithm header is invalid.")
		}
		expected.Algorithm = a
	}
	return expected, nil
}
