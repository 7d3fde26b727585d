package s3

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// signed signs a request whose body is not signed.
func signed(d *door, r *http.Request) {
	sigv4.Sign(r, d.pair.AccessKey, d.pair.SecretKey, r.Header.Get("X-Amz-Content-Sha256"), time.Now())
}

func sumOf(kind checksum.Algorithm, content string) string {
	d := checksum.NewDigest(strings.NewReader(content), kind)
	_, _ = io.Copy(io.Discard, d) // reads a string
	return d.Sum()
}

// Each checksum is verified in the header and in the trailer, kept, and returned. What does
// not match is not stored.
func TestSums(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("sums-test")
		const content = "some content"
		for _, kind := range checksum.All {
			right, wrong := sumOf(kind, content), sumOf(kind, "other")
			target := "/sums-test/" + string(kind)
			d.want(d.do("PUT", target, content, kind.Header()+": "+wrong), 400, "BadDigest")
			d.want(d.do("PUT", target, content, kind.Header()+": AAA"), 400, "InvalidRequest")
			trailing := func(sum string) answer {
				body := fmt.Sprintf("%x\r\n%s\r\n0\r\n%s:%s\r\n\r\n", len(content), content, kind.Header(), sum)
				r := d.request("PUT", target, body, "Content-Encoding: aws-chunked", "X-Amz-Trailer: "+kind.Header(),
					"X-Amz-Content-Sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER", fmt.Sprint("X-Amz-Decoded-Content-Length: ", len(content)))
				signed(d, r)
				return d.send(r)
			}
			d.want(trailing(wrong), 400, "BadDigest")
			d.want(d.do("GET", target, ""), 404, "NoSuchKey")
			for _, put := range []func() answer{func() answer { return d.do("PUT", target, content, kind.Header()+": "+right) }, func() answer { return trailing(right) }} {
				if a := d.want(put(), 200, ""); a.header.Get(kind.Header()) != right {
					t.Errorf("%s is %q, want %q", kind, a.header.Get(kind.Header()), right)
				}
				if a := d.want(d.do("GET", target, "", "X-Amz-Checksum-Mode: ENABLED"), 200, content); a.header.Get(kind.Header()) != right {
					t.Errorf("%s is kept as %q, want %q", kind, a.header.Get(kind.Header()), right)
				}
			}
		}
	})
}

// A body that ends early stores nothing, whether it is one record or several chunks.
func TestTruncatedBody(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("truncated-test")
		for _, size := range []int{100, 3 << 20, testmain.Size(5<<20, 9<<20)} {
			r := d.request("PUT", fmt.Sprint("/truncated-test/", size), "")
			signed(d, r)
			conn := d.connect()
			var manifest strings.Builder
			fmt.Fprintf(&manifest, "PUT %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n", r.URL.Path, r.Host, size)
			_ = r.Header.Write(&manifest) // writes to memory
			if _, err := io.WriteString(conn, manifest.String()+"\r\n"+strings.Repeat("x", size-1)); err != nil {
				t.Fatal(err)
			}
			if err := conn.(interface{ CloseWrite() error }).CloseWrite(); err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, conn) // the answer, if there is one
			_ = conn.Close()
			d.want(d.do("GET", r.URL.Path, ""), 404, "NoSuchKey")
		}
	})
}

// Bodies that arrive in pieces of any size leave the connection ready for the next request.
func TestPiecesThenAnotherRequest(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("pieces-test")
		content := strings.Repeat("0123456789abcdef", 3<<12)
		for _, piece := range []int{1, 1000, len(content), 1 << 20} {
			if piece == 1 {
				content = content[:5000]
			}
			r := d.request("PUT", "/pieces-test/a", "")
			r.ContentLength = int64(len(content))
			r.Body = io.NopCloser(&pieces{strings.NewReader(content), piece})
			signed(d, r)
			d.want(d.send(r), 200, "")
			d.want(d.do("GET", "/pieces-test/a", ""), 200, content)
		}
	})
}

// pieces reads a few bytes at a time.
type pieces struct {
	io.Reader
	size int
}

func (p *pieces) Read(b []byte) (int, error) { return p.Reader.Read(b[:min(len(b), p.size)]) }

// A client that sends no content, and waits for leave to send it, gets that: botocore needs
// it.
func TestContinueWithoutContent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("continue-test")
		r := d.request("PUT", "/continue-test/a", "")
		signed(d, r)
		conn := d.connect()
		var manifest strings.Builder
		fmt.Fprintf(&manifest, "PUT %s HTTP/1.1\r\nHost: %s\r\nContent-Length: 0\r\nExpect: 100-continue\r\nConnection: close\r\n", r.URL.Path, r.Host)
		_ = r.Header.Write(&manifest) // writes to memory
		if _, err := io.WriteString(conn, manifest.String()+"\r\n"); err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(conn)
		if err != nil || !strings.HasPrefix(string(got), "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n") {
			t.Errorf("%q, %v", got, err)
		}
	})
}
