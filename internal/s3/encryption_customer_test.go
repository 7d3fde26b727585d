package s3

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/ssec"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// customer is a customer key, with the headers of a request, of a copy's source and of a response.
type customer struct {
	raw, text, md5     string
	key, source, shown []string
}

func newCustomer() customer {
	c := customer{raw: noise(32)}
	c.text, c.md5 = base64.StdEncoding.EncodeToString([]byte(c.raw)), sumOf(checksum.MD5, c.raw)
	with := func(prefix string) []string {
		return []string{prefix + "Algorithm: AES256", prefix + "Key-Md5: " + c.md5, prefix + "Key: " + c.text}
	}
	c.key, c.source = with(ssec.Prefix), with(ssec.SourcePrefix)
	c.shown = c.key[:2:2]
	return c
}

// behindTLSProxy makes requests arrive as if a trusted proxy had terminated TLS.
func behindTLSProxy(c *Config) {
	c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}
	c.Begin = func(r *http.Request) *http.Request {
		r.Header.Set("X-Forwarded-Proto", "https")
		return r
	}
}

// newSecureDoor returns a server behind a TLS proxy.
func newSecureDoor(t *testing.T, changes ...func(*Config)) *door {
	t.Helper()
	return newDoor(t, append([]func(*Config){behindTLSProxy}, changes...)...)
}

func hexMD5(content string) string {
	b, _ := base64.StdEncoding.DecodeString(sumOf(checksum.MD5, content))
	return hex.EncodeToString(b)
}

func TestCustomerKeyNeedsTLS(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("ssec-tls")
		d.want(d.do("PUT", "/ssec-tls/a", "x", append(newCustomer().key, "X-Forwarded-Proto: https")...), 400, "secure connection")
		d.want(d.do("PUT", "/ssec-tls/a", "", append(newCustomer().source, request.CopySourceHeader+": ssec-tls/b")...), 400, "secure connection")
	})
}

func TestCustomerEncryption(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, c := newSecureDoor(t), newCustomer()
		d.bucket("ssec")
		d.versioned("ssec-versions")
		for _, bucket := range []string{"/ssec", "/ssec-versions"} {
			for _, size := range []int{0, 1, 64 << 10, 200_000, foci.MaxPayload} {
				target, content := fmt.Sprint(bucket, "/", size), noise(size)
				sum := "X-Amz-Checksum-Sha256: " + sumOf(checksum.SHA256, content)
				put := d.encrypted(d.do("PUT", target, content, append(c.key, sum, "If-None-Match: *")...), c.shown...)
				etag := put.header.Get("ETag")
				if d.wantHeaders(put, sum); len(etag) != 34 || strings.Contains(etag, hexMD5(content)) {
					t.Errorf("the ETag %s is malformed or reveals the MD5", etag)
				}
				d.want(d.do("PUT", target+"?tagging", "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"), 200, "")
				d.want(d.do("PUT", target+"?acl", "", "X-Amz-Acl: private"), 200, "")
				read, described := append(c.key, "X-Amz-Checksum-Mode: ENABLED"), []string{sum, "ETag: " + etag, fmt.Sprint("Content-Length: ", size), "X-Amz-Tagging-Count: 1"}
				d.wantHeaders(d.encrypted(d.holds(target, content, read...), c.shown...), described...)
				d.wantHeaders(d.encrypted(d.do("HEAD", target, "", read...), c.shown...), described...)
				d.holds(target+"?partNumber=1", content, c.key...)
				d.holds(target, content[max(0, size-70_000):], append(c.key, "Range: bytes=-70000")...)
				d.want(d.do("GET", target, "", append(c.key, fmt.Sprintf("Range: bytes=%d-", size))...), 416, "InvalidRange")
				d.want(d.do("GET", target+"?attributes", "", append(c.key, "X-Amz-Object-Attributes: ObjectSize,Checksum")...), 200, sumOf(checksum.SHA256, content))
				for _, query := range []string{"", "list-type=2&", "versions&"} {
					list := d.want(d.do("GET", fmt.Sprint(bucket, "?", query, "prefix=", size), ""), 200, fmt.Sprintf("<Size>%d</Size>", size))
					d.want(d.want(list, 200, strings.Trim(etag, `"`)), 200, "FULL_OBJECT")
				}
				d.want(d.do("DELETE", target, "", fmt.Sprint("X-Amz-If-Match-Size: ", size), "If-Match: "+etag), 204, "")
				if id := put.header.Get("X-Amz-Version-Id"); id != "" {
					d.holds(target+"?versionId="+id, content, c.key...)
				}
			}
		}
	})
}

func TestEncryptedObjectsSurviveVersioning(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, c := newDoor(t, behindTLSProxy), newCustomer()
		d.bucket("ssec-late")
		small, large := noise(100), noise(foci.MaxPayload+1)
		for i, content := range []string{small, large} {
			d.want(d.do("PUT", fmt.Sprint("/ssec-late/c", i), content, c.key...), 200, "")
			d.want(d.do("PUT", fmt.Sprint("/ssec-late/k", i), content, useKMS...), 200, "")
		}
		d.versioning("ssec-late", "Enabled")
		for i, content := range []string{small, large} {
			for target, h := range map[string]struct{ read, shown []string }{fmt.Sprint("/ssec-late/c", i): {c.key, c.shown}, fmt.Sprint("/ssec-late/k", i): {nil, useKMS}} {
				newer := versionOf(d.want(d.do("PUT", target, "plain"), 200, ""))
				d.want(d.do("PUT", target+"?tagging&versionId=null", "<Tagging><TagSet></TagSet></Tagging>"), 200, "")
				d.encrypted(d.holds(target+"?versionId=null", content, h.read...), h.shown...)
				d.want(d.do("DELETE", target+"?versionId="+newer, ""), 204, "")
				d.encrypted(d.holds(target, content, h.read...), h.shown...)
			}
			if d.onDisk(content[:100]) {
				t.Error("the content is on disk")
			}
		}
	})
}

func TestCustomerKeyIsRequired(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, c := newSecureDoor(t), newCustomer()
		d.bucket("ssec-keys")
		const target = "/ssec-keys/a"
		d.want(d.do("PUT", target, "secret", c.key...), 200, "")
		d.want(d.do("PUT", "/ssec-keys/plain", "x"), 200, "")
		for _, r := range []struct{ method, query, header string }{
			{"GET", "", "Accept: */*"},
			{"GET", "", "Range: bytes=0-1"},
			{"GET", "", "If-None-Match: *"},
			{"GET", "?versionId=null", "Accept: */*"},
			{"HEAD", "", "Accept: */*"},
			{"GET", "?attributes", "X-Amz-Object-Attributes: ETag"},
		} {
			d.want(d.do(r.method, target+r.query, "", r.header), 400, "")
			d.want(d.do(r.method, target+r.query, "", append(newCustomer().key, r.header)...), 403, "")
			d.want(d.do(r.method, "/ssec-keys/plain"+r.query, "", append(c.key, r.header)...), 400, "")
		}
		d.want(d.do("PUT", target, "other", append(c.key, "Content-Md5: "+sumOf(checksum.MD5, "wrong"))...), 400, "BadDigest")
		if got := d.send(d.presign("GET", target, "", c.key...)); got.body != "secret" {
			t.Errorf("a presigned URL returns %d %q", got.status, got.body)
		}
		if r, err := d.s.cfg.Session.Get(t.Context(), foci.Name{Bucket: "ssec-keys", Key: "a"}, client.GetOptions{}); err == nil {
			_ = r.Close()
			t.Error("a native client can read the ciphertext")
		}
	})
}

func TestCustomerUpload(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, c, other := newSecureDoor(t), newCustomer(), newCustomer()
		d.bucket("ssec-parts")
		const target = "/ssec-parts/a"
		source, second, last := noise(minPart+100), noise(minPart+7), noise(10)
		d.want(d.do("PUT", "/ssec-parts/source", source, other.key...), 200, "")
		id := d.begun(target, c.key...)
		open := target + "?uploadId=" + id
		d.want(d.do("PUT", open+"&partNumber=1", "x"), 400, "must include the appropriate encryption parameters")
		d.want(d.do("PUT", open+"&partNumber=1", "x", other.key...), 400, "did not match")
		copied := d.encrypted(d.do("PUT", open+"&partNumber=2", "", slices.Concat(c.key, other.source, []string{request.CopySourceHeader + ": ssec-parts/source", fmt.Sprint(request.CopySourceHeader, "-Range: bytes=100-", minPart+99)})...), c.shown...)
		first := "<Part><PartNumber>2</PartNumber><ETag>" + parsed[struct{ ETag string }](d, copied).ETag + "</ETag></Part>"
		short := d.part(target, id, 3, second[:minPart-1], c.key...)
		end := d.part(target, id, 9, last, c.key...)
		d.want(d.do("POST", open, complete(first, short, end)), 400, "EntityTooSmall")
		middle := d.part(target, id, 3, second, c.key...)
		if listed := d.want(d.do("GET", open, ""), 200, "<Size>10</Size>"); strings.Contains(listed.body+end, hexMD5(last)) {
			t.Error("the ETag of a part reveals its MD5")
		}
		d.encrypted(d.do("POST", open, complete(first, middle, end)))
		content := source[100:] + second + last
		d.holds(target, content, c.key...)
		d.holds(target+"?partNumber=2", second, c.key...)
		d.holds(target, content[minPart-3:len(content)-1], append(c.key, fmt.Sprintf("Range: bytes=%d-%d", minPart-3, len(content)-2))...)
		d.want(d.do("GET", "/ssec-parts?prefix=a", ""), 200, fmt.Sprintf("<Size>%d</Size>", len(content)))
	})
}

func TestCustomerUploadWithChecksums(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, c := newDoor(t, behindTLSProxy), newCustomer()
		d.bucket("ssec-sums")
		const target = "/ssec-sums/a"
		content := noise(50)
		sum := sumOf(checksum.SHA256, content)
		id := d.begun(target, append(c.key, "X-Amz-Checksum-Algorithm: SHA256")...)
		open := target + "?uploadId=" + id
		body := complete(strings.Replace(d.part(target, id, 1, content, append(c.key, "X-Amz-Checksum-Sha256: "+sum)...), "</Part>", "<ChecksumSHA256>"+sum+"</ChecksumSHA256></Part>", 1))
		d.want(d.do("GET", open, ""), 400, "InvalidRequest")
		d.want(d.do("GET", open, "", c.key...), 200, sum)
		d.want(d.do("POST", open, body), 400, "InvalidRequest")
		whole := checksum.SHA256.Composite([]checksum.Part{{Sum: sum, Size: 50}})
		d.want(d.do("POST", open, body, c.key...), 200, whole)
		d.want(d.do("POST", open, body, c.key...), 200, whole)
		if again := d.want(d.do("POST", open, body), 200, ""); strings.Contains(again.body, "Checksum") {
			t.Errorf("a completion without the key returns a checksum: %s", again.body)
		}
		d.wantHeaders(d.holds(target+"?partNumber=1", content, append(c.key, "X-Amz-Checksum-Mode: ENABLED")...), "X-Amz-Checksum-Sha256: "+sum)
		for _, text := range []string{content, sum[:40], strings.ReplaceAll(sum, "/", "_"), whole[:40], c.raw, c.text, c.md5} {
			if d.onDisk(text) {
				t.Errorf("%q is on disk", text)
			}
		}
	})
}

func TestModifiedCustomerContentIsNotServed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, c := newSecureDoor(t), newCustomer()
		d.bucket("ssec-damage")
		n, content := foci.Name{Bucket: "ssec-damage", Key: "a"}, noise(100_000)
		d.want(d.do("PUT", "/ssec-damage/a", content, c.key...), 200, "")
		r, err := d.s.s.Get(t.Context(), n, client.GetOptions{})
		d.check(err)
		defer r.Close()
		stored, err := io.ReadAll(r)
		d.check(err)
		if got := objmeta.ContentSize(r.Size, r.Meta); got != int64(len(content)) {
			t.Errorf("lifecycle rules see the size %d", got)
		}
		replace := func(b []byte) {
			_, err := d.s.s.Put(t.Context(), n, bytes.NewReader(b), int64(len(b)), client.PutOptions{Meta: client.Meta(r.Meta), Encryption: r.Encryption})
			d.check(err)
		}
		stored[90_000] ^= 1
		replace(stored)
		d.holds("/ssec-damage/a", content[:10], append(c.key, "Range: bytes=0-9")...)
		d.want(d.do("GET", "/ssec-damage/a", "", append(c.key, "Range: bytes=-10")...), 500, "InternalError")
		d.want(d.do("PUT", "/ssec-damage/b", "", append(c.source, request.CopySourceHeader+": ssec-damage/a")...), 500, "InternalError")
		d.want(d.do("HEAD", "/ssec-damage/b", ""), 404, "")
		replace(stored[:ssec.StoredSize(64<<10)])
		d.want(d.do("GET", "/ssec-damage/a", "", c.key...), 400, "cannot be decrypted")
	})
}

// lockedText is a log that requests write concurrently.
type lockedText struct {
	sync.Mutex
	strings.Builder
}

func (l *lockedText) Write(p []byte) (int, error) {
	l.Lock()
	defer l.Unlock()
	return l.Builder.Write(p)
}

func TestCustomerKeyInFormsIsNotLogged(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var log lockedText
		d, c := newSecureDoor(t, func(c *Config) {
			c.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		}), newCustomer()
		d.bucket("ssec-form")
		fields := map[string]string{"key": "a", "success_action_status": "200"}
		for _, header := range c.key {
			name, value, _ := strings.Cut(header, ": ")
			fields[strings.ToLower(name)] = value
		}
		content := noise(100_000)
		d.encrypted(d.postFile("ssec-form", content, fields), c.shown...)
		d.holds("/ssec-form/a", content, c.key...)

		expiration := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
		policy := fmt.Sprintf(`{"expiration":%q,"conditions":[["eq","$x-amz-server-side-encryption-customer-key",%q]]}`, expiration, c.text)
		d.want(d.form(policy, "x", map[string]string{"key": "a", "x-amz-server-side-encryption-customer-key": "other"}), 403, "Policy Condition failed")
		log.Lock()
		defer log.Unlock()
		if text := log.String(); !strings.Contains(text, "AccessDenied") || strings.Contains(text, c.text) {
			t.Errorf("the log lacks the denial or has the key: %s", text)
		}
	})
}
