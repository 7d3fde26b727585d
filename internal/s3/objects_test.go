package s3

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestObject(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.want(d.do("PUT", "/object-test/a", "x"), 404, "NoSuchBucket")
		d.bucket("object-test")
		d.want(d.do("PUT", "/object-test", ""), 200, "")
		const content = "0123456789"
		sum := md5.Sum([]byte(content))
		etag := fmt.Sprintf(`"%x"`, sum)
		put := d.want(d.do("PUT", "/object-test/a%20b/%C3%A4", content, "Content-Type: text/plain", "X-Amz-Meta-Colour: blue", "Content-Encoding: br,aws-chunked",
			"Content-Md5: "+base64.StdEncoding.EncodeToString(sum[:])), 200, "")
		if put.header.Get("ETag") != etag {
			t.Fatalf("the ETag is %s, want %s", put.header.Get("ETag"), etag)
		}
		got := d.want(d.do("GET", "/object-test/a%20b/%C3%A4", ""), 200, content)
		for name, want := range map[string]string{"ETag": etag, "Content-Type": "text/plain", "X-Amz-Meta-Colour": "blue", "Content-Encoding": "br", "Content-Length": "10"} {
			if got.header.Get(name) != want {
				t.Errorf("%s is %q, want %q", name, got.header.Get(name), want)
			}
		}
		modified, err := time.Parse(http.TimeFormat, got.header.Get("Last-Modified"))
		if err != nil || time.Since(modified).Abs() > time.Minute {
			t.Errorf("Last-Modified is %q", got.header.Get("Last-Modified"))
		}
		for header, want := range map[string]struct {
			status int
			body   string
		}{
			"Range: bytes=2-4":                   {206, "234"},
			"Range: bytes=7-":                    {206, "789"},
			"Range: bytes=-2":                    {206, "89"},
			"Range: bytes=-99":                   {206, content},
			"Range: bytes=8-99999999999999999":   {206, "89"},
			"Range: bytes=10-":                   {416, "InvalidRange"},
			"Range: bytes=-0":                    {416, "InvalidRange"},
			"Range: bytes=4-2":                   {200, content},
			"Range: bytes=1-2,4-5":               {200, content},
			"Range: bytes=99999999999999999999-": {200, content},
			"If-Match: " + etag:                  {200, content},
			`If-Match: "other"`:                  {412, "PreconditionFailed"},
			`If-None-Match: "other", ` + etag:    {304, ""},
			`If-None-Match: "other"`:             {200, content},
			"If-Modified-Since: " + modified.Format(http.TimeFormat):                   {304, ""},
			"If-Unmodified-Since: " + modified.Add(-time.Hour).Format(http.TimeFormat): {412, "PreconditionFailed"},
		} {
			if a := d.do("GET", "/object-test/a%20b/%C3%A4", "", header); a.status != want.status || !strings.Contains(a.body, want.body) {
				t.Errorf("%s: %d %q, want %d %q", header, a.status, a.body, want.status, want.body)
			}
			if a := d.do("HEAD", "/object-test/a%20b/%C3%A4", "", header); a.status != want.status || a.body != "" {
				t.Errorf("HEAD %s: %d %q, want %d", header, a.status, a.body, want.status)
			}
		}
		d.want(d.do("GET", "/object-test/none", ""), 404, "NoSuchKey")
		d.want(d.do("GET", "/object-none/none", ""), 404, "NoSuchBucket")
		d.want(d.do("DELETE", "/object-test", ""), 409, "BucketNotEmpty")
		d.want(d.do("DELETE", "/object-test/a%20b/%C3%A4", ""), 204, "")
		d.want(d.do("DELETE", "/object-test/a%20b/%C3%A4", ""), 204, "")
		d.want(d.do("DELETE", "/object-test", ""), 204, "")
		d.want(d.do("HEAD", "/object-test", ""), 404, "")
	})
}

// A bucket is named by the path or by the host.
func TestHostNamesBucket(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("host-test")
		d.want(d.do("PUT", "/host-test/a/b", "by path"), 200, "")
		r := d.request("GET", "/a/b", "")
		r.Host = "host-test.s3.test"
		signed(d, r)
		d.want(d.send(r), 200, "by path")
	})
}

// What one client may do on a bucket, another may not.
func TestRightsOfAccessKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("rights-test")
		d.bucket("rights-other")
		d.want(d.do("PUT", "/rights-test/a", "x"), 200, "")
		d.want(d.do("PUT", "/rights-other/a", "x"), 200, "")
		some, err := rights.Parse("rights-test=r")
		if err != nil {
			t.Fatal(err)
		}
		reader := d.as("reader", some)
		d.want(reader.do("GET", "/rights-test/a", ""), 200, "x")
		d.want(reader.do("PUT", "/rights-test/a", "y"), 403, "AccessDenied")
		d.want(reader.do("GET", "/rights-other/a", ""), 403, "AccessDenied")
		d.want(reader.do("PUT", "/rights-test/b", "", "X-Amz-Copy-Source: rights-test/a"), 403, "AccessDenied")
		if a := d.want(reader.do("GET", "/", ""), 200, "rights-test"); strings.Contains(a.body, "rights-other") {
			t.Errorf("the list has a bucket that the client may not read: %s", a.body)
		}
		writer := d.as("writer", mustParse(t, "rights-other=w"))
		d.want(writer.do("PUT", "/rights-other/b", "", "X-Amz-Copy-Source: rights-test/a"), 403, "AccessDenied")
		for _, target := range []string{"/foci.s3/bucket/rights-test", "/foci.s3?list-type=2"} {
			d.want(d.do("GET", target, ""), 403, "AccessDenied")
		}
		d.want(d.send(d.request("GET", "/rights-test/a", "")), 403, "AccessDenied")
		reader.pair.SecretKey = d.pair.SecretKey
		d.want(reader.do("GET", "/rights-test/a", ""), 403, "SignatureDoesNotMatch")
	})
}

func TestWriteOnlyUserCannotGrantReading(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket = "drop-box"
		const acls = "<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>"
		d.bucket(bucket)
		d.letWritersPublish(bucket)
		d.want(d.do("PUT", "/drop-box?ownershipControls", acls), 200, "")
		d.want(d.do("PUT", "/drop-box/secret", "x"), 200, "")
		policy := policyOf(bucket, `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"ARN/*"}`)
		writer := d.as("dropper", mustParse(t, "*=w"))
		d.expect(403, "AccessDenied", map[string]answer{
			"policy":     writer.do("PUT", "/drop-box?policy", policy),
			"bucket ACL": writer.do("PUT", "/drop-box?acl", "", "X-Amz-Acl: public-read"),
			"object ACL": writer.do("PUT", "/drop-box/secret?acl", "", "X-Amz-Acl: public-read"),
			"ownership":  writer.do("PUT", "/drop-box?ownershipControls", acls),
			"new bucket": writer.do("PUT", "/drop-box-2", "", "X-Amz-Acl: public-read", "X-Amz-Object-Ownership: ObjectWriter"),
		})
		d.want(d.unsigned("/drop-box/secret"), 403, "AccessDenied")
		d.want(writer.do("PUT", "/drop-box/own", "y", "X-Amz-Acl: public-read"), 200, "")
		d.want(writer.do("PUT", "/drop-box-3", ""), 200, "")
		d.want(d.as("keeper", mustParse(t, "drop-box=rw")).do("PUT", "/drop-box?policy", policy), 204, "")
	})
}

func mustParse(t *testing.T, text string) rights.Rights {
	t.Helper()
	r, err := rights.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// What the Go client has updated is served without the checksums of its old content, and keeps its type.
func TestUpdatedObject(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("updated-test")
		n := foci.Name{Bucket: "updated-test", Key: "a"}
		for what, change := range map[string]func() error{
			"an update": func() error {
				_, err := d.s.s.Update(t.Context(), n, client.UpdateOptions{}, func([]byte, *client.Info) ([]byte, error) { return []byte("new"), nil })
				return err
			},
			"an append": func() error {
				_, err := d.s.s.Append(t.Context(), n, strings.NewReader("+"), 1)
				return err
			},
			"an append under a condition": func() error {
				info, err := d.s.s.Stat(t.Context(), n)
				if err == nil {
					_, err = d.s.s.AppendIf(t.Context(), n, strings.NewReader("+"), 1, client.Condition{IfVersion: info.Version})
				}
				return err
			},
		} {
			d.want(d.do("PUT", "/updated-test/a", "old", "Content-Type: text/plain", "X-Amz-Checksum-Crc32c: "+sumOf(checksum.CRC32C, "old")), 200, "")
			if err := change(); err != nil {
				t.Fatal(err)
			}
			got := d.want(d.do("GET", "/updated-test/a", "", "X-Amz-Checksum-Mode: ENABLED"), 200, "").header
			if sum := fmt.Sprintf(`"%x"`, md5.Sum([]byte("old"))); got.Get("ETag") == sum || got.Get("X-Amz-Checksum-Crc32c") != "" || got.Get("Content-Type") != "text/plain" {
				t.Errorf("after %s: %v", what, got)
			}
		}
	})
}
