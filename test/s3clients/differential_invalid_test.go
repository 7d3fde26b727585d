package s3clients

import (
	"fmt"
	"strings"
)

// invalid returns a request that has one invalid field, that names something that does not exist, or
// that is too unusual to arise by chance.
func (g *generator) invalid() *request {
	all := g.invalidRequests()
	return all[g.IntN(len(all))]
}

// invalidRequests lists the invalid requests. Their key is random, and need not exist.
func (g *generator) invalidRequests() []*request {
	key := g.key()
	var all []*request
	// add appends a request. Each field is "?parameter=value", "Header: value" or an XML body.
	add := func(op, method, bucket, key string, fields ...string) {
		r := newRequest(op, method, bucket, key)
		if op == "PutObject" || op == "UploadPart" {
			r.body = "content"
		}
		for _, f := range fields {
			switch f[0] {
			case '?':
				name, value, _ := strings.Cut(f[1:], "=")
				r.query.Set(name, value)
			case '<':
				r.body = f
			default:
				name, value, _ := strings.Cut(f, ": ")
				r.header.Add(name, value)
			}
		}
		r.subject = newRequest("HeadObject", "HEAD", g.other, "source")
		all = append(all, r)
	}
	g.invalidWrites(add, key)
	g.invalidReads(add, key)
	g.invalidUploads(add, key)
	g.invalidBuckets(add, key)
	return all
}

type addRequest func(op, method, bucket, key string, fields ...string)

func (g *generator) invalidWrites(add addRequest, key string) {
	var eleven []string
	for i := range 11 {
		eleven = append(eleven, fmt.Sprintf("k%d=v", i))
	}
	for _, field := range []string{
		"Content-Md5: " + checksumOf("MD5", "other"), "Content-Md5: not base64", "Content-Md5: YWJj",
		"X-Amz-Checksum-Crc32: " + checksumOf("CRC32", "other"), "X-Amz-Checksum-Sha256: " + checksumOf("SHA256", "other"), "X-Amz-Checksum-Sha1: YWJj",
		"X-Amz-Storage-Class: COLD", "X-Amz-Meta-Large: " + strings.Repeat("x", 2100),
		"X-Amz-Tagging: a=1&a=2", "X-Amz-Tagging: =1", "X-Amz-Tagging: " + strings.Join(eleven, "&"), "X-Amz-Tagging: a=" + strings.Repeat("v", 257),
		"X-Amz-Object-Lock-Legal-Hold: ON", "X-Amz-Website-Redirect-Location: elsewhere",
	} {
		add("PutObject", "PUT", g.bucket, key, field)
	}
	add("PutObject", "PUT", g.bucket, key, "X-Amz-Checksum-Crc32: "+checksumOf("CRC32", "content"), "X-Amz-Checksum-Sha1: "+checksumOf("SHA1", "content"))
	add("PutObject", "PUT", g.bucket, strings.Repeat("long/", 205))
	source := "X-Amz-Copy-Source: " + g.other + "/source"
	for _, fields := range [][]string{
		{"X-Amz-Copy-Source: " + g.bucket},
		{"X-Amz-Copy-Source: " + g.bucket + "/none"},
		{"X-Amz-Copy-Source: no-such-bucket/a"},
		{source + "?versionId=wrong"},
		{source, "X-Amz-Metadata-Directive: MERGE"},
		{source, "X-Amz-Tagging-Directive: MERGE"},
		{source, "X-Amz-Copy-Source-If-Match: " + otherETag + ", {etag}"},
		{source, "X-Amz-Copy-Source-If-None-Match: " + otherETag + ", {etag}"},
	} {
		add("CopyObject", "PUT", g.bucket, key, fields...)
	}
	add("CopyObject", "PUT", g.other, "source", source)
	for _, body := range []string{
		tagSet(eleven...), tagSet("a=1", "a=2"), tagSet("=1"), tagSet("a=<"), tagSet(strings.Repeat("k", 129) + "=v"), "<Tagging>", "<Other/>",
	} {
		add("PutObjectTagging", "PUT", g.other, "source", "?tagging", body)
	}
	add("DeleteObject", "DELETE", g.bucket, key, "?versionId=wrong")
	one := "<Object><Key>none</Key></Object>"
	for _, body := range []string{"<Delete>", "<Delete></Delete>", "<Delete>" + strings.Repeat(one, 1001) + "</Delete>"} {
		add("DeleteObjects", "POST", g.bucket, "", "?delete", body)
	}
	add("DeleteObjects", "POST", g.other, "", "?delete", "<Delete><Quiet>true</Quiet>"+one+"</Delete>")
	add("DeleteObjects", "POST", g.other, "", "?delete", "<Delete>"+one+"</Delete>", "Content-Md5: "+checksumOf("MD5", "other"))
}

func (g *generator) invalidReads(add addRequest, key string) {
	for _, field := range []string{"?versionId=wrong", "?partNumber=0", "?partNumber=x", "?partNumber=10001", "X-Amz-Server-Side-Encryption: AES256"} {
		add("GetObject", "GET", g.other, "source", field)
		add("HeadObject", "HEAD", g.other, "source", field)
	}
	add("GetObject", "GET", g.other, "source", "?partNumber=1", "Range: bytes=0-1")
	add("GetObject", "GET", g.other, "source", "If-Match: "+otherETag, "If-None-Match: {etag}")
	add("GetObject", "GET", g.other, "source", "If-Match: "+otherETag+", {etag}")
	add("GetObject", "GET", g.other, "source", "If-None-Match: "+otherETag+", {etag}")
	add("GetObject", "GET", g.other, "source", "If-None-Match: {etag}", "?response-cache-control=no-cache")
	add("GetObjectAttributes", "GET", g.other, "source", "?attributes")
	add("GetObjectAttributes", "GET", g.other, "source", "?attributes", "X-Amz-Object-Attributes: Color")
	add("GetObjectRetention", "GET", g.other, "source", "?retention")
	add("GetObjectLegalHold", "GET", g.other, "source", "?legal-hold")
	for _, field := range []string{"?max-keys=-1", "?max-keys=x", "?max-keys=99999999999", "?encoding-type=base64"} {
		add("ListObjects", "GET", g.bucket, "", field)
		add("ListObjectsV2", "GET", g.bucket, "", "?list-type=2", field)
		add("ListObjectVersions", "GET", g.bucket, "", "?versions", field)
	}
	add("ListObjectsV2", "GET", g.bucket, "", "?list-type=2", "?continuation-token=")
	add("ListObjectVersions", "GET", g.bucket, "", "?versions", "?version-id-marker=null")
	add("ListMultipartUploads", "GET", g.bucket, "", "?uploads", "?max-uploads=-1")
	add("GetObjectTagging", "GET", g.bucket, key, "?tagging", "?versionId=wrong")
}

func (g *generator) invalidUploads(add addRequest, key string) {
	const unknown = "?uploadId=bm9uZQ"
	add("UploadPart", "PUT", g.bucket, key, unknown, "?partNumber=1")
	add("ListParts", "GET", g.bucket, key, unknown)
	add("AbortMultipartUpload", "DELETE", g.bucket, key, unknown)
	add("CompleteMultipartUpload", "POST", g.bucket, key, unknown,
		"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+otherETag+"</ETag></Part></CompleteMultipartUpload>")
	add("CreateMultipartUpload", "POST", g.bucket, key, "?uploads", "X-Amz-Checksum-Algorithm: CRC1")
	add("CreateMultipartUpload", "POST", g.bucket, key, "?uploads", "X-Amz-Checksum-Algorithm: SHA256", "X-Amz-Checksum-Type: FULL_OBJECT")
	for _, u := range g.uploads[:min(1, len(g.uploads))] {
		id := "?uploadId=" + u.id
		for _, number := range []string{"0", "-1", "x", "10001"} {
			add("UploadPart", "PUT", g.bucket, u.key, id, "?partNumber="+number)
		}
		add("ListParts", "GET", g.bucket, u.key, id, "?max-parts=-1")
		add("ListParts", "GET", g.bucket, u.key, id, "?part-number-marker=x")
		add("ListParts", "GET", g.bucket, "another-key", id)
		add("ListMultipartUploads", "GET", g.bucket, "", "?uploads", "?prefix="+u.key, "?max-uploads=1")
		add("CompleteMultipartUpload", "POST", g.bucket, u.key, id, "<CompleteMultipartUpload>")
	}
}

func (g *generator) invalidBuckets(add addRequest, key string) {
	const missing = "no-such-bucket"
	add("HeadBucket", "HEAD", missing, "")
	add("DeleteBucket", "DELETE", missing, "")
	add("ListObjects", "GET", missing, "")
	add("ListObjectVersions", "GET", missing, "", "?versions")
	add("ListMultipartUploads", "GET", missing, "", "?uploads")
	add("GetBucketVersioning", "GET", missing, "", "?versioning")
	add("GetBucketLocation", "GET", missing, "", "?location")
	add("GetObject", "GET", missing, key)
	add("PutObject", "PUT", missing, key)
	add("DeleteObject", "DELETE", missing, key)
	add("GetObjectTagging", "GET", missing, key, "?tagging")
	add("CreateMultipartUpload", "POST", missing, key, "?uploads")
	add("DeleteBucket", "DELETE", g.other, "")
	for _, name := range []string{"ab", "Upper", "under_score", "-dash", "dash-", "two..dots", "192.168.0.1", strings.Repeat("x", 64)} {
		add("CreateBucket", "PUT", name, "")
	}
	add("PutBucketVersioning", "PUT", g.bucket, "", "?versioning", versioning("", "On").body)
	add("PutBucketTagging", "PUT", g.bucket, "", "?tagging", tagSet("a=1", "a=2"))
	add("PutBucketLifecycleConfiguration", "PUT", g.bucket, "", "?lifecycle", "<LifecycleConfiguration></LifecycleConfiguration>")
}
