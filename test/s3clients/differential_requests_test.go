package s3clients

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"hash"
	"hash/crc32"
	"hash/crc64"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/aws/smithy-go/encoding/httpbinding"
)

const (
	past      = "Sat, 01 Jan 2000 00:00:00 GMT"
	future    = "Fri, 01 Jan 2100 00:00:00 GMT"
	otherETag = `"0123456789abcdef0123456789abcdef"`
)

// differentialKeys has no key that is a directory of another key, because MinIO cannot list such a pair.
var differentialKeys = []string{
	"a", "b", "dir/a", "dir/b", "dir/sub/c", "dir-2/a", "dir.txt", "a b+c", "100%25", "ü/日本語", "q?x=1&y#z", `<&>"'`, "~(*)!$,;=:@", "tab\there", "\U0001F600",
}

var nvme = crc64.MakeTable(0x9a6c9329ac4bc9b5)

// checksumOf returns a checksum in base64.
func checksumOf(algorithm, content string) string {
	h := map[string]hash.Hash{
		"CRC32": crc32.NewIEEE(), "CRC32C": crc32.New(crc32.MakeTable(crc32.Castagnoli)), "CRC64NVME": crc64.New(nvme),
		"SHA1": sha1.New(), "SHA256": sha256.New(), "MD5": md5.New(),
	}[algorithm]
	_, _ = io.WriteString(h, content) // never fails
	return base64.StdEncoding.EncodeToString(h.Sum(nil))
}

func escapeXML(text string) string {
	var b strings.Builder
	_ = xml.EscapeText(&b, []byte(text)) // never fails
	return b.String()
}

// openUpload is a multipart upload that both servers have created.
type openUpload struct {
	key, id, algorithm string
	// parts holds the elements for CompleteMultipartUpload by part number.
	parts map[string]string
}

// generator makes random requests. It learns only symbols and checksums from the responses, so a seed
// always gives the same requests.
type generator struct {
	*rand.Rand
	bucket, other string // other is an unversioned bucket for copies between buckets.
	keys          []string
	versions      map[string][]string // versions holds the IDs that each key of bucket has had.
	uploads       []*openUpload
	// nextPage continues the last truncated listing, or is nil.
	nextPage *request
	// suspends reports whether the generator may suspend and resume versioning.
	suspends bool
	// locks reports whether bucket has object lock.
	locks bool
}

func (g *generator) one(of ...string) string { return of[g.IntN(len(of))] }

func (g *generator) chance(percent int) bool { return g.IntN(100) < percent }

func (g *generator) key() string { return g.one(g.keys...) }

// maybe sets a header, or a query parameter if the name begins with "?", to one of the values.
func (g *generator) maybe(r *request, percent int, name string, values ...string) {
	if !g.chance(percent) {
		return
	}
	if parameter, ok := strings.CutPrefix(name, "?"); ok {
		r.query.Set(parameter, g.one(values...))
	} else {
		r.header.Set(name, g.one(values...))
	}
}

// next returns the next request. A request has at most one invalid field, because AWS does not document
// which of several errors takes precedence.
func (g *generator) next() *request {
	kinds := []struct {
		weight int
		make   func() *request
	}{
		{16, g.put},
		{20, g.get},
		{4, g.remove},
		{2, g.removeMany},
		{8, g.copy},
		{6, g.tagging},
		{3, g.attributes},
		{18, g.list},
		{18, g.multipart},
		{4, g.bucketCall},
		{12, g.invalid},
	}
	total := 0
	for _, k := range kinds {
		total += k.weight
	}
	for n, i := g.IntN(total), 0; ; i++ {
		if n -= kinds[i].weight; n < 0 {
			return kinds[i].make()
		}
	}
}

// version returns a version ID for a key, or "" for the current version.
func (g *generator) version(key string) string {
	if ids := g.versions[key]; len(ids) > 0 && g.chance(40) {
		return g.one(ids[max(0, len(ids)-4):]...)
	}
	if g.chance(5) {
		return "null"
	}
	return ""
}

// onVersion returns a request for a random key, and sometimes for one of its versions.
func (g *generator) onVersion(op, method string, query ...string) *request {
	r := newRequest(op, method, g.bucket, g.key(), query...)
	r.subject = newRequest("HeadObject", "HEAD", r.bucket, r.key)
	if id := g.version(r.key); id != "" {
		r.query.Set("versionId", id)
		r.subject.query.Set("versionId", id)
	}
	return r
}

func (g *generator) content() string {
	return string(random([]int{0, 1, 10, 11, 1000, 70_000}[g.IntN(6)]))
}

// describe adds the headers that an object stores.
func (g *generator) describe(r *request) {
	g.maybe(r, 40, "Content-Type", "text/plain", "text/html; charset=UTF-8", "application/x-unusual+json;a=\"b c\"", "nonsense")
	g.maybe(r, 15, "Cache-Control", "no-cache", "public, max-age=60")
	g.maybe(r, 15, "Content-Disposition", "inline", `attachment; filename="a b.txt"`, "attachment; filename*=UTF-8''%C3%BC")
	g.maybe(r, 15, "Content-Encoding", "gzip", "deflate, gzip", "identity")
	g.maybe(r, 15, "Content-Language", "en", "de-DE, en")
	g.maybe(r, 15, "Expires", past, future)
	g.maybe(r, 30, "X-Amz-Meta-"+g.one("Color", "a_b", "x.y-1"), "blue", "a  b", `"a,b";c=%20+`, "ü", strings.Repeat("x", 900))
	g.maybe(r, 20, "X-Amz-Tagging", "a=1", "b=2&a=1", "a=", "a%20b=c%2Bd%2F%3D", "a+b=c")
	g.maybe(r, 5, "X-Amz-Storage-Class", "STANDARD")
	g.maybe(r, 5, "X-Amz-Acl", "private", "bucket-owner-full-control")
	if g.chance(3) {
		r.header["X-Amz-Meta-Twice"] = []string{"1", "2"}
	}
}

func (g *generator) algorithm() string {
	return g.one("CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256")
}

func (g *generator) put() *request {
	r := newRequest("PutObject", "PUT", g.bucket, g.key())
	if g.chance(10) {
		r.bucket = g.other
	}
	r.body, r.subject = g.content(), newRequest("HeadObject", "HEAD", r.bucket, r.key)
	g.describe(r)
	g.maybe(r, 20, "Content-Md5", checksumOf("MD5", r.body))
	g.maybe(r, 15, "X-Amz-Server-Side-Encryption", "AES256")
	algorithm := g.algorithm()
	g.maybe(r, 50, "X-Amz-Checksum-"+algorithm, checksumOf(algorithm, r.body))
	if g.chance(50) {
		g.maybe(r, 15, "If-None-Match", "*")
	} else {
		g.maybe(r, 15, "If-Match", "{etag}", otherETag)
	}
	return r
}

// conditions adds up to two conditional headers.
func (g *generator) conditions(r *request, prefix string) {
	for range 2 {
		if g.chance(50) {
			g.maybe(r, 25, prefix+g.one("If-Match", "If-None-Match"), "{etag}", "{etag}", otherETag, "*", otherETag+", {etag}")
		} else {
			g.maybe(r, 25, prefix+g.one("If-Modified-Since", "If-Unmodified-Since"), "{modified}", past, future, "yesterday")
		}
	}
}

func (g *generator) get() *request {
	r := g.onVersion("GetObject", "GET")
	if g.chance(30) {
		r.op, r.method = "HeadObject", "HEAD"
	}
	g.maybe(r, 40, "X-Amz-Checksum-Mode", "ENABLED")
	g.maybe(r, 15, "?response-"+g.one("content-type", "content-language", "content-disposition", "content-encoding", "cache-control", "expires"), "a/b", `x; y="ü +"`)
	switch g.IntN(4) {
	case 0:
		g.maybe(r, 100, "Range", "bytes=0-0", "bytes=0-", "bytes=1-5", "bytes=9-10", "bytes=10-", "bytes=-1", "bytes=-20", "bytes=-0", "bytes=5-99999999",
			"bytes=5242879-5242880", "bytes=5-1", "bytes=0-1,3-4", "bytes=a-b", "lines=1-2")
	case 1:
		g.maybe(r, 40, "?partNumber", "1", "1", "2", "3")
	default:
		g.conditions(r, "")
	}
	return r
}

func (g *generator) attributes() *request {
	r := g.onVersion("GetObjectAttributes", "GET", "attributes")
	r.header.Set("X-Amz-Object-Attributes", g.one("ETag", "ObjectSize,StorageClass", "Checksum", "ObjectParts", "ETag,Checksum,ObjectParts,ObjectSize"))
	return r
}

func (g *generator) remove() *request { return g.onVersion("DeleteObject", "DELETE") }

func (g *generator) removeMany() *request {
	r := newRequest("DeleteObjects", "POST", g.bucket, "", "delete")
	r.body = "<Delete>" + g.one("", "", "<Quiet>false</Quiet>")
	for _, i := range g.Perm(len(g.keys))[:1+g.IntN(3)] {
		r.body += "<Object><Key>" + escapeXML(g.keys[i]) + "</Key>"
		if id := g.version(g.keys[i]); id != "" {
			r.body += "<VersionId>" + id + "</VersionId>"
		}
		r.body += "</Object>"
	}
	r.body += "</Delete>"
	return r
}

// source adds the source of a copy.
func (g *generator) source(r *request) {
	r.subject = g.onVersion("HeadObject", "HEAD")
	if g.chance(15) {
		r.subject = newRequest("HeadObject", "HEAD", g.other, g.key())
	}
	source := g.one("", "/") + r.subject.bucket + "/" + httpbinding.EscapePath(r.subject.key, false)
	if id := r.subject.query.Get("versionId"); id != "" {
		source += "?versionId=" + id
	}
	r.header.Set("X-Amz-Copy-Source", source)
	if g.chance(50) {
		g.conditions(r, "X-Amz-Copy-Source-")
	}
}

func (g *generator) copy() *request {
	r := newRequest("CopyObject", "PUT", g.bucket, g.key())
	g.source(r)
	g.maybe(r, 50, "X-Amz-Metadata-Directive", "COPY", "REPLACE", "REPLACE")
	g.maybe(r, 30, "X-Amz-Tagging-Directive", "COPY", "REPLACE")
	if g.chance(50) {
		g.describe(r)
	}
	return r
}

func tagSet(pairs ...string) string {
	text := "<Tagging><TagSet>"
	for _, p := range pairs {
		key, value, _ := strings.Cut(p, "=")
		text += "<Tag><Key>" + escapeXML(key) + "</Key><Value>" + escapeXML(value) + "</Value></Tag>"
	}
	return text + "</TagSet></Tagging>"
}

func (g *generator) tags() string {
	return g.one(tagSet("a=1"), tagSet("b=2", "a="), tagSet("a b=+-=._:/@"), tagSet("ü=日本"), tagSet(strings.Repeat("k", 128)+"="+strings.Repeat("v", 256)))
}

func (g *generator) tagging() *request {
	switch g.IntN(5) {
	case 0:
		return g.onVersion("DeleteObjectTagging", "DELETE", "tagging")
	case 1, 2:
		r := g.onVersion("PutObjectTagging", "PUT", "tagging")
		r.body = g.tags()
		return r
	}
	return g.onVersion("GetObjectTagging", "GET", "tagging")
}

func (g *generator) list() *request {
	if r := g.nextPage; r != nil && g.chance(80) {
		g.nextPage = nil
		return r
	}
	var r *request
	marker := g.one(g.key(), g.key(), "dir/", "dir/aa", "c", "")
	switch g.IntN(3) {
	case 0:
		r = newRequest("ListObjects", "GET", g.bucket, "")
		g.maybe(r, 30, "?marker", marker)
	case 1:
		r = newRequest("ListObjectsV2", "GET", g.bucket, "", "list-type=2")
		g.maybe(r, 30, "?start-after", marker)
		g.maybe(r, 30, "?fetch-owner", "true", "false")
	default:
		r = newRequest("ListObjectVersions", "GET", g.bucket, "", "versions")
		g.maybe(r, 30, "?key-marker", marker)
	}
	g.maybe(r, 40, "?prefix", "", "a", "dir", "dir/", "dir/s", "ü/", "a b+", "none", g.key())
	g.maybe(r, 50, "?delimiter", "/", "/", "/", "", "-", "ir", " ")
	g.maybe(r, 50, "?max-keys", "0", "1", "2", "2", "3", "1000", "5000")
	g.maybe(r, 30, "?encoding-type", "url")
	return r
}

func (g *generator) multipart() *request {
	if len(g.uploads) == 0 || len(g.uploads) < 3 && g.chance(10) {
		r := newRequest("CreateMultipartUpload", "POST", g.bucket, g.key(), "uploads")
		g.describe(r)
		g.maybe(r, 50, "X-Amz-Checksum-Algorithm", g.algorithm())
		if strings.HasPrefix(r.header.Get("X-Amz-Checksum-Algorithm"), "CRC") {
			g.maybe(r, 40, "X-Amz-Checksum-Type", "FULL_OBJECT")
		}
		return r
	}
	u := g.uploads[g.IntN(len(g.uploads))]
	r := newRequest("", "", g.bucket, u.key, "uploadId="+u.id)
	switch n := g.IntN(20); {
	case n < 8 || len(u.parts) == 0 && n < 14:
		g.part(r, u)
	case n < 11 && u.algorithm == "":
		r.op, r.method = "UploadPartCopy", "PUT"
		r.query.Set("partNumber", g.one("1", "2", "7"))
		g.source(r)
		g.maybe(r, 50, "X-Amz-Copy-Source-Range", "bytes=0-0", "bytes=1-9", "bytes=0-99999999", "bytes=1-", "0-1")
	case n < 14:
		g.complete(r, u)
	case n < 17:
		r.op, r.method = "ListParts", "GET"
		g.maybe(r, 40, "?max-parts", "1", "2", "1000")
		// MinIO can crash if no part follows the marker, and ignores a marker that is not a part.
		numbers := slices.Sorted(maps.Keys(u.parts))
		g.maybe(r, 40, "?part-number-marker", append(numbers[:max(0, len(numbers)-1)], "0")...)
	case n < 19:
		r = newRequest("ListMultipartUploads", "GET", g.bucket, "", "uploads", "prefix="+u.key)
		g.maybe(r, 30, "?max-uploads", "1", "1000")
		g.maybe(r, 30, "?encoding-type", "url")
	default:
		r.op, r.method = "AbortMultipartUpload", "DELETE"
	}
	return r
}

var largePart = sync.OnceValue(func() string { return string(random(minPart)) })

func (g *generator) part(r *request, u *openUpload) {
	r.op, r.method, r.body = "UploadPart", "PUT", g.content()
	r.query.Set("partNumber", g.one("1", "1", "2", "7"))
	if r.query.Get("partNumber") == "1" && g.chance(60) {
		r.body = largePart()
	}
	g.maybe(r, 20, "Content-Md5", checksumOf("MD5", r.body))
	if u.algorithm != "" {
		r.header.Set("X-Amz-Checksum-"+u.algorithm, checksumOf(u.algorithm, r.body))
	}
}

func (g *generator) complete(r *request, u *openUpload) {
	r.op, r.method = "CompleteMultipartUpload", "POST"
	var parts []string
	for _, number := range []string{"1", "2", "7"} {
		if p, ok := u.parts[number]; ok && (len(parts) == 0 || g.chance(80)) {
			parts = append(parts, p)
		}
	}
	switch n := g.IntN(12); {
	case n == 0 && len(parts) > 1:
		parts[0], parts[1] = parts[1], parts[0]
	case n == 1:
		parts = []string{fmt.Sprintf("<Part><PartNumber>%s</PartNumber><ETag>%s</ETag></Part>", g.one("1", "9"), otherETag)}
	case n == 2:
		parts = nil
	case n == 3 && len(parts) == 1:
		r.header.Set("If-None-Match", "*")
	}
	r.body = "<CompleteMultipartUpload>" + strings.Join(parts, "") + "</CompleteMultipartUpload>"
}

func versioning(bucket, status string) *request {
	r := newRequest("PutBucketVersioning", "PUT", bucket, "", "versioning")
	r.body = "<VersioningConfiguration><Status>" + status + "</Status></VersioningConfiguration>"
	return r
}

func (g *generator) bucketCall() *request {
	if g.suspends && g.chance(25) {
		return versioning(g.bucket, g.one("Enabled", "Suspended"))
	}
	calls := [][3]string{
		{"HeadBucket", "HEAD"},
		{"CreateBucket", "PUT"},
		{"GetBucketLocation", "GET", "location"},
		{"GetBucketVersioning", "GET", "versioning"},
		{"GetBucketTagging", "GET", "tagging"},
		{"PutBucketTagging", "PUT", "tagging"},
		{"DeleteBucketTagging", "DELETE", "tagging"},
		{"GetBucketPolicy", "GET", "policy"},
		{"GetBucketCors", "GET", "cors"},
		{"GetBucketLifecycleConfiguration", "GET", "lifecycle"},
		{"GetObjectLockConfiguration", "GET", "object-lock"},
	}
	c := calls[g.IntN(len(calls))]
	r := newRequest(c[0], c[1], g.bucket, "", strings.Fields(c[2])...)
	if r.op == "PutBucketTagging" {
		r.body = g.one(tagSet("a=1"), tagSet("b=2", "a="), tagSet("a b=+-=._:/@"))
	}
	return r
}
