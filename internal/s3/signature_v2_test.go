package s3

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"mime/multipart"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/s3op"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func (d *door) signV2(text string) string {
	mac := hmac.New(sha1.New, []byte(d.pair.SecretKey))
	mac.Write([]byte(text))
	return base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// queryV2 returns the signature parameters of a URL. In the string to sign, DATE stands for the expiry.
func (d *door) queryV2(text string) string {
	expires := fmt.Sprint(time.Now().Add(time.Hour).Unix())
	return url.Values{"AWSAccessKeyId": {d.pair.AccessKey}, "Expires": {expires}, "Signature": {d.signV2(strings.Replace(text, "DATE", expires, 1))}}.Encode()
}

// headerV2 returns the Authorization header for a string to sign.
func (d *door) headerV2(text string) string {
	return "Authorization: AWS " + d.pair.AccessKey + ":" + d.signV2(text)
}

// formV2 posts a form whose policy allows only the key "form". The pairs replace or add fields.
func (d *door) formV2(bucket string, pairs ...string) answer {
	policy := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, `{"expiration":%q,"conditions":[{"bucket":%q},{"key":"form"}]}`, time.Now().Add(time.Hour).Format(time.RFC3339), bucket))
	fields := map[string]string{"key": "form", "AWSAccessKeyId": d.pair.AccessKey, "policy": policy, "signature": d.signV2(policy)}
	for i := 0; i < len(pairs); i += 2 {
		fields[pairs[i]] = pairs[i+1]
	}
	var b strings.Builder
	form := multipart.NewWriter(&b) // Writes to memory do not fail.
	for name, value := range fields {
		_ = form.WriteField(name, value)
	}
	_ = form.WriteField("file", "posted")
	_ = form.Close()
	return d.send(d.request("POST", "/"+bucket, b.String(), "Content-Type: "+form.FormDataContentType()))
}

func TestVersion2Header(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("v2-header")
		now, old := time.Now().UTC().Format(http.TimeFormat), time.Now().Add(-time.Hour).UTC().Format(http.TimeFormat)
		const path = "/v2-header/a%20%2B%C3%A4"
		put := d.headerV2("PUT\n\ntext/x\n" + now + "\nx-amz-meta-a:1,2\nx-amz-meta-a-b:3\n" + path)
		r := d.request("PUT", path, "hello", put, "Date: "+now, "Content-Type: text/x", "X-Amz-Meta-A: 1", "X-Amz-Meta-A-B: 3")
		r.Header.Add("X-Amz-Meta-A", "2")
		d.want(d.send(r), 200, "")
		get := func(date string) *http.Request {
			return d.request("GET", path, "", d.headerV2("GET\n\n\n\nx-amz-date:"+date+"\n"+path), "X-Amz-Date: "+date, "Date: "+now)
		}
		if h := d.want(d.send(get(now)), 200, "hello").header; h.Get("X-Amz-Meta-A") != "1,2" || h.Get("Content-Type") != "text/x" {
			t.Errorf("the headers are %v", h)
		}
		hosted := get(now)
		hosted.Host, hosted.URL.Path, hosted.URL.RawPath = "v2-header.s3.test", "/a +ä", "/a%20%2B%C3%A4"
		d.want(d.send(hosted), 200, "hello")
		d.want(d.send(get(old)), 403, "RequestTimeTooSkewed")
		d.want(d.send(get("yesterday")), 403, "valid Date")
		d.want(d.send(d.request("GET", path, "", "Authorization: AWS key")), 400, "InvalidArgument")
		d.want(d.send(d.request("PUT", path+"?X-Amz-Algorithm=x", "", put, "Date: "+now)), 400, "only one signature")

		withHeader := func(name, value, body string, more ...string) answer {
			text := "PUT\n\n\n" + now + "\n" + strings.Join(append(more, name+": "+value), "\n") + "\n" + path
			text = strings.ReplaceAll(text, ": ", ":")
			return d.send(d.request("PUT", path, body, append(more, d.headerV2(text), "Date: "+now, name+": "+value)...))
		}
		d.want(withHeader("x-amz-content-sha256", hexSHA256("other"), "x"), 400, "XAmzContentSHA256Mismatch")
		d.want(withHeader("x-amz-content-sha256", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "x"), 400, "Signed chunks")
		d.want(withHeader("x-amz-security-token", "t", "x"), 400, "InvalidToken")
		chunks := "3\r\nnew\r\n0\r\nx-amz-checksum-crc32:" + sumOf(checksum.CRC32, "new") + "\r\n\r\n"
		d.want(withHeader("x-amz-trailer", "x-amz-checksum-crc32", chunks, "x-amz-decoded-content-length: 3"), 200, "")
		if a := d.send(get(now)); a.body != "new" {
			t.Errorf("the content is %q", a.body)
		}
	})
}

func TestVersion2URL(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("v2-url")
		put := "/v2-url/a?content-type=text%2Fx&x-amz-meta-a=1&" + d.queryV2("PUT\n\ntext/x\nDATE\nx-amz-meta-a:1\n/v2-url/a")
		d.want(d.send(d.request("PUT", put, "hello", "Content-Type: text/html")), 403, "SignatureDoesNotMatch")
		d.want(d.send(d.request("PUT", put, "hello", "Content-Type: text/x")), 200, "")
		d.want(d.send(d.request("PUT", put, "hello")), 200, "")
		get := "/v2-url/a?response-content-language=a%26b&" + d.queryV2("GET\n\n\nDATE\n/v2-url/a?response-content-language=a&b")
		h := d.want(d.send(d.request("GET", get, "")), 200, "hello").header
		if h.Get("Content-Type") != "text/x" || h.Get("X-Amz-Meta-A") != "1" || h.Get("Content-Language") != "a&b" {
			t.Errorf("the headers are %v", h)
		}
		d.want(d.send(d.request("HEAD", "/v2-url?"+d.queryV2("HEAD\n\n\nDATE\n/v2-url/"), "")), 200, "")
		d.want(d.send(d.request("GET", strings.Replace(get, "Expires=", "Expires=1", 1), "")), 403, "SignatureDoesNotMatch")
		d.want(d.send(d.request("GET", strings.Replace(get, "Expires=", "Expires=1&x=", 1), "")), 403, "expired")
		d.want(d.send(d.request("GET", strings.Replace(get, "Expires=", "x=", 1), "")), 403, "requires the Signature, Expires")
		d.want(d.send(d.request("PUT", strings.Replace(put, "text%2Fx", "a%0Ab", 1), "")), 400, "control characters")
		stranger := d.as("stranger", rights.Rights{})
		d.want(d.send(d.request("GET", "/v2-url/a?"+stranger.queryV2("GET\n\n\nDATE\n/v2-url/a"), "")), 403, "AccessDenied")
	})
}

func TestVersion2URLCannotChangeItsOperation(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("v2-fixed")
		d.want(d.do("PUT", "/v2-fixed/k", "content"), 200, "")
		for _, op := range s3op.All {
			if op.Query == "" || op.Level == s3op.Service || op.Name == "ListObjectsV2" || op.Name == "WriteGetObjectResponse" {
				continue
			}
			path := map[s3op.Level]string{s3op.Bucket: "/v2-fixed", s3op.Object: "/v2-fixed/k"}[op.Level]
			target := path + "?" + d.queryV2(op.Method+"\n\n\nDATE\n"+path) + "&" + op.Query
			if op.Query == "uploadId" {
				target += "=1&partNumber=1"
			}
			if a := d.send(d.request(op.Method, target, "")); !strings.Contains(a.body, "SignatureDoesNotMatch") {
				t.Errorf("%s: %d %s", op.Name, a.status, a.body)
			}
		}
		put := "/v2-fixed/k?" + d.queryV2("PUT\n\n\nDATE\n/v2-fixed/k")
		d.want(d.send(d.request("PUT", put+"&X-Amz-Copy-Source=v2-fixed/secret", "")), 403, "SignatureDoesNotMatch")
		d.want(d.send(d.request("PUT", put, "", "X-Amz-Copy-Source: v2-fixed/secret")), 403, "SignatureDoesNotMatch")
		d.want(d.send(d.request("PUT", put+"&x-amz-acl=public-read", "")), 403, "SignatureDoesNotMatch")

		get := "/v2-fixed/k?" + d.queryV2("GET\n\n\nDATE\n/v2-fixed/k?response-expires=0&versionId=null")
		d.want(d.send(d.request("GET", get+"&versionId=null&response-expires=0", "")), 200, "content")
		d.want(d.send(d.request("GET", get+"&response-expires=0", "")), 403, "SignatureDoesNotMatch")
		d.want(d.send(d.request("GET", get+"&response-expires=0%26versionId%3Dnull", "")), 400, "ambiguous")
		d.want(d.send(d.request("GET", get+"&versionId=null&response-expires=0&versionId=1", "")), 400, "repeated")
	})
}

func TestVersion2URLMustCoverItsResult(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("v2-cover")
		d.bucket("v2-empty")
		d.store("/v2-cover/k", "content")
		send := func(method, resource, unsigned, digest, body string) answer {
			target := resource + "?"
			if strings.Contains(resource, "?") {
				target = resource + "&"
			}
			target += d.queryV2(method+"\n"+digest+"\n\nDATE\n"+resource) + unsigned
			if digest != "" {
				target += "&content-md5=" + url.QueryEscape(digest)
			}
			return d.send(d.request(method, target, body))
		}
		const tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
		for _, c := range []struct{ method, resource, unsigned, body string }{
			{"GET", "/", "", ""},
			{"GET", "/v2-cover", "", ""},
			{"GET", "/v2-cover", "&prefix=ann/", ""},
			{"GET", "/v2-cover", "&list-type=2", ""},
			{"GET", "/v2-cover?versions", "", ""},
			{"GET", "/v2-cover?uploads", "", ""},
			{"PUT", "/v2-new", "", ""},
			{"DELETE", "/v2-empty", "", ""},
			{"PUT", "/v2-cover?tagging", "", tags},
			{"PUT", "/v2-cover/k?tagging", "", tags},
			{"POST", "/v2-cover?delete", "", "<Delete><Object><Key>k</Key></Object></Delete>"},
		} {
			if a := send(c.method, c.resource, c.unsigned, "", c.body); a.status != 400 || !strings.Contains(a.body, "version 4") {
				t.Errorf("%+v: %d %s", c, a.status, a.body)
			}
		}
		sum := md5.Sum([]byte(tags))
		digest := base64.StdEncoding.EncodeToString(sum[:])
		d.want(send("PUT", "/v2-cover/k?tagging", "", digest, strings.Replace(tags, ">b<", ">c<", 1)), 400, "BadDigest")
		d.want(send("PUT", "/v2-cover/k?tagging", "", digest, tags), 200, "")
		d.want(send("GET", "/v2-cover/k?tagging", "", "", ""), 200, "<Value>b</Value>")
		d.want(send("POST", "/v2-cover/k?uploads", "", "", ""), 200, "UploadId")
		d.want(send("DELETE", "/v2-cover/k", "", "", ""), 204, "")

		// A client that signs its own headers can list, but a URL's signature is of no use in a header.
		now := time.Now().UTC().Format(http.TimeFormat)
		d.want(d.send(d.request("GET", "/v2-cover", "", "Date: "+now, d.headerV2("GET\n\n\n"+now+"\n/v2-cover"))), 200, "ListBucketResult")
		now = fmt.Sprint(time.Now().Unix())
		d.want(d.send(d.request("GET", "/v2-cover", "", "Date: "+now, d.headerV2("GET\n\n\n"+now+"\n/v2-cover"))), 403, "valid Date")
	})
}

func TestVersion2Form(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("v2-form")
		d.want(d.formV2("v2-form", "signature", d.signV2("other")), 403, "SignatureDoesNotMatch")
		d.want(d.formV2("v2-form", "signature", ""), 403, "SignatureDoesNotMatch")
		d.want(d.formV2("v2-form", "key", "other"), 403, "Policy Condition failed")
		d.want(d.formV2("v2-form", "x-amz-meta-a", "1"), 403, "Extra input fields")
		d.want(d.do("GET", "/v2-form/form", ""), 404, "NoSuchKey")
		d.want(d.formV2("v2-form"), 204, "")
		d.want(d.do("GET", "/v2-form/form", ""), 200, "posted")
	})
}

func TestVersion2CanBeDisabled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t, func(c *Config) { c.DisableSignatureV2 = true })
		d.bucket("v2-off")
		now := time.Now().UTC().Format(http.TimeFormat)
		d.want(d.send(d.request("GET", "/v2-off", "", "Date: "+now, d.headerV2("GET\n\n\n"+now+"\n/v2-off"))), 400, "AWS4-HMAC-SHA256")
		d.want(d.send(d.request("GET", "/v2-off?"+d.queryV2("GET\n\n\nDATE\n/v2-off"), "")), 400, "AWS4-HMAC-SHA256")
		d.want(d.formV2("v2-off"), 400, "AWS4-HMAC-SHA256")
	})
}
