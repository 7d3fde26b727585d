package s3

import (
	"bytes"
	"encoding/xml"
	"net/url"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// A request with a field that Foci does not honor fails and changes nothing.
func TestUnsupportedFieldsAreRefused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("fields")
		d.bucket("fields-empty")
		d.want(d.do("PUT", "/fields/a", "content", "X-Amz-Tagging: a=1"), 200, "")
		upload := "/fields/a?uploadId=" + d.begun("/fields/a")
		const sse, from = "X-Amz-Server-Side-Encryption", request.CopySourceHeader + ": fields/a"
		for _, c := range []struct {
			method, target, body string
			headers              []string
			status               int
		}{
			{"GET", "/fields/a", "", []string{sse + ": AES256"}, 400},
			{"HEAD", "/fields/a", "", []string{sse + ": aws:kms"}, 400},
			{"GET", "/fields/a", "", []string{sse + "-Customer-Algorithm: AES256"}, 400},
			{"GET", upload, "", []string{sse + "-Customer-Algorithm: AES256"}, 400},
			{"PUT", upload + "&partNumber=1", "x", []string{sse + "-Customer-Algorithm: AES256"}, 400},
			{"PUT", "/fields/b", "", []string{from, request.CopySourceHeader + "-Server-Side-Encryption-Customer-Algorithm: AES256"}, 400},
			{"PUT", "/fields/b", "", []string{from, request.CopySourceHeader + "-Range: bytes=0-1"}, 400},
			{"PUT", "/fields/a", "", []string{request.CopySourceHeader + ": "}, 400},
			{"PUT", "/fields/a", "x", []string{"Content-Range: bytes 0-0/7"}, 501},
			{"PUT", "/fields/a", "x", []string{"If-Unmodified-Since: Sat, 01 Jan 2000 00:00:00 GMT"}, 501},
			{"POST", "/fields/a?uploads", "", []string{"If-None-Match: *"}, 501},
			{"DELETE", "/fields/a", "", []string{"If-None-Match: *"}, 501},
			{"DELETE", "/fields/a?tagging", "", []string{`If-Match: "other"`}, 501},
			{"DELETE", "/fields/a", "", []string{"X-Amz-Mfa: device 123456"}, 501},
			{"DELETE", upload, "", []string{"X-Amz-If-Match-Initiated-Time: yesterday"}, 400},
			{"DELETE", upload, "", []string{"X-Amz-If-Match-Initiated-Time: Fri, 01 Jan 2100 00:00:00 GMT"}, 412},
			{"DELETE", "/fields/a", "", []string{"X-Amz-If-Match-Last-Modified-Time: Mon, 01 Jan 0001 00:00:00 GMT"}, 412},
			{"POST", "/fields?delete", "<Delete></Delete>", nil, 400},
			{"GET", "/fields/a", "", []string{"X-Amz-Checksum-Mode: ON"}, 400},
			{"GET", "/fields", "", []string{"X-Amz-Optional-Object-Attributes: Colour"}, 400},
			{"PUT", "/fields-new", "", []string{"X-Amz-Bucket-Namespace: account-regional"}, 501},
			{"PUT", "/fields?lifecycle", oneRule(expireInADay), []string{transitionSizeHeader + ": varies_by_storage_class"}, 501},
			{"PUT", "/fields/a?versionId=null", "x", nil, 400},
			{"DELETE", "/fields/a?partNumber=1", "", nil, 400},
			{"DELETE", "/fields/a?acl", "", nil, 405},
			{"DELETE", "/fields/a?retention", "", nil, 405},
			{"PUT", "/fields/a?attributes", "x", nil, 405},
			{"DELETE", "/fields-empty?versioning", "", nil, 405},
			{"POST", "/fields?delete", "<Delete><Object><Key>a</Key><VersionID>1</VersionID></Object></Delete>", nil, 400},
			{"PUT", "/fields/a?tagging", "<Tagging><Tag><Key>b</Key><Value>2</Value></Tag></Tagging>", nil, 400},
			{"PUT", "/fields?versioning", "<VersioningConfiguration><Status>Enabled</Status><ExcludeFolders>true</ExcludeFolders></VersioningConfiguration>", nil, 400},
			{"PUT", "/fields?cors", "<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod><MaxAge>1</MaxAge></CORSRule></CORSConfiguration>", nil, 400},
			{"PUT", "/fields-new", "<CreateBucketConfiguration><Bucket><Type>Directory</Type></Bucket></CreateBucketConfiguration>", nil, 501},
			{"PUT", "/fields-new", "<CreateBucketConfiguration/>", []string{"Content-Md5: " + sumOf(checksum.MD5, "other")}, 400},
		} {
			if a := d.do(c.method, c.target, c.body, c.headers...); a.status != c.status {
				t.Errorf("%s %s %q %s: %d %s, want %d", c.method, c.target, c.headers, c.body, a.status, a.body, c.status)
			}
		}
		d.wantHeaders(d.want(d.do("GET", "/fields/a", ""), 200, "content"), "X-Amz-Tagging-Count: 1")
		for target, status := range map[string]int{upload: 200, "/fields-empty": 200, "/fields/b": 404, "/fields-new": 404} {
			d.want(d.do("GET", target, ""), status, "")
		}
		d.want(d.do("GET", "/fields/"+strings.Repeat("a", foci.MaxKeyLen+1), ""), 400, "KeyTooLongError")
		d.want(d.do("PUT", "/fields/a", "", from, "X-Amz-Storage-Class: STANDARD"), 200, "")
	})
}

// Header values come back unchanged, whichever call stores them.
func TestUnusualHeaderValues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("values")
		d.want(d.do("PUT", "/values/source", "x"), 200, "")
		names := []string{"Content-Type", "Cache-Control", "Content-Disposition", "Content-Encoding", "Content-Language", "Expires", "X-Amz-Meta-A_b.c"}
		for _, value := range []string{"deflate, gzip", "a,b ,, c", `a;  name="<&>\"`, "größe 猫", "a\tb", "%41+%", "=?UTF-8?B?w6Q=?="} {
			var headers []string
			fields := map[string]string{"key": "form"}
			for _, name := range names {
				headers, fields[name] = append(headers, name+": "+value), value
			}
			d.want(d.do("PUT", "/values/put", "x", headers...), 200, "")
			d.want(d.do("PUT", "/values/copy", "", request.CopySourceHeader+": values/put"), 200, "")
			d.want(d.do("PUT", "/values/replace", "", append([]string{request.CopySourceHeader + ": values/source", "X-Amz-Metadata-Directive: REPLACE"}, headers...)...), 200, "")
			id := d.begun("/values/parts", headers...)
			d.want(d.do("POST", "/values/parts?uploadId="+id, complete(d.part("/values/parts", id, 1, "x"))), 200, "")
			d.want(d.postFile("values", "x", fields), 204, "")
			for _, key := range []string{"put", "copy", "replace", "parts", "form"} {
				d.wantHeaders(d.do("HEAD", "/values/"+key, ""), headers...)
			}
			d.wantHeaders(d.do("GET", "/values/put", ""), headers...)
		}
		for _, name := range names {
			d.want(d.do("PUT", "/values/put", "x", name+": caf\xe9"), 400, "must be UTF-8")
		}
		for _, sent := range []string{"aws-chunked, deflate, gzip", "deflate, gzip,aws-chunked"} {
			d.want(d.do("PUT", "/values/put", "x", "Content-Encoding: "+sent), 200, "")
			d.wantHeaders(d.do("HEAD", "/values/put", ""), "Content-Encoding: deflate, gzip")
		}
	})
}

func TestUnusualKeys(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("odd-keys")
		for _, key := range []string{
			" a b ", "a+b", "%41%", "a?b=c&d#e", `<&>"'\`, "/a//b/", "../.", "ä猫😀", "a\r\n\tb", "\x01\x01~", "\U0010ffff", "a;b,*",
			strings.Repeat("<", foci.MaxKeyLen), strings.Repeat("\x01", foci.MaxKeyLen),
		} {
			d.useKey("odd-keys", key)
		}
		for _, key := range []string{"a%00b", "a%FFb"} {
			for _, method := range []string{"PUT", "GET", "DELETE"} {
				d.want(d.do(method, "/odd-keys/"+key, ""), 400, "")
			}
			d.want(d.do("POST", "/odd-keys/"+key+"?uploads", ""), 400, "")
		}
		d.want(d.do("DELETE", "/odd-keys", ""), 204, "")
	})
}

// useKey sends a key through every call that takes one, and leaves nothing behind.
func (d *door) useKey(bucket, key string) {
	d.t.Helper()
	escaped := strings.ReplaceAll(url.QueryEscape(key), "+", "%20")
	path := strings.ReplaceAll(escaped, "%2F", "/")
	target, listed := "/"+bucket+"/"+path, xmlElement("Key", path)
	list := "/" + bucket + "?encoding-type=url&prefix=" + escaped
	d.want(d.postFile(bucket, "form", map[string]string{"key": key}), 204, "")
	d.want(d.do("GET", target, ""), 200, "form")
	d.want(d.do("PUT", target, "put"), 200, "")
	d.want(d.do("PUT", target+"?tagging", "<Tagging><TagSet><Tag><Key>a</Key><Value>1</Value></Tag></TagSet></Tagging>"), 200, "")
	d.want(d.do("GET", target+"?tagging", ""), 200, "<Value>1</Value>")
	d.want(d.do("DELETE", target+"?tagging", ""), 204, "")
	d.want(d.do("GET", target+"?acl", ""), 200, "FULL_CONTROL")
	d.want(d.do("GET", target+"?attributes", "", "X-Amz-Object-Attributes: ObjectSize"), 200, "<ObjectSize>3<")
	d.want(d.do("PUT", target, "", request.CopySourceHeader+": "+target, "X-Amz-Metadata-Directive: REPLACE"), 200, "CopyObjectResult")
	for _, kind := range []string{"", "&list-type=2", "&versions"} {
		d.want(d.do("GET", list+kind, ""), 200, listed)
	}
	for _, after := range []string{"&marker=", "&list-type=2&start-after=", "&versions&key-marker="} {
		if a := d.want(d.do("GET", list+after+escaped, ""), 200, ""); strings.Contains(a.body, listed) {
			d.t.Errorf("%q is listed after itself with %s", key, after)
		}
	}

	d.want(d.do("DELETE", target+"?uploadId="+d.begun(target), ""), 204, "")
	id := d.begun(target)
	d.want(d.do("GET", list+"&uploads", ""), 200, listed)
	d.want(d.do("PUT", target+"?partNumber=2&uploadId="+id, "", request.CopySourceHeader+": "+target), 200, "CopyPartResult")
	part := d.part(target, id, 1, "part")
	d.want(d.do("GET", target+"?uploadId="+id, ""), 200, "<PartNumber>2<")
	d.want(d.do("POST", target+"?uploadId="+id, complete(part)), 200, "")
	d.wantHeaders(d.do("HEAD", target, ""), "Content-Length: 4")

	if !strings.Contains(key, "\x01") { // XML cannot represent this character.
		var text bytes.Buffer
		_ = xml.EscapeText(&text, []byte(key))
		name := xmlElement("Key", strings.NewReplacer("&#34;", "&quot;", "&#39;", "&apos;").Replace(text.String()))
		d.want(d.do("POST", "/"+bucket+"?delete", "<Delete><Object>"+name+"</Object></Delete>"), 200, "<Deleted>"+name)
		d.want(d.do("HEAD", target, ""), 404, "")
	}
	d.want(d.do("DELETE", target, ""), 204, "")
}
