package s3

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// doAt is like do, and sends the given Host header.
func (d *door) doAt(host, method, target, body string, headers ...string) answer {
	d.t.Helper()
	sum := sha256.Sum256([]byte(body))
	r := d.request(method, target, body, headers...)
	r.Host = host
	sigv4.Sign(r, d.pair.AccessKey, d.pair.SecretKey, hex.EncodeToString(sum[:]), time.Now())
	return d.send(r)
}

func (a answer) refusesAddressing(method string) bool {
	explains := strings.Contains(a.body, "s3.domain") && strings.Contains(a.body, "path-style")
	return (a.status == 400 || a.status == 405) && (explains || method == "HEAD")
}

// The client names its bucket in a host that the gateway does not know. The first segment of each key is the name of
// an empty bucket, or of no bucket.
func TestRequestsThatMeanAnotherCall(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("meant-other")
		for _, r := range [][]string{
			{"PUT", "/meant-new", "the only copy"},
			{"PUT", "/meant-new", "\n"},
			{"PUT", "/meant-new", "<!-- a comment -->"},
			{"PUT", "/meant-new", "<html></html>"},
			{"PUT", "/meant-other", "the only copy"},
			{"PUT", "/meant-new", "", "X-Amz-Checksum-Crc32: AAAAAA=="},
			{"PUT", "/meant-new", "", "X-Amz-Meta-Mtime: 1"},
			{"PUT", "/meant-new", "", "X-Amz-Storage-Class: STANDARD"},
			{"PUT", "/meant-new", "", "X-Amz-Tagging: a=1"},
			{"PUT", "/meant-new/", "", "Content-Type: application/x-directory"},
			{"PUT", "/meant-new", "", "X-Amz-Copy-Source: /photos/a"},
			{"PUT", "/meant-new?x-id=PutObject", ""},
			{"PUT", "/meant-new?partNumber=1&uploadId=1", ""},
			{"PUT", "/meant-other?tagging&versionId=1", "<Tagging><TagSet/></Tagging>"},
			{"PUT", "/meant-other/key?tagging&partNumber=1&uploadId=1", "<Tagging><TagSet/></Tagging>"},
			{"PUT", "/meant-other/key", "the only copy", "X-Amz-Copy-Source: /photos/a"},
			{"PUT", "/meant-other/key?x-id=CopyObject", ""},
			{"PUT", "/", ""},
			{"POST", "/meant-other?uploads", ""},
			{"POST", "/?delete", "<Delete/>"},
			{"GET", "/?list-type=2&prefix=", ""},
			{"GET", "/?delimiter=/", ""},
			{"GET", "/?marker=a", ""},
			{"GET", "/?versioning", ""},
			{"GET", "/?uploads", ""},
			{"GET", "/meant-other?x-id=GetObject", ""},
			{"GET", "/meant-other?versionId=1", ""},
			{"GET", "/meant-other?uploadId=1", ""},
			{"GET", "/meant-other?attributes", ""},
			{"GET", "/meant-other?response-content-type=a", ""},
			{"GET", "/meant-other", "", "Range: bytes=0-9"},
			{"GET", "/meant-other", "", "X-Amz-Checksum-Mode: ENABLED"},
			{"GET", "/meant-other/key?list-type=2", ""},
			{"GET", "/meant-other/key?versioning", ""},
			{"HEAD", "/meant-other?partNumber=1", ""},
			{"DELETE", "/meant-other?x-id=DeleteObject", ""},
			{"DELETE", "/meant-other?uploadId=1", ""},
			{"DELETE", "/meant-other", "", "X-Amz-Bypass-Governance-Retention: true"},
			{"DELETE", "/meant-other", "<Delete/>"},
			{"DELETE", "/", ""},
		} {
			if a := d.doAt("photos.storage.test", r[0], r[1], r[2], r[3:]...); !a.refusesAddressing(r[0]) {
				t.Errorf("%q: %d %.200s", r, a.status, a.body)
			}
		}
		d.want(d.do("HEAD", "/meant-new", ""), 404, "")
		d.want(d.do("GET", "/meant-other?list-type=2", ""), 200, "<KeyCount>0<")
	})
}

func TestHarmlessExtrasAreAccepted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		for _, r := range [][]string{
			{"PUT", "/extras", "", "Content-Md5: 1B2M2Y8AsgTpgAmY7PhCfg==", "Content-Type: application/octet-stream"},
			{"PUT", "/extras/", "", "Content-Type: application/x-www-form-urlencoded; charset=utf-8", "Cache-Control: no-cache"},
			{"PUT", "/extras?x-id=CreateBucket", "", "Content-Type: text/plain;charset=UTF-8"},
			{"PUT", "/extras", "\ufeff<?xml version=\"1.0\"?>\n<CreateBucketConfiguration/>\n", "Content-Type: image/png"},
			{"PUT", "/extras/key?x-id=PutObject", "x", "X-Amz-Metadata-Directive: REPLACE"},
			{"GET", "/?x-id=ListBuckets&max-keys=1&prefix=", ""},
			{"GET", "/extras?location&delimiter=/", "", "Content-Type: image/png"},
			{"GET", "/extras?list-type=2&metadata=true&fetch-owner=true", "", "If-None-Match: x"},
			{"GET", "/extras/key?v=3&session=abc&prefix=a", ""},
			{"HEAD", "/extras?max-keys=0", ""},
			{"HEAD", "/extras?acl", ""},
			{"HEAD", "/extras/key?x-id=GetObject", ""},
		} {
			if a := d.do(r[0], r[1], r[2], r[3:]...); a.status != 200 {
				t.Errorf("%q: %d %.200s", r, a.status, a.body)
			}
		}
	})
}

// Only the host shows that these requests are not meant for the bucket in their path.
func TestBucketBeforeAnOwnName(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t, func(c *Config) { c.PublicURL = "https://files.example.org" })
		d.bucket("own-name")
		d.bucket("storage")
		d.store("/own-name/key", "kept")
		for _, host := range []string{"photos.localhost:9000", "a.b.LOCALHOST.", "photos.files.example.org", "photos.S3.test"} {
			for _, method := range []string{"PUT", "GET", "DELETE"} {
				if a := d.doAt(host, method, "/own-name/key", ""); !a.refusesAddressing(method) {
					t.Errorf("%s at %s: %d %.200s", method, host, a.status, a.body)
				}
			}
		}
		for _, host := range []string{"localhost", "s3.localhost", "files.example.org", "storage.example.org", "s3.test", "[::1]:9000"} {
			d.want(d.doAt(host, "GET", "/own-name/key", ""), 200, "kept")
		}
		d.want(d.doAt("own-name.s3.test", "GET", "/key", ""), 200, "kept")
	})
}

func TestOwnNamesOfMachineAndCertificate(t *testing.T) {
	leaf := &x509.Certificate{DNSNames: []string{"example.org", "*.example.org", "s3.example.net", "*.s3.example.net"}}
	certificate := func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &tls.Certificate{Leaf: leaf}, nil }
	s := New(Config{Names: []string{"NAS", "", "node.lan:1025:2-0"}, TLS: &tls.Config{GetCertificate: certificate}, Ready: func() bool { return false }})
	for host, isRefused := range map[string]bool{
		"photos.nas": true, "photos.node.lan:9000": true, "photos.s3.example.net": true,
		"nas": false, "s3.example.net": false, "storage.example.org": false, "photos.other": false,
	} {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest("DELETE", "https://"+host+"/bucket/key", nil))
		if strings.Contains(w.Body.String(), "s3.domain") != isRefused {
			t.Errorf("%s: %d %s", host, w.Code, w.Body)
		}
	}
}
