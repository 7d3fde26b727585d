package access

import (
	"cmp"
	"crypto/tls"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/ssec"
)

// value returns the value of a condition key of the basic dialect.
func (c *Checker) value(q *access, key string) (string, bool) {
	one := func(values []string) (string, bool) {
		if len(values) == 0 {
			return "", false
		}
		return values[0], true
	}
	if value, ok := c.earlier[key]; ok {
		return value, true
	}
	switch key {
	case "aws:sourceip":
		if c.req.IsAddrHidden() {
			q.lacksAddress = true
			return iam.UnknownAddress, true
		}
		addr := c.req.ClientAddr()
		return addr.String(), addr.IsValid()
	case "aws:securetransport":
		return strconv.FormatBool(c.req.Secure()), true
	case "aws:currenttime":
		return c.req.Now().UTC().Format(time.RFC3339), true
	case "aws:epochtime":
		return strconv.FormatInt(c.req.Now().Unix(), 10), true
	case "aws:username":
		if len(c.req.Client.Identity.Roles) > 0 {
			return "", false
		}
		return c.req.Client.Name, c.req.Client.Name != ""
	case iam.UserID:
		id := cmp.Or(c.req.Client.Identity.Owner(), c.req.Client.Name)
		return id, id != ""
	case "aws:useragent":
		return one(c.req.HTTP.Header["User-Agent"])
	case "aws:referer":
		return one(c.req.HTTP.Header["Referer"])
	case "s3:x-amz-acl":
		name := c.writeHeader(q, request.ACLHeader)
		return name, name != ""
	case "s3:versionid":
		return q.version, q.version != ""
	}
	return one(c.req.Query[strings.TrimPrefix(key, "s3:")]) // prefix, delimiter, max-keys
}

// ownKeys lists the extended condition keys that always describe the current request, even if that request is a later
// step of a multipart upload.
var ownKeys = []string{iam.TLSVersion, iam.CopySource, iam.AuthType, iam.SignatureAge, iam.IfNoneMatch, iam.CreatesObject}

// extendedValues implements [iam.Request.Values].
func (c *Checker) extendedValues(q *access, key string) (values []string, pending bool) {
	if tag, ok := strings.CutPrefix(key, iam.ExistingTag); ok {
		return tagValues(c.objectOf(q).Tags, tag), false
	}
	if key == iam.Location && c.location == nil {
		return nil, true
	}
	if !slices.Contains(ownKeys, key) && c.completesEndedUpload(q) {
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
func (c *Checker) extendedValue(q *access, key string) string {
	name := strings.TrimPrefix(key, "s3:")
	switch {
	case key == iam.TLSVersion && c.earlier != nil:
		return c.earlier[key]
	case key == iam.TLSVersion:
		return c.tlsVersion()
	case key == iam.AuthType:
		return c.authType()
	case key == iam.SignatureAge:
		return c.signatureAge()
	case key == iam.Location:
		return *c.location
	case key == iam.CreatesObject:
		return strconv.FormatBool(c.createsObject())
	case key == iam.IfNoneMatch && c.req.Op.Name == "PostObject":
		return "" // A form cannot be conditional.
	case key == iam.IfNoneMatch:
		return c.req.HTTP.Header.Get(name)
	case key == iam.CopySource:
		// The source is decoded, so that a client cannot evade a Deny by escaping a character.
		n, _, err := request.ParseSource(c.req.HTTP.Header.Get(request.CopySourceHeader))
		if err != nil || c.req.Op.Header != request.CopySourceHeader {
			return ""
		}
		return n.Bucket + "/" + n.Key
	}
	value := c.writeHeader(q, name)
	if strings.HasPrefix(name, "x-amz-server-side-encryption") && strings.EqualFold(value, "false") {
		return "" // The value "false" does not request encryption, so it must not satisfy a policy that requires encryption.
	}
	return value
}

var tlsVersions = map[uint16]string{tls.VersionTLS10: "1.0", tls.VersionTLS11: "1.1", tls.VersionTLS12: "1.2", tls.VersionTLS13: "1.3"}

// tlsVersion returns the client's TLS version, or "" for plain HTTP. If a proxy has terminated TLS, the
// version is unknown and counts as 0, so a policy that requires a minimum version fails closed.
func (c *Checker) tlsVersion() string {
	switch {
	case !c.req.Secure():
		return ""
	case c.req.HTTP.TLS == nil || tlsVersions[c.req.HTTP.TLS.Version] == "":
		return "0"
	}
	return tlsVersions[c.req.HTTP.TLS.Version]
}

// tagValues returns the values of the tags whose lowercase names equal the name argument.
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
// PutObjectTagging are pending until the handler calls [Checker.AuthorizeTags].
func (c *Checker) requestTags(q *access) (tags string, pending bool) {
	switch {
	case c.newTags != nil:
		return *c.newTags, false
	case c.req.Op.Name == "CopyObject" || c.req.Op.Name == "PutObjectTagging":
		return "", true
	case c.continuesUpload():
		return objmeta.Decode(c.uploadOf(q).Object).Tags, false
	}
	return c.req.HTTP.Header.Get(request.TaggingHeader), false
}

// AuthorizeTags repeats the decisions that were made while the tags were pending.
func (c *Checker) AuthorizeTags(tags string) error {
	c.newTags = &tags
	if c.req.Op.Name == "CopyObject" && c.req.HTTP.Header.Get(request.TaggingHeader) != "" {
		if err := c.MayOnNewObject("PutObjectTagging"); err != nil {
			return err
		}
	}
	return c.Authorize(rights.Write)
}

// AuthorizeLocation repeats the authorization of CreateBucket with the region in the request's body, which may be "".
func (c *Checker) AuthorizeLocation(region string) error {
	c.location = &region
	err := c.Authorize(rights.Write)
	c.req.Refused = err != nil
	return err
}

// createsObject reports whether a request for s3:PutObject writes an object. The earlier requests of a multipart upload do not.
func (c *Checker) createsObject() bool {
	name := cmp.Or(c.queried, c.req.Op.Name)
	return name != "CreateMultipartUpload" && name != "UploadPart" && name != "UploadPartCopy"
}

// writeHeader returns a header that describes the written object. The parts and the completion of a
// multipart upload have the headers of the request that created the upload.
func (c *Checker) writeHeader(q *access, name string) string {
	if !c.continuesUpload() {
		return c.req.HTTP.Header.Get(name)
	}
	u := c.uploadOf(q)
	if name == request.ACLHeader {
		return u.ACL
	}
	return u.Headers[http.CanonicalHeaderKey(name)]
}

// UploadHeaders returns the headers that [Checker.writeHeader] needs for the later requests of an upload.
func UploadHeaders(h http.Header) map[string]string {
	kept := map[string]string{}
	for name := range h {
		if strings.HasPrefix(name, request.GrantPrefix) || strings.HasPrefix(name, objmeta.LockPrefix) || name == "X-Amz-Storage-Class" {
			kept[name] = h.Get(name)
		}
	}
	keepEncryptionHeaders(kept, h)
	return kept
}

func (c *Checker) continuesUpload() bool {
	return c.req.Op.Name == "UploadPart" || c.req.Op.Name == "UploadPartCopy" || c.req.Op.Name == "CompleteMultipartUpload"
}

// completesEndedUpload reports whether the request completes an upload that does not exist. If so, the request writes
// nothing. The most that it can get is the response of an earlier completion, and the policy already allowed that
// completion.
func (c *Checker) completesEndedUpload(q *access) bool {
	if c.req.Op.Name == "CompleteMultipartUpload" && c.uploadOf(q).ID == "" {
		c.uploadEnded = true
	}
	return c.uploadEnded
}

// uploadOf returns the upload that the request continues. The result is empty if the upload does not exist. The handler
// reports that error.
func (c *Checker) uploadOf(q *access) *upload.Upload {
	if q.upload != nil {
		return q.upload
	}
	q.upload = new(upload.Upload)
	switch u, err := c.uploads.Find(c.req.Context(), c.req.Name(), c.req.Query.Get("uploadId")); {
	case err == nil:
		q.upload = u
	case !errors.Is(err, s3err.NoSuchUpload):
		q.err = err
	}
	return q.upload
}

// keepEncryptionHeaders adds the headers that a policy can test. They do not include a customer key.
func keepEncryptionHeaders(kept map[string]string, h http.Header) {
	for _, name := range [...]string{request.SSEHeader, request.KMSKeyHeader, ssec.Prefix + "Algorithm"} {
		if value := h.Get(name); value != "" {
			kept[name] = value
		}
	}
}
