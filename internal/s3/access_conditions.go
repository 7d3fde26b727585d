package s3

import (
	"crypto/tls"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/upload"
)

const taggingHeader = "X-Amz-Tagging"

// extendedValues implements [iam.Request.Values].
func (c *call) extendedValues(q *access, key string) (values []string, pending bool) {
	if tag, ok := strings.CutPrefix(key, iam.ExistingTag); ok {
		return tagValues(c.objectOf(q).Tags, tag), false
	}
	if key != iam.TLSVersion && key != iam.CopySource && c.completesEndedUpload(q) {
		return nil, true // The other keys describe the request that created the upload.
	}
	if tag, ok := strings.CutPrefix(key, iam.RequestTag); ok {
		tags, pending := c.requestTags(q)
		return tagValues(tags, tag), pending
	}
	if key == iam.RequestTagKeys {
		text, pending := c.requestTags(q)
		tags, _ := url.ParseQuery(text) // The handler refuses malformed tags.
		return slices.Collect(maps.Keys(tags)), pending
	}
	if isLockKey(key) {
		return c.lockValues(q, key)
	}
	if value := c.extendedValue(q, key); value != "" {
		return []string{value}, false
	}
	return nil, false
}

// extendedValue returns the value of a key that is not about tags, or "" if the request lacks the key.
func (c *call) extendedValue(q *access, key string) string {
	name := strings.TrimPrefix(key, "s3:")
	switch {
	case key == iam.TLSVersion:
		return c.tlsVersion()
	case key == iam.CopySource:
		// The source is decoded, so that a client cannot evade a Deny by escaping a character.
		n, _, err := parseSource(c.r.Header.Get(copySource))
		if err != nil || c.op.Header != copySource {
			return ""
		}
		return n.Bucket + "/" + n.Key
	}
	value := c.writeHeader(q, name)
	if strings.HasPrefix(name, "x-amz-server-side-encryption") && strings.EqualFold(value, "false") {
		return "" // This value does not request encryption, so it must not satisfy a policy that requires encryption.
	}
	return value
}

var tlsVersions = map[uint16]string{tls.VersionTLS10: "1.0", tls.VersionTLS11: "1.1", tls.VersionTLS12: "1.2", tls.VersionTLS13: "1.3"}

// tlsVersion returns the client's TLS version, or "" for plain HTTP. If a proxy has terminated TLS, the
// version is unknown and counts as 0, so a policy that requires a minimum version fails closed.
func (c *call) tlsVersion() string {
	switch {
	case !c.secure():
		return ""
	case c.r.TLS == nil || tlsVersions[c.r.TLS.Version] == "":
		return "0"
	}
	return tlsVersions[c.r.TLS.Version]
}

// tagValues returns the values of the tags whose names, in lower case, equal name.
func tagValues(encoded, name string) (values []string) {
	tags, _ := url.ParseQuery(encoded) // The handler refuses malformed tags.
	for tag, v := range tags {
		if strings.ToLower(tag) == name {
			values = append(values, v...)
		}
	}
	return values
}

// requestTags returns the encoded tags that the request gives to its object. The tags of a copy and of
// PutObjectTagging are pending until the handler calls [call.authorizeTags].
func (c *call) requestTags(q *access) (tags string, pending bool) {
	switch {
	case c.newTags != nil:
		return *c.newTags, false
	case c.op.Name == "CopyObject" || c.op.Name == "PutObjectTagging":
		return "", true
	case c.continuesUpload():
		return objmeta.Decode(c.uploadOf(q).Object).Tags, false
	}
	return c.r.Header.Get(taggingHeader), false
}

// authorizeTags repeats the decisions that were made while the tags were pending.
func (c *call) authorizeTags(tags string) error {
	c.newTags = &tags
	if c.op.Name == "CopyObject" && c.r.Header.Get(taggingHeader) != "" {
		if err := c.mayOnNewObject("PutObjectTagging"); err != nil {
			return err
		}
	}
	return c.authorize(rights.Write)
}

// writeHeader returns a header that describes the written object. The parts and the completion of a
// multipart upload have the headers of the request that created the upload.
func (c *call) writeHeader(q *access, name string) string {
	if !c.continuesUpload() {
		return c.r.Header.Get(name)
	}
	u := c.uploadOf(q)
	if name == aclHeader {
		return u.ACL
	}
	return u.Headers[http.CanonicalHeaderKey(name)]
}

// uploadHeaders returns the headers that [call.writeHeader] needs for the later requests of an upload.
func uploadHeaders(h http.Header) map[string]string {
	kept := map[string]string{}
	for name := range h {
		if strings.HasPrefix(name, grantPrefix) || strings.HasPrefix(name, objmeta.LockPrefix) || name == "X-Amz-Storage-Class" {
			kept[name] = h.Get(name)
		}
	}
	keepEncryptionHeaders(kept, h)
	return kept
}

func (c *call) continuesUpload() bool {
	return c.op.Name == "UploadPart" || c.op.Name == "UploadPartCopy" || c.op.Name == "CompleteMultipartUpload"
}

// completesEndedUpload reports whether the request completes an upload that does not exist. If so, the
// request writes nothing. At most, it gets the response of an earlier completion, which the policy has
// already allowed.
func (c *call) completesEndedUpload(q *access) bool {
	if c.op.Name == "CompleteMultipartUpload" && c.uploadOf(q).ID == "" {
		c.uploadEnded = true
	}
	return c.uploadEnded
}

// uploadOf returns the upload that the request continues. It is empty if the upload does not exist,
// which the handler reports.
func (c *call) uploadOf(q *access) *upload.Upload {
	if q.upload != nil {
		return q.upload
	}
	q.upload = new(upload.Upload)
	switch u, err := c.uploads().Find(c.r.Context(), c.name(), c.query.Get("uploadId")); {
	case err == nil:
		q.upload = u
	case !errors.Is(err, s3err.NoSuchUpload):
		q.err = err
	}
	return q.upload
}
