package s3

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// begun begins an upload and returns its id.
func (d *door) begun(target string, headers ...string) string {
	d.t.Helper()
	time.Sleep(time.Millisecond) // Uploads are listed in the order of their start times.
	return parsed[s3xml.UploadInitiated](d, d.want(d.do("POST", target+"?uploads", "", headers...), 200, "")).UploadID
}

// part uploads a part and returns how it is named when the upload is completed.
func (d *door) part(target, id string, number int, content string, headers ...string) string {
	d.t.Helper()
	a := d.want(d.do("PUT", fmt.Sprintf("%s?partNumber=%d&uploadId=%s", target, number, id), content, headers...), 200, "")
	return fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", number, a.header.Get("ETag"))
}

func complete(parts ...string) string {
	return "<CompleteMultipartUpload>" + strings.Join(parts, "") + "</CompleteMultipartUpload>"
}

func TestMultipart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoorOn(t, startCluster(t, 3))
		d.bucket("parts-test")
		const target = "/parts-test/a/b"
		first, second := strings.Repeat("a", 5<<20), strings.Repeat("b", 6<<20)
		id := d.begun(target, "X-Amz-Meta-Colour: blue", "X-Amz-Checksum-Algorithm: CRC32C", "X-Amz-Checksum-Type: FULL_OBJECT")
		p3 := d.part(target, id, 3, "end")
		old := d.part(target, id, 1, "replaced")
		p1 := d.part(target, id, 1, first)
		p2 := d.part(target, id, 2, second)
		records, err := d.s.s.ListPage(t.Context(), upload.Reserved, client.ListOptions{Prefix: "part/" + id + "/00001/"})
		if err != nil || len(records.Items) != 1 {
			t.Errorf("a part that was replaced has %d records, %v: clocks would decide between them", len(records.Items), err)
		}
		d.want(d.do("GET", target, ""), 404, "NoSuchKey")
		listed := parsed[s3xml.Parts](d, d.want(d.do("GET", target+"?max-parts=2&uploadId="+id, ""), 200, ""))
		if len(listed.Parts) != 2 || !listed.IsTruncated || listed.NextPartNumberMarker != 2 || listed.Parts[0].Size != 5<<20 {
			t.Fatalf("%+v", listed)
		}
		listed = parsed[s3xml.Parts](d, d.want(d.do("GET", target+"?part-number-marker=2&uploadId="+id, ""), 200, ""))
		if len(listed.Parts) != 1 || listed.IsTruncated || listed.Parts[0].PartNumber != 3 {
			t.Fatalf("%+v", listed)
		}
		end := target + "?uploadId=" + id
		for body, code := range map[string]string{
			complete(old, p2, p3): "InvalidPart", complete(p2, p1): "InvalidPartOrder", complete(p1, "<Part><PartNumber>4</PartNumber><ETag>x</ETag></Part>"): "InvalidPart",
			complete(): "MalformedXML", "<Other/>": "MalformedXML", "": "MalformedXML", complete(strings.Repeat(p1, 10_001)): "MalformedXML",
		} {
			d.want(d.do("POST", end, body), 400, code)
		}
		whole := sumOf(checksum.CRC32C, first+second+"end") // the header has that of the object, not of the body
		d.want(d.do("POST", end, complete(p1, p2, p3), "X-Amz-Checksum-Crc32c: "+sumOf(checksum.CRC32C, "x")), 400, "BadDigest")
		var all sync.WaitGroup // completed several times at once, and again
		for range 4 {
			all.Go(func() {
				if a := d.do("POST", end, complete(p1, p2, p3), "X-Amz-Checksum-Crc32c: "+whole); a.status != 200 {
					t.Errorf("%d %s", a.status, a.body)
				}
			})
		}
		all.Wait()
		done := parsed[s3xml.Completed](d, d.want(d.do("POST", end, complete(p1, p2, p3)), 200, ""))
		if done.ChecksumCRC32C != whole || done.ChecksumType != "FULL_OBJECT" || !strings.HasSuffix(done.ETag, `-3"`) {
			t.Errorf("%+v, want the checksum %s", done, whole)
		}
		if a := d.do("GET", target, ""); a.status != 200 || a.body != first+second+"end" || a.header.Get("ETag") != done.ETag || a.header.Get("X-Amz-Meta-Colour") != "blue" {
			t.Errorf("%d, %d bytes, %v", a.status, len(a.body), a.header)
		}
		if a := d.want(d.do("GET", target+"?partNumber=3", ""), 206, "end"); a.header.Get("X-Amz-Mp-Parts-Count") != "3" || len(a.body) != 3 {
			t.Errorf("part 3: %v", a.header)
		}
		d.want(d.do("GET", target+"?partNumber=4", ""), 416, "InvalidPartNumber")
		d.want(d.do("PUT", target, "another"), 200, "")
		d.want(d.do("POST", end, complete(p1, p2, p3)), 404, "NoSuchUpload")
		d.want(d.do("GET", target, ""), 200, "another")
	})
}

// The record of an empty part has nothing that differs when the part is sent once more.
func TestEmptyPartIsSentAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("empty-part-test")
		const target = "/empty-part-test/a"
		id := d.begun(target)
		d.part(target, id, 1, "")
		d.want(d.do("POST", target+"?uploadId="+id, complete(d.part(target, id, 1, ""))), 200, "")
		d.want(d.do("HEAD", target, ""), 200, "")
	})
}

func TestAbortedUpload(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("abort-test")
		const target = "/abort-test/a"
		id := d.begun(target)
		p := d.part(target, id, 1, "x")
		d.want(d.do("DELETE", "/abort-test/b?uploadId="+id, ""), 404, "NoSuchUpload")
		d.want(d.do("DELETE", target+"?uploadId="+id, ""), 204, "")
		d.want(d.do("POST", target+"?uploadId="+id, complete(p)), 404, "NoSuchUpload")
		d.want(d.do("PUT", target+"?partNumber=2&uploadId="+id, "x"), 404, "NoSuchUpload")
		small := d.begun(target)
		d.want(d.do("POST", target+"?uploadId="+small, complete(d.part(target, small, 1, "x"), d.part(target, small, 2, "y"))), 400, "EntityTooSmall")
	})
}

func TestUploadsAreListed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("uploads-test")
		for _, key := range []string{"a", "a", "b/1", "b/2", "c"} {
			d.begun("/uploads-test/" + key)
		}
		var keys []string
		marker := ""
		for range 9 {
			page := parsed[s3xml.Uploads](d, d.want(d.do("GET", "/uploads-test?uploads&delimiter=/&max-uploads=1"+marker, ""), 200, ""))
			for _, u := range page.Uploads {
				keys = append(keys, u.Key)
			}
			for _, p := range page.CommonPrefixes {
				keys = append(keys, p.Prefix)
			}
			if !page.IsTruncated {
				break
			}
			marker = "&key-marker=" + page.NextKeyMarker + "&upload-id-marker=" + page.NextUploadIDMarker
		}
		if got := strings.Join(keys, " "); got != "a a b/ c" {
			t.Errorf("uploads of %s", got)
		}
	})
}

func TestCopy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("copy-test")
		content := strings.Repeat("0123456789", 1<<19)
		put := d.want(d.do("PUT", "/copy-test/a%2Bb", content, "X-Amz-Meta-Colour: blue", "Content-Type: text/plain"), 200, "")
		source := "X-Amz-Copy-Source: /copy-test/a%2Bb"
		d.want(d.do("PUT", "/copy-test/b", "", source), 200, strings.Trim(put.header.Get("ETag"), `"`))
		if a := d.want(d.do("GET", "/copy-test/b", ""), 200, content); a.header.Get("X-Amz-Meta-Colour") != "blue" || a.header.Get("Content-Type") != "text/plain" {
			t.Errorf("%v", a.header)
		}
		d.want(d.do("PUT", "/copy-test/a%2Bb", "", source), 400, "InvalidRequest")
		d.want(d.do("PUT", "/copy-test/a%2Bb", "", source, "X-Amz-Metadata-Directive: REPLACE", "X-Amz-Meta-Colour: red"), 200, "")
		if a := d.want(d.do("GET", "/copy-test/a%2Bb", ""), 200, content); a.header.Get("X-Amz-Meta-Colour") != "red" || a.header.Get("ETag") != put.header.Get("ETag") {
			t.Errorf("%v", a.header)
		}
		d.want(d.do("PUT", "/copy-test/b", "", source, "X-Amz-Copy-Source-If-None-Match: "+put.header.Get("ETag")), 412, "PreconditionFailed")
		d.want(d.do("PUT", "/copy-test/b", "", "X-Amz-Copy-Source: copy-test/none"), 404, "NoSuchKey")
		id := d.begun("/copy-test/c")
		a := parsed[s3xml.CopiedPart](d, d.want(d.do("PUT", "/copy-test/c?partNumber=1&uploadId="+id, "", source, "X-Amz-Copy-Source-Range: bytes=3-5"), 200, ""))
		d.want(d.do("PUT", "/copy-test/c?partNumber=1&uploadId="+id, "", source, "X-Amz-Copy-Source-Range: bytes=3-99999999"), 400, "InvalidArgument")
		d.want(d.do("POST", "/copy-test/c?uploadId="+id, complete("<Part><PartNumber>1</PartNumber><ETag>"+a.ETag+"</ETag></Part>")), 200, "")
		if a := d.want(d.do("GET", "/copy-test/c", ""), 200, "345"); len(a.body) != 3 {
			t.Errorf("%d bytes", len(a.body))
		}
	})
}
