package s3

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"mime/multipart"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// wantHeaders checks response headers that are given as "Name: value". A name alone must be absent.
func (d *door) wantHeaders(a answer, headers ...string) {
	d.t.Helper()
	for _, h := range headers {
		name, value, present := strings.Cut(h, ": ")
		if got := a.header.Values(name); present != (got != nil) || present && !slices.Equal(got, []string{value}) {
			d.t.Errorf("%s is %q, want %q", name, got, value)
		}
	}
}

func TestNotModifiedHasCachingHeaders(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("not-modified")
		const expires = "Expires: Tue, 01 Jan 2030 00:00:00 GMT"
		d.want(d.do("PUT", "/not-modified/a", "content", "Cache-Control: max-age=60", expires), 200, "")
		full := d.do("HEAD", "/not-modified/a", "").header
		etag, modified := full.Get("ETag"), full.Get("Last-Modified")
		for _, method := range []string{"GET", "HEAD"} {
			for _, condition := range []string{"If-None-Match: " + etag, "If-Modified-Since: " + modified} {
				for _, query := range []string{"", "?versionId=null", "?partNumber=1"} {
					a := d.want(d.do(method, "/not-modified/a"+query, "", condition), 304, "")
					d.wantHeaders(a, "ETag: "+etag, "Last-Modified: "+modified, "Cache-Control: max-age=60", expires, "Content-Range")
				}
				d.wantHeaders(d.do(method, "/not-modified/a?response-cache-control=no-store", "", condition), "Cache-Control: no-store")
			}
		}
		d.wantHeaders(d.want(d.do("GET", "/not-modified/a", "", `If-Match: "other"`), 412, "<Condition>If-Match</Condition>"), "Cache-Control")
		d.want(d.do("GET", "/not-modified/a", "", "Range: bytes=0-1", "If-Range: "+modified), 206, "co")
		d.want(d.do("GET", "/not-modified/a", "", "Range: bytes=0-1", "If-Range: Fri, 01 Jan 2100 00:00:00 GMT"), 200, "content")
	})
}

func TestChecksumsOfParts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("part-sums")
		const target, mode = "/part-sums/a", "X-Amz-Checksum-Mode: ENABLED"
		for kind, sumType := range map[checksum.Algorithm]string{checksum.SHA256: "COMPOSITE", checksum.CRC64NVME: "FULL_OBJECT"} {
			id := d.begun(target, "X-Amz-Checksum-Algorithm: "+string(kind))
			d.want(d.do("GET", "/part-sums?uploads", ""), 200, "<ChecksumAlgorithm>"+string(kind)+"</ChecksumAlgorithm><ChecksumType>"+sumType)
			var parts, sums []string
			for i, content := range []string{strings.Repeat("a", minPart), "end"} {
				sums = append(sums, sumOf(kind, content))
				part := d.part(target, id, i+1, content, kind.Header()+": "+sums[i])
				parts = append(parts, strings.Replace(part, "</Part>", xmlElement("Checksum"+string(kind), sums[i])+"</Part>", 1))
			}
			d.want(d.do("POST", target+"?uploadId="+id, complete(parts...)), 200, "")
			d.want(d.do("PUT", target+"?tagging", "<Tagging><TagSet/></Tagging>"), 200, "")
			for i, sum := range sums {
				part := fmt.Sprintf("%s?partNumber=%d", target, i+1)
				for _, method := range []string{"GET", "HEAD"} {
					d.wantHeaders(d.want(d.do(method, part, "", mode), 206, ""), kind.Header()+": "+sum, "X-Amz-Checksum-Type: "+sumType)
				}
				d.wantHeaders(d.do("HEAD", part, ""), kind.Header())
			}
			d.wantHeaders(d.do("GET", target, "", mode, "Range: bytes=0-1"), kind.Header())

			const list = "X-Amz-Object-Attributes: ObjectParts"
			first := d.want(d.do("GET", target+"?attributes", "", list, "X-Amz-Max-Parts: 1"), 200, "<PartsCount>2</PartsCount>")
			if p := parsed[s3xml.Attributes](d, first).ObjectParts; !p.IsTruncated || p.NextPartNumberMarker != 1 || len(p.Parts) != 1 || *p.Parts[0].At(string(kind)) != sums[0] {
				t.Errorf("first page: %s", first.body)
			}
			d.want(d.do("GET", target+"?attributes", "", list, "X-Amz-Part-Number-Marker: 1"), 200,
				"<IsTruncated>false</IsTruncated><Part><PartNumber>2</PartNumber><Size>3</Size>"+xmlElement("Checksum"+string(kind), sums[1]))
			d.want(d.do("GET", target+"?attributes", "", list, "X-Amz-Max-Parts: -1"), 400, "InvalidArgument")
		}
	})
}

// postFile uploads a file with a signed form whose policy allows the given fields.
func (d *door) postFile(bucket, file string, fields map[string]string, headers ...string) answer {
	d.t.Helper()
	conditions := fmt.Sprintf(`{"bucket":%q},["starts-with","$x-amz-algorithm",""],["starts-with","$x-amz-credential",""],["starts-with","$x-amz-date",""]`, bucket)
	var b bytes.Buffer
	m := multipart.NewWriter(&b)
	for name, value := range fields { // Writes to a bytes.Buffer never fail.
		conditions += fmt.Sprintf(`,["starts-with","$%s",""]`, name)
		_ = m.WriteField(name, value)
	}
	policy := fmt.Appendf(nil, `{"expiration":%q,"conditions":[%s]}`, time.Now().Add(time.Hour).UTC().Format(time.RFC3339), conditions)
	for name, value := range sigv4.SignPolicy(base64.StdEncoding.EncodeToString(policy), d.pair.AccessKey, d.pair.SecretKey, time.Now()) {
		_ = m.WriteField(name, value)
	}
	_ = m.WriteField("file", file)
	_ = m.Close()
	return d.send(d.request("POST", "/"+bucket, b.String(), append(headers, "Content-Type: "+m.FormDataContentType())...))
}

func TestFormFields(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("form-fields")
		post := func(name, value string) answer {
			return d.postFile("form-fields", "content", map[string]string{"key": "a", name: value}, "Cache-Control: max-age=0")
		}
		sha := sumOf(checksum.SHA256, "content")
		d.wantHeaders(d.want(post("x-amz-checksum-sha256", sha), 204, ""), "X-Amz-Checksum-Sha256: "+sha, "X-Amz-Checksum-Type: FULL_OBJECT")
		d.wantHeaders(d.want(post("x-amz-checksum-algorithm", "SHA256"), 204, ""), "X-Amz-Checksum-Sha256: "+sha)
		d.wantHeaders(d.want(post("Content-MD5", sumOf(checksum.MD5, "content")), 204, ""),
			"X-Amz-Checksum-Crc64nvme: "+sumOf(checksum.Default, "content"), "Location: "+d.url+"/form-fields/a")
		d.wantHeaders(d.want(d.do("HEAD", "/form-fields/a", ""), 200, ""), "Cache-Control")
		d.want(post("Content-MD5", sumOf(checksum.MD5, "other")), 400, "BadDigest")
		d.want(post("x-amz-checksum-algorithm", "CRC1"), 400, "InvalidRequest")
		d.want(post("x-amz-meta-a", "two\r\nlines"), 400, "InvalidArgument")
		d.want(post("x-amz-meta-a b", "x"), 400, "InvalidArgument")
		d.want(post("If-None-Match", "*"), 501, "NotImplemented")
	})
}

func TestLifecycleRuleIDs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("rule-ids")
		put := func(ids ...string) answer {
			rules := ""
			for _, id := range ids {
				rules += xmlElement("Rule", "<Status>Enabled</Status>"+id+expireInADay)
			}
			return d.do("PUT", "/rule-ids?lifecycle", xmlElement("LifecycleConfiguration", rules))
		}
		longest := strings.Repeat("ä", 255)
		d.want(put("<ID>a</ID>", "<ID>a</ID>"), 400, "InvalidArgument")
		d.want(put(xmlElement("ID", longest+"a")), 400, "InvalidArgument")
		d.want(put("", xmlElement("ID", longest), "<ID/>", "<ID></ID>"), 200, "")
		got := d.want(d.do("GET", "/rule-ids?lifecycle", ""), 200, "")
		d.wantHeaders(got, transitionSizeHeader+": all_storage_classes_128K")
		rules, err := s3xml.ReadLifecycle(strings.NewReader(got.body)) // This fails if two IDs are equal.
		if err != nil || len(rules) != 4 || rules[1].ID != longest || slices.ContainsFunc(rules, func(r s3xml.LifecycleRule) bool { return r.ID == "" }) {
			t.Errorf("%s: %v", got.body, err)
		}
		d.want(d.do("PUT", "/rule-ids?lifecycle", oneRule("<Expiration><Days>0</Days></Expiration>")), 400, "InvalidArgument")
	})
}

func TestExpirationHeaders(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("expiry")
		rule := func(id, status, rest string) string {
			return xmlElement("Rule", xmlElement("ID", id)+xmlElement("Status", status)+rest)
		}
		d.want(d.do("PUT", "/expiry?lifecycle", xmlElement("LifecycleConfiguration",
			rule("off", "Disabled", expireInADay)+
				rule("far off", "Enabled", "<Prefix>logs/</Prefix><Expiration><Date>2100-01-01T00:00:00Z</Date></Expiration>"+abortInADay)+
				rule("tagged", "Enabled", "<Filter><Tag><Key>a</Key><Value>1</Value></Tag></Filter>"+expireInADay))), 200, "")
		const far = `X-Amz-Expiration: expiry-date="Fri, 01 Jan 2100 00:00:00 GMT", rule-id="far%20off"`
		d.wantHeaders(d.do("PUT", "/expiry/kept", "x"), "X-Amz-Expiration")
		d.wantHeaders(d.do("PUT", "/expiry/logs/a", "x"), far)
		d.wantHeaders(d.do("GET", "/expiry/logs/a", ""), far)
		d.wantHeaders(d.do("PUT", "/expiry/logs/b", "", request.CopySourceHeader+": expiry/kept"), far)

		inADay := func(since time.Time) string {
			return since.UTC().Truncate(24*time.Hour).AddDate(0, 0, 2).Format(http.TimeFormat)
		}
		d.want(d.do("PUT", "/expiry/logs/a", "x", "X-Amz-Tagging: a=1"), 200, "")
		manifest := d.do("HEAD", "/expiry/logs/a", "")
		written, _ := http.ParseTime(manifest.header.Get("Last-Modified"))
		d.wantHeaders(manifest, `X-Amz-Expiration: expiry-date="`+inADay(written)+`", rule-id="tagged"`)

		begun := d.do("POST", "/expiry/logs/c?uploads", "")
		d.wantHeaders(begun, "X-Amz-Abort-Rule-Id: far%20off")
		id := parsed[s3xml.UploadInitiated](d, begun).UploadID
		u, err := d.s.uploads.Find(t.Context(), foci.Name{Bucket: "expiry", Key: "logs/c"}, id)
		if err != nil {
			t.Fatal(err)
		}
		d.wantHeaders(d.do("GET", "/expiry/logs/c?uploadId="+id, ""), "X-Amz-Abort-Date: "+inADay(u.Began))
		d.wantHeaders(d.do("POST", "/expiry/logs/c?uploadId="+id, complete(d.part("/expiry/logs/c", id, 1, "x"))), far)
	})
}

func TestBucketResponses(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("bucket-responses")
		d.wantHeaders(d.do("HEAD", "/bucket-responses", ""), "X-Amz-Bucket-Arn: arn:aws:s3:::bucket-responses", "X-Amz-Access-Point-Alias: false")
		d.want(d.do("GET", "/?bucket-region=us-east-1", ""), 200, "bucket-responses")
		d.want(d.do("GET", "/?bucket-region=eu-west-1", ""), 200, "<Buckets></Buckets>")
		d.want(d.do("GET", "/bucket-responses/none", ""), 404, "<Key>none</Key>")
		d.want(d.do("GET", "/no-such-bucket", ""), 404, "<BucketName>no-such-bucket</BucketName>")
		d.want(d.do("GET", "/bucket-responses/a?uploadId=none", ""), 404, "<UploadId>none</UploadId>")
	})
}

func TestListingsHaveEmptyElements(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("empty-elements")
		d.want(d.do("GET", "/empty-elements", ""), 200, "<Prefix></Prefix><Marker></Marker><MaxKeys>")
		d.want(d.do("GET", "/empty-elements?list-type=2", ""), 200, "<Prefix></Prefix><KeyCount>")
	})
}

func TestCORSCredentials(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("credentials")
		rule := func(origin string) string {
			return xmlElement("CORSRule", xmlElement("AllowedOrigin", origin)+"<AllowedMethod>GET</AllowedMethod>")
		}
		d.want(d.do("PUT", "/credentials?cors", xmlElement("CORSConfiguration", rule("https://a.test")+rule("*"))), 200, "")
		for origin, want := range map[string][]string{
			"https://a.test": {"Access-Control-Allow-Origin: https://a.test", "Access-Control-Allow-Credentials: true"},
			"https://b.test": {"Access-Control-Allow-Origin: *", "Access-Control-Allow-Credentials"},
		} {
			preflight := d.want(d.send(d.request("OPTIONS", "/credentials", "", "Origin: "+origin, "Access-Control-Request-Method: GET")), 200, "")
			d.wantHeaders(preflight, append(want, "Access-Control-Allow-Methods: GET", "Access-Control-Allow-Headers")...)
			d.wantHeaders(d.do("GET", "/credentials", "", "Origin: "+origin), want...)
		}
	})
}
