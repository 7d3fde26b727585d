package sigv4

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// The examples of AWS's documentation of signature version 4.
const (
	exampleKey    = "AKIAIOSFODNN7EXAMPLE"
	exampleSecret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
	exampleScope  = exampleKey + "/20130524/us-east-1/s3/aws4_request"
	exampleHost   = "examplebucket.s3.amazonaws.com"
)

var exampleTime = time.Date(2013, 5, 24, 0, 0, 0, 0, time.UTC)

func example(method, target, host, signed, signature string, headers ...string) *http.Request {
	r := httptest.NewRequest(method, target, nil)
	r.Host = host
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ":")
		r.Header.Set(name, value)
	}
	if signature != "" {
		r.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential="+exampleScope+",SignedHeaders="+signed+",Signature="+signature)
	}
	return r
}

func verified(t *testing.T, r *http.Request) *Claim {
	t.Helper()
	c, err := Parse(r, r.URL.Query(), exampleTime)
	if err == nil {
		err = c.Verify(r, NewSecrets("another", exampleSecret))
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestExamples(t *testing.T) {
	const date, empty = "x-amz-date:20130524T000000Z", "x-amz-content-sha256:" + emptyHash
	for name, r := range map[string]*http.Request{
		"get": example("GET", "/test.txt", exampleHost, "host;range;x-amz-content-sha256;x-amz-date",
			"f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41", "Range:bytes=0-9", date, empty),
		"put": example("PUT", "/test$file.text", exampleHost, "date;host;x-amz-content-sha256;x-amz-date;x-amz-storage-class",
			"98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd", "Date:Fri, 24 May 2013 00:00:00 GMT", date, "x-amz-storage-class:REDUCED_REDUNDANCY",
			"x-amz-content-sha256:44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072"),
		"parameter without value": example("GET", "/?lifecycle", exampleHost, "host;x-amz-content-sha256;x-amz-date",
			"fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543", date, empty),
		"list": example("GET", "/?max-keys=2&prefix=J", exampleHost, "host;x-amz-content-sha256;x-amz-date",
			"34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7", date, empty),
		"presigned": example("GET", "/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential="+strings.ReplaceAll(exampleScope, "/", "%2F")+
			"&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404",
			exampleHost, "", ""),
	} {
		t.Run(name, func(t *testing.T) {
			verified(t, r)
			r.URL.Path += "x"
			c, err := Parse(r, r.URL.Query(), exampleTime)
			if err != nil {
				t.Fatal(err)
			}
			if err := c.Verify(r, NewSecrets(exampleSecret)); !errors.Is(err, s3err.SignatureDoesNotMatch) {
				t.Errorf("another path: %v", err)
			}
		})
	}
}

// chunked is the example of a body that is signed chunk by chunk.
func chunked(trailer bool) (*http.Request, string) {
	const date = "x-amz-date:20130524T000000Z"
	more := []string{date, "x-amz-storage-class:REDUCED_REDUNDANCY", "content-encoding:aws-chunked", "x-amz-decoded-content-length:66560"}
	signed, signature := "content-encoding;content-length;host;x-amz-content-sha256;x-amz-date;x-amz-decoded-content-length;x-amz-storage-class", "4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9"
	sums := []string{"ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648", "0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497", "b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9"}
	more, end := append(more, "content-length:66824", "x-amz-content-sha256:"+signedChunks), "\r\n"
	if trailer {
		signed, signature = "content-encoding;host;x-amz-content-sha256;x-amz-date;x-amz-decoded-content-length;x-amz-storage-class;x-amz-trailer", "106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e"
		sums = []string{"b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2", "1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7", "2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992"}
		more = append(more, "x-amz-content-sha256:"+signedWithTrails, "x-amz-trailer:x-amz-checksum-crc32c")
		end = "x-amz-checksum-crc32c:sOO8/Q==\r\nx-amz-trailer-signature:d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435\r\n\r\n"
	}
	body := "10000;chunk-signature=" + sums[0] + "\r\n" + strings.Repeat("a", 65536) + "\r\n400;chunk-signature=" + sums[1] + "\r\n" +
		strings.Repeat("a", 1024) + "\r\n0;chunk-signature=" + sums[2] + "\r\n" + end
	return example("PUT", "/examplebucket/chunkObject.txt", "s3.amazonaws.com", signed, signature, more...), body
}

func TestChunksAreVerified(t *testing.T) {
	for _, trailer := range []bool{false, true} {
		r, body := chunked(trailer)
		c := verified(t, r)
		for name, in := range map[string]io.Reader{
			"whole": strings.NewReader(body), "bytes": iotest.OneByteReader(strings.NewReader(body)),
			"an empty line before the signature": strings.NewReader(strings.Replace(body, "sOO8/Q==\r\n", "sOO8/Q==\n\r\n", 1)),
		} {
			b := c.Body(in)
			got, err := io.ReadAll(b)
			if err != nil || string(got) != strings.Repeat("a", 66560) {
				t.Fatalf("trailer %v, %s: %d bytes, %v", trailer, name, len(got), err)
			}
			if sum := b.Trailer.Get("X-Amz-Checksum-Crc32c"); trailer != (sum == "sOO8/Q==") {
				t.Errorf("the trailer is %q", sum)
			}
		}
		for at := 0; at < len(body); at += 1 + len(body)/997 {
			wrong := []byte(body)
			wrong[at] ^= 1
			if got, err := io.ReadAll(c.Body(strings.NewReader(string(wrong)))); err == nil {
				t.Fatalf("byte %d is changed (%q), and %d bytes are accepted", at, body[at], len(got))
			}
			if _, err := io.ReadAll(c.Body(strings.NewReader(body[:at]))); !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Fatalf("only %d bytes: %v", at, err)
			}
		}
	}
}
