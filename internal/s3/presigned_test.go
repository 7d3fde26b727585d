package s3

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// presign returns a request for a presigned URL. Each argument is a query parameter
// ("name=value") or a signed header ("Name: value").
func (d *door) presign(method, path, body string, args ...string) *http.Request {
	return d.presignPayload("UNSIGNED-PAYLOAD", method, path, body, args...)
}

func (d *door) presignPayload(payload, method, path, body string, args ...string) *http.Request {
	r := d.request(method, path, body)
	query, names, values := url.Values{}, []string{"host"}, map[string]string{"host": r.Host}
	for _, arg := range args {
		if name, value, ok := strings.Cut(arg, ": "); ok && !strings.Contains(name, "=") {
			r.Header.Set(name, value)
			names, values[strings.ToLower(name)] = append(names, strings.ToLower(name)), value
			continue
		}
		name, value, _ := strings.Cut(arg, "=")
		query.Add(name, value)
	}
	slices.Sort(names)
	now := time.Now().UTC().Format("20060102T150405Z")
	scope := now[:8] + "/us-east-1/s3/aws4_request"
	query.Set("X-Amz-Algorithm", "AWS4-HMAC-SHA256")
	query.Set("X-Amz-Credential", d.pair.AccessKey+"/"+scope)
	query.Set("X-Amz-Date", now)
	query.Set("X-Amz-Expires", "600")
	query.Set("X-Amz-SignedHeaders", strings.Join(names, ";"))
	encoded := strings.ReplaceAll(query.Encode(), "+", "%20")
	lines := []string{method, path, encoded}
	for _, name := range names {
		lines = append(lines, name+":"+values[name])
	}
	canonical := strings.Join(append(lines, "", strings.Join(names, ";"), payload), "\n")
	key := []byte("AWS4" + d.pair.SecretKey)
	for _, text := range append(strings.Split(scope, "/"), "AWS4-HMAC-SHA256\n"+now+"\n"+scope+"\n"+hexSHA256(canonical)) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(text))
		key = mac.Sum(nil)
	}
	r.URL.RawQuery = encoded + "&X-Amz-Signature=" + hex.EncodeToString(key)
	return r
}

func hexSHA256(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

func TestPresignedParametersAreHeaders(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("presigned")
		d.want(d.send(d.presign("PUT", "/presigned/a", "hello", "x-amz-meta-owner=u 42", "X-AMZ-META-City=Köln", "X-Amz-Tagging=a=b", "x-amz-meta-both=1", "X-Amz-Meta-Both: 1")), 200, "")
		d.want(d.send(d.presign("PUT", "/presigned/b", "", "x-amz-copy-source=presigned/a")), 200, "CopyObjectResult")
		d.want(d.do("GET", "/presigned/b?tagging", ""), 200, "<Key>a</Key>")
		got := d.want(d.send(d.presign("GET", "/presigned/b", "", "x-amz-checksum-mode=ENABLED")), 200, "hello").header
		for name, want := range map[string]string{
			"X-Amz-Meta-Owner": "u 42", "X-Amz-Meta-City": "Köln", "X-Amz-Meta-Both": "1", checksum.Default.Header(): sumOf(checksum.Default, "hello"),
		} {
			if got.Get(name) != want {
				t.Errorf("%s is %q, want %q", name, got.Get(name), want)
			}
		}
		d.want(d.do("PUT", "/presigned/c?x-amz-tagging=c%3Dd", "signed in a header"), 200, "")
		d.want(d.do("GET", "/presigned/c?tagging", ""), 200, "<Key>c</Key>")

		d.want(d.do("PUT", "/presigned?policy", `{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::presigned/*",`+
			`"Condition":{"StringEquals":{"s3:x-amz-acl":"bucket-owner-read"}}}]}`), 204, "")
		d.want(d.send(d.presign("PUT", "/presigned/a", "x", "x-amz-acl=bucket-owner-read")), 403, "explicit deny")
	})
}

func TestPresignedParametersAreValidated(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("presigned-bad")
		for _, c := range []struct {
			status int
			code   string
			args   []string
		}{
			{501, "NotImplemented", []string{"x-amz-server-side-encryption=aws:kms:dsse"}},
			{501, "NotImplemented", []string{"X-Amz-Storage-Class=GLACIER"}},
			{400, "AccessControlListNotSupported", []string{"x-amz-acl=public-read"}},
			{403, "AccessDenied", []string{"x-amz-expected-bucket-owner=other"}},
			{400, "InvalidToken", []string{"x-amz-security-token=t"}},
			{400, "InvalidArgument", []string{"x-amz-meta-a=1", "X-Amz-Meta-A: 2"}},
			{400, "InvalidArgument", []string{"x-amz-meta-a=1", "x-amz-meta-a=2"}},
			{400, "InvalidArgument", []string{"x-amz-meta-a=1", "x-amz-meta-A=2"}},
			{400, "InvalidArgument", []string{"x-amz-meta-a=1\r\nSet-Cookie:a"}},
			{400, "InvalidArgument", []string{"x-amz-meta-a=\x00"}},
			{400, "InvalidArgument", []string{"x-amz-meta-a b=1"}},
			{400, "BadDigest", []string{"x-amz-checksum-crc32=" + sumOf(checksum.CRC32, "other")}},
			{400, "BadDigest", []string{"X-Amz-Checksum-Crc32: " + sumOf(checksum.CRC32, "")}},
			{400, "XAmzContentSHA256Mismatch", []string{"X-Amz-Content-Sha256=" + hexSHA256("other")}},
		} {
			if a := d.send(d.presign("PUT", "/presigned-bad/a", "hello", c.args...)); a.status != c.status || !strings.Contains(a.body, c.code) {
				t.Errorf("%q: %d %s, want %d %s", c.args, a.status, a.body, c.status, c.code)
			}
		}
		d.want(d.do("GET", "/presigned-bad/a", ""), 404, "NoSuchKey")
	})
}

// Signers disagree on whether a payload hash in the query also ends the canonical request.
func TestPresignedPayloadHash(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("presigned-hash")
		for _, payload := range []string{"UNSIGNED-PAYLOAD", hexSHA256("hello")} {
			d.want(d.send(d.presignPayload(payload, "PUT", "/presigned-hash/a", "hello", "X-Amz-Content-Sha256="+hexSHA256("hello"))), 200, "")
			d.want(d.send(d.presignPayload(payload, "PUT", "/presigned-hash/a", "other", "X-Amz-Content-Sha256="+hexSHA256("hello"))), 400, "XAmzContentSHA256Mismatch")
		}
	})
}

func TestPresignedChecksumOfEmptyBody(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("presigned-empty")
		const target = "/presigned-empty/a"
		sdk := func(kind checksum.Algorithm, more ...string) []string {
			return append(more, kind.Header()+"="+sumOf(kind, ""), "x-amz-sdk-checksum-algorithm="+string(kind), "X-Amz-Content-Sha256=UNSIGNED-PAYLOAD")
		}
		wantSum := func(r *http.Request, kind checksum.Algorithm) {
			t.Helper()
			if got := d.want(d.send(r), 200, "").header.Get(kind.Header()); got != sumOf(kind, "hello") {
				t.Errorf("%s is %q, want the checksum of the content", kind, got)
			}
		}
		for _, kind := range []checksum.Algorithm{checksum.CRC32, checksum.SHA256} {
			wantSum(d.presign("PUT", target, "hello", sdk(kind)...), kind)
		}
		for _, kind := range []checksum.Algorithm{checksum.CRC32, checksum.CRC64NVME} {
			id := d.begun(target, "X-Amz-Checksum-Algorithm: "+string(kind))
			wantSum(d.presign("PUT", target, "hello", sdk(checksum.CRC32, "partNumber=1", "uploadId="+id)...), kind)
		}
		const tags = "<Tagging><TagSet></TagSet></Tagging>"
		d.want(d.send(d.presign("PUT", target, tags, sdk(checksum.CRC32, "tagging=")...)), 400, "BadDigest")
	})
}

func TestUnsignedInputHasNoEffect(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("unsigned")
		r := d.presign("PUT", "/unsigned/a", "x")
		r.URL.RawQuery += "&x-amz-meta-added=1"
		d.want(d.send(r), 403, "SignatureDoesNotMatch")
		r = d.presign("PUT", "/unsigned/a", "x")
		r.Header.Set("X-Amz-Meta-Added", "1")
		d.want(d.send(r), 403, "HeadersNotSigned")

		d.want(d.do("PUT", "/unsigned?policy", `{"Statement":[{"Effect":"Allow","Principal":"*","Action":["s3:PutObject","s3:GetObject"],"Resource":"arn:aws:s3:::unsigned/*"}]}`), 204, "")
		d.want(d.send(d.request("PUT", "/unsigned/a?x-amz-meta-added=1", "x")), 400, "InvalidArgument")

		// The policy of a form signs neither the query nor the headers.
		body, contentType := d.formBody("unsigned", "a", "content")
		d.want(d.send(d.request("POST", "/unsigned?X-Amz-Algorithm=AWS4-HMAC-SHA256&x-amz-meta-added=1", body, contentType)), 400, "InvalidArgument")
		d.want(d.send(d.request("POST", "/unsigned", body, contentType, "X-Amz-Meta-Added: 1")), 204, "")
		got := d.want(d.send(d.request("GET", "/unsigned/a?x-amz-checksum-mode=ENABLED", "")), 200, "content").header
		if got.Get("X-Amz-Meta-Added") != "" || got.Get(checksum.Default.Header()) != "" {
			t.Errorf("unsigned input took effect: %v", got)
		}
	})
}

// Boto3 presigns with version 2 by default, and moves metadata into the query.
func TestVersion2URLIsRefusedForItsSignature(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t, func(c *Config) { c.DisableSignatureV2 = true })
		d.want(d.send(d.request("PUT", "/version2/a?AWSAccessKeyId=k&Signature=s&Expires=1&x-amz-meta-a=1", "x")), 400, "AWS4-HMAC-SHA256")
	})
}
