package s3

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

var (
	useS3  = []string{request.SSEHeader + ": AES256"}
	useKMS = []string{request.SSEHeader + ": aws:kms", request.KMSKeyHeader + ": " + testcluster.NamedKey}
)

// noise returns content that neither compresses nor occurs by chance.
func noise(size int) string {
	b := make([]byte, size)
	_, _ = rand.Read(b) // Read never fails.
	return string(b)
}

// onDisk reports whether any file of the cluster contains a text.
func (d *door) onDisk(text string) (found bool) {
	d.t.Helper()
	for i := range d.cluster.Nodes {
		err := filepath.WalkDir(d.cluster.Dir(i), func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.Type().IsRegular() && !found {
				var b []byte
				b, err = os.ReadFile(path)
				found = bytes.Contains(b, []byte(text))
			}
			if os.IsNotExist(err) { // A compaction has removed the file.
				return nil
			}
			return err
		})
		d.check(err)
	}
	return found
}

// encrypted requires status 200, and exactly the given encryption headers.
func (d *door) encrypted(a answer, want ...string) answer {
	d.t.Helper()
	d.want(a, 200, "")
	var got []string
	for name := range a.header {
		if strings.HasPrefix(name, request.SSEHeader) {
			got = append(got, name+": "+a.header.Get(name))
		}
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		d.t.Errorf("the encryption headers are %q, want %q", got, want)
	}
	return a
}

// holds requires that an object has the given content.
func (d *door) holds(target, content string, headers ...string) answer {
	d.t.Helper()
	a := d.do("GET", target, "", headers...)
	if a.status/100 != 2 || a.body != content {
		d.t.Fatalf("GET %s: status %d with %d bytes %.200q, want %d other bytes", target, a.status, len(a.body), a.body, len(content))
	}
	return a
}

func TestManagedEncryption(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("sse")
		bucketKey, context := request.BucketKeyHeader+": true", request.ContextHeader+": "+base64.StdEncoding.EncodeToString([]byte(`{"team":"a"}`))
		defaultKMS := []string{request.SSEHeader + ": aws:kms", request.KMSKeyHeader + ": default"}
		for i, c := range []struct{ request, written, read []string }{
			{nil, nil, nil},
			{useS3, useS3, useS3},
			{useKMS, useKMS, useKMS},
			{useKMS[:1], defaultKMS, defaultKMS},
			{append(useKMS, bucketKey, context), append(useKMS, bucketKey, context), append(useKMS, bucketKey)},
		} {
			target, content := fmt.Sprint("/sse/", i), noise(100)
			d.encrypted(d.do("PUT", target, content, c.request...), c.written...)
			d.want(d.do("PUT", target+"?tagging", "<Tagging><TagSet></TagSet></Tagging>"), 200, "")
			d.encrypted(d.holds(target, content), c.read...)
			d.encrypted(d.do("HEAD", target, ""), c.read...)
			d.holds(target, content[10:20], "Range: bytes=10-19")
			if found := d.onDisk(content); found != (c.request == nil) {
				t.Errorf("%q: content on disk: %t", c.request, found)
			}
		}
		d.encrypted(d.send(d.presign("PUT", "/sse/url", "x", "x-amz-server-side-encryption=AES256")), useS3...)
		d.encrypted(d.postForm("sse", map[string]string{"key": "form", "success_action_status": "200", "x-amz-server-side-encryption": "AES256"}), useS3...)
		d.encrypted(d.do("HEAD", "/sse/form", ""), useS3...)
	})
}

func TestInvalidEncryptionIsRefused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newSecureDoor(t)
		d.bucket("sse-bad")
		for _, c := range []struct {
			status  int
			text    string
			headers []string
		}{
			{400, "KMS.NotFoundException</Code><Message>Invalid keyId &quot;other", []string{useKMS[0], request.KMSKeyHeader + ": alias/other"}},
			{400, "method specified is not supported", []string{request.SSEHeader + ": aes256"}},
			{501, "NotImplemented", []string{request.SSEHeader + ": aws:kms:dsse"}},
			{400, "requires HTTP header", useKMS[1:]},
			{400, "requires HTTP header", []string{useS3[0], useKMS[1]}},
			{400, "requires HTTP header", []string{useS3[0], request.ContextHeader + ": e30="}},
			{400, "string-string map", append(useKMS, request.ContextHeader+": WzFd")},
			{400, "true or false", append(useKMS, request.BucketKeyHeader+": yes")},
			{400, "not supported for this operation", []string{request.SSEHeader + "-Colour: red"}},
			{400, "incompatible", append(newCustomer().key, useS3...)},
			{400, "not applicable", newCustomer().source},
		} {
			d.want(d.do("PUT", "/sse-bad/a", "x", c.headers...), c.status, c.text)
			d.want(d.do("POST", "/sse-bad/a?uploads", "", c.headers...), c.status, c.text)
		}
		d.want(d.do("HEAD", "/sse-bad/a", ""), 404, "")
		upload := "/sse-bad/a?uploadId=" + d.begun("/sse-bad/a")
		d.want(d.do("PUT", upload+"&partNumber=1", "x", useS3...), 400, "not supported for this operation")
		d.want(d.do("PUT", upload+"&partNumber=1", "x", newCustomer().key...), 400, "not applicable")
		d.want(d.do("POST", upload, complete("<Part><PartNumber>1</PartNumber><ETag>a</ETag></Part>"), useS3...), 400, "did not match")
	})
}

func TestEncryptedUpload(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("sse-parts")
		const target = "/sse-parts/a"
		first, last, note := noise(minPart), noise(40), hexSHA256(noise(8))
		d.want(d.do("PUT", "/sse-parts/plain", first), 200, "")
		id := d.begun(target, append(useKMS, "X-Amz-Meta-Note: "+note)...)
		part := target + "?uploadId=" + id + "&partNumber="
		d.encrypted(d.do("PUT", part+"1", "", request.CopySourceHeader+": sse-parts/plain"), useKMS...)
		etag := d.encrypted(d.do("PUT", part+"2", last), useKMS...).header.Get("ETag")
		d.want(d.do("GET", target+"?uploadId="+id, ""), 200, strings.Trim(etag, `"`))
		d.want(d.do("GET", "/sse-parts?uploads", ""), 200, id)
		body := complete(listedPart(1, d.do("HEAD", "/sse-parts/plain", "")), "<Part><PartNumber>2</PartNumber><ETag>"+etag+"</ETag></Part>")
		d.want(d.do("POST", target+"?uploadId="+id, body, append(useKMS, request.ContextHeader+": e30=")...), 400, "did not match")
		d.encrypted(d.do("POST", target+"?uploadId="+id, body, useKMS...), useKMS...)
		d.encrypted(d.do("POST", target+"?uploadId="+id, body), useKMS...)
		d.wantHeaders(d.encrypted(d.holds(target, first+last, "X-Amz-Checksum-Mode: ENABLED"), useKMS...), "X-Amz-Checksum-Crc64nvme: "+sumOf(checksum.Default, first+last))
		for what, text := range map[string]string{"content": last, "metadata": note, "MD5": strings.Trim(etag, `"`), "checksum": sumOf(checksum.Default, last)} {
			if d.onDisk(text) {
				t.Errorf("the %s of an encrypted upload is on disk", what)
			}
		}
	})
}

// listedPart returns the element that lists a part with the ETag of a response.
func listedPart(number int, a answer) string {
	return fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", number, a.header.Get("ETag"))
}

func encryptionConfig(rule string) string {
	return "<ServerSideEncryptionConfiguration><Rule>" + rule + "</Rule></ServerSideEncryptionConfiguration>"
}

func byDefault(algorithm, key string) string {
	if key != "" {
		key = "<KMSMasterKeyID>" + key + "</KMSMasterKeyID>"
	}
	return "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>" + algorithm + "</SSEAlgorithm>" + key + "</ApplyServerSideEncryptionByDefault>"
}

func TestBucketEncryption(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t, behindTLSProxy)
		const setting, target, missing = "/sse-default?encryption", "/sse-default/a", "ServerSideEncryptionConfigurationNotFoundError"
		d.want(d.do("GET", setting, ""), 404, "NoSuchBucket")
		d.bucket("sse-default")
		d.want(d.do("GET", setting, ""), 404, missing)
		d.want(d.do("PUT", setting, encryptionConfig(byDefault("aws:kms", "other"))), 400, "KMS.NotFoundException")
		d.want(d.do("PUT", setting, encryptionConfig(byDefault("AES256", "default"))), 400, "InvalidArgument")
		d.want(d.do("PUT", setting, encryptionConfig(byDefault("AES128", ""))), 400, "MalformedXML")
		for _, c := range []struct {
			rule    string
			headers []string
		}{
			{byDefault("aws:kms", testcluster.NamedKey) + "<BucketKeyEnabled>true</BucketKeyEnabled>", append(useKMS, request.BucketKeyHeader+": true")},
			{byDefault("aws:kms", ""), []string{useKMS[0], request.KMSKeyHeader + ": default"}},
			{byDefault("AES256", ""), useS3},
		} {
			d.want(d.do("PUT", setting, encryptionConfig(c.rule)), 200, "")
			d.want(d.do("GET", setting, ""), 200, c.rule)
			content := noise(100)
			d.encrypted(d.do("PUT", target, content), c.headers...)
			d.encrypted(d.holds(target, content), c.headers...)
			d.encrypted(d.do("POST", target+"?uploads", ""), c.headers...)
			if d.onDisk(content) {
				t.Errorf("%s: the content is on disk", c.rule)
			}
		}
		d.encrypted(d.do("PUT", "/sse-default/own", "x", useKMS...), useKMS...)
		d.putNative("sse-default", "native")
		d.encrypted(d.do("HEAD", "/sse-default/native", ""), useS3...)

		customer, blocked := newCustomer(), "<BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes>"
		d.encrypted(d.do("PUT", "/sse-default/c", "x", customer.key...), customer.shown...)
		d.want(d.do("PUT", setting, encryptionConfig(blocked)), 200, "")
		d.want(d.want(d.do("GET", setting, ""), 200, blocked), 200, byDefault("AES256", ""))
		d.want(d.do("PUT", "/sse-default/c", "y", customer.key...), 403, "blocked")
		d.holds("/sse-default/c", "x", customer.key...)

		d.check(d.s.s.Client().SetBucket(t.Context(), "sse-default", client.BucketSettings{Encryption: &client.Encryption{Key: testcluster.NamedKey}}))
		d.want(d.do("GET", setting, ""), 200, byDefault("aws:kms", testcluster.NamedKey))
		d.want(d.do("DELETE", setting, ""), 204, "")
		d.want(d.do("GET", setting, ""), 404, missing)
		d.encrypted(d.do("HEAD", target, ""), useS3...)
		d.encrypted(d.do("PUT", target, "x"))

		d.bucket("sse-reused")
		d.want(d.do("PUT", "/sse-reused?encryption", encryptionConfig(byDefault("AES256", "")+blocked)), 200, "")
		d.want(d.do("DELETE", "/sse-reused", ""), 204, "")
		d.bucket("sse-reused")
		d.want(d.do("GET", "/sse-reused?encryption", ""), 404, missing)
	})
}

func TestDefaultEncryptionChangesDuringAnUpload(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("sse-late")
		const target, setting = "/sse-late/a", "/sse-late?encryption"
		id := d.begun(target)
		early := d.part(target, id, 1, "x")
		d.want(d.do("PUT", setting, encryptionConfig(byDefault("AES256", ""))), 200, "")
		d.want(d.do("POST", target+"?uploadId="+id, complete(early)), 400, "InvalidPart")
		d.encrypted(d.do("POST", target+"?uploadId="+id, complete(d.part(target, id, 1, "x"))), useS3...)

		id = d.begun(target)
		early = d.part(target, id, 1, "y")
		d.want(d.do("PUT", setting, encryptionConfig(byDefault("aws:kms", testcluster.NamedKey))), 200, "")
		d.encrypted(d.do("POST", target+"?uploadId="+id, complete(early)), useS3...)
		d.holds(target, "y")
	})
}

func TestEncryptionWithoutMasterKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		bare := testcluster.Start(t, testcluster.Config{
			Tables: testcluster.Nodes(1), Change: func(_ int, c *node.Config) { c.MasterKeys = nil },
		})
		d, c := newDoorOn(t, bare, behindTLSProxy), newCustomer()
		d.bucket("bare")
		d.want(d.do("PUT", "/bare/a", "x", useS3...), 501, "foci master-key create")
		d.want(d.do("PUT", "/bare?encryption", encryptionConfig(byDefault("AES256", ""))), 501, "needs a master key")
		d.want(d.do("PUT", "/bare/a", "x", useKMS...), 400, testcluster.NamedKey)
		d.want(d.do("HEAD", "/bare/a", ""), 404, "")
		d.want(d.do("PUT", "/bare/a", "x", c.key...), 200, "")
		d.holds("/bare/a", "x", c.key...)
	})
}

func TestCopiesBetweenEncryptions(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newSecureDoor(t)
		d.bucket("sse-copy")
		type kind struct{ write, source, read, shown []string }
		one, two := newCustomer(), newCustomer()
		kinds := map[string]kind{
			"plain": {}, "s3": {write: useS3, shown: useS3}, "kms": {write: useKMS, shown: useKMS},
			"one": {one.key, one.source, one.key, one.shown}, "two": {two.key, two.source, two.key, two.shown},
		}
		for _, size := range []int{100, foci.MaxPayload + 1} {
			for _, name := range []string{"plain", "kms", "one"} {
				from, content := kinds[name], noise(size)
				d.want(d.do("PUT", "/sse-copy/from", content, append(from.write, "X-Amz-Meta-A: b")...), 200, "")
				for other, to := range kinds {
					t.Logf("%d bytes from %s to %s", size, name, other)
					if name == "kms" && other == "plain" { // The copy keeps the master key.
						to.shown = useKMS
					}
					d.encrypted(d.do("PUT", "/sse-copy/to", "", slices.Concat(from.source, to.write, []string{request.CopySourceHeader + ": sse-copy/from"})...), to.shown...)
					got := d.encrypted(d.holds("/sse-copy/to", content, append(to.read, "X-Amz-Checksum-Mode: ENABLED")...), to.shown...)
					d.wantHeaders(got, "X-Amz-Meta-A: b", "X-Amz-Checksum-Crc64nvme: "+sumOf(checksum.Default, content))
				}
			}
		}
		const self = request.CopySourceHeader + ": sse-copy/self"
		d.want(d.do("PUT", "/sse-copy/self", "content"), 200, "")
		d.encrypted(d.do("PUT", "/sse-copy/self", "", self, useS3[0]), useS3...)
		d.want(d.do("PUT", "/sse-copy/self", "", self), 400, "illegal")
		d.encrypted(d.do("PUT", "/sse-copy/self", "", append(one.key, self)...), one.shown...)
		d.want(d.do("PUT", "/sse-copy/self", "", append(two.key, self)...), 400, "correct parameters must be provided")
		d.want(d.do("PUT", "/sse-copy/self", "", append(two.source, self)...), 403, "AccessDenied")
		d.encrypted(d.do("PUT", "/sse-copy/self", "", slices.Concat(one.source, two.key, []string{self})...), two.shown...)
		d.holds("/sse-copy/self", "content", two.key...)
		d.want(d.do("GET", "/sse-copy/self", "", one.key...), 403, "AccessDenied")
	})
}

// A copy that adds encryption must not keep the plain chunks of its source.
func TestOnlyEquallyEncryptedChunksAreShared(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("sse-share")
		for name, headers := range map[string][]string{"plain": nil, "s3": useS3, "kms": useKMS} {
			target := "/sse-share/" + name
			id := d.begun(target, headers...)
			d.want(d.do("POST", target+"?uploadId="+id, complete(d.part(target, id, 1, "content"))), 200, "")
			copied := d.want(d.do("PUT", "/sse-share/copy", "", useS3[0], request.CopySourceHeader+": "+target), 200, "")
			if shared := strings.Contains(copied.body, "-1&quot;"); shared != (name == "s3") { // Only sharing keeps a multipart ETag.
				t.Errorf("a copy from %s to s3 shares chunks: %t", name, shared)
			}
		}
	})
}

func TestPoliciesSeeEncryption(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newSecureDoor(t)
		d.bucket("sse-policy")
		const target, prefix = "/sse-policy/a", "s3:x-amz-server-side-encryption"
		customer := newCustomer()
		for _, c := range []struct {
			key, value          string
			good, bad, withPart []string
		}{
			{prefix, "AES256", useS3, useKMS, nil},
			{prefix + "-aws-kms-key-id", testcluster.NamedKey, useKMS, useKMS[:1], nil},
			{prefix + "-customer-algorithm", "AES256", customer.key, useS3, customer.key},
		} {
			d.denyWhen("sse-policy", `"s3:PutObject"`, "StringNotEquals", c.key, `"`+c.value+`"`)
			d.want(d.do("PUT", target, "x", c.bad...), 403, "explicit deny")
			d.want(d.do("POST", target+"?uploads", "", c.bad...), 403, "explicit deny")
			d.want(d.do("PUT", target, "x", c.good...), 200, "")
			id := d.begun(target, c.good...)
			d.want(d.do("POST", target+"?uploadId="+id, complete(d.part(target, id, 1, "x", c.withPart...))), 200, "")
		}
	})
}
