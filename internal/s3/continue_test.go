package s3

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"mime/multipart"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// formBody returns a signed POST form that stores content, and its Content-Type header.
func (d *door) formBody(bucket, key, content string) (body, contentType string) {
	now := time.Now()
	var conditions strings.Builder
	for name, value := range sigv4.SignPolicy("", d.pair.AccessKey, d.pair.SecretKey, now) {
		if name != "policy" && name != "x-amz-signature" {
			fmt.Fprintf(&conditions, ",{%q:%q}", name, value)
		}
	}
	policy := fmt.Sprintf(`{"expiration":%q,"conditions":[{"bucket":%q},{"key":%q}%s]}`, now.Add(time.Hour).UTC().Format(time.RFC3339), bucket, key, &conditions)
	fields := sigv4.SignPolicy(base64.StdEncoding.EncodeToString([]byte(policy)), d.pair.AccessKey, d.pair.SecretKey, now)
	fields["key"] = key
	var b strings.Builder
	form := multipart.NewWriter(&b) // Writes to memory do not fail.
	for name, value := range fields {
		_ = form.WriteField(name, value)
	}
	_ = form.WriteField("file", content)
	_ = form.Close()
	return b.String(), "Content-Type: " + form.FormDataContentType()
}

// rawClient controls when each part of a request is sent.
type rawClient struct {
	d    *door
	conn net.Conn
	in   *bufio.Reader
}

// start signs a request and sends its headers, which announce a body of size bytes.
func (d *door) start(method, target string, size int, headers ...string) *rawClient {
	d.t.Helper()
	c := d.dial()
	c.write(d.head(method, target, size, headers...))
	return c
}

func (d *door) dial() *rawClient {
	d.t.Helper()
	conn := d.connect()
	_ = conn.SetDeadline(time.Now().Add(2 * time.Minute)) // Ends a test that would hang.
	return &rawClient{d, conn, bufio.NewReader(conn)}
}

// head returns the request line and the headers of a signed request.
func (d *door) head(method, target string, size int, headers ...string) string {
	r := d.request(method, target, "", headers...)
	signed(d, r)
	var head strings.Builder
	fmt.Fprintf(&head, "%s %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n", method, target, r.Host, size)
	_ = r.Header.Write(&head) // Writes to memory do not fail.
	return head.String() + "\r\n"
}

func (c *rawClient) write(text string) {
	c.d.t.Helper()
	if _, err := io.WriteString(c.conn, text); err != nil {
		c.d.t.Fatal(err)
	}
}

// want reads the next response, which may be 100 Continue, and checks it like door.want.
func (c *rawClient) want(status int, text string) *http.Response {
	c.d.t.Helper()
	res, err := http.ReadResponse(c.in, nil)
	if err != nil {
		c.d.t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		c.d.t.Fatal(err)
	}
	c.d.want(answer{res.StatusCode, res.Header, string(body)}, status, text)
	return res
}

const expectContinue = "Expect: 100-continue"

func TestRefusalDoesNotWaitForBody(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("refusals")
		for _, size := range []int{10, 8 << 20} {
			for _, c := range []struct {
				method, target, header string
				status                 int
			}{
				{"PUT", "/no-such-bucket/a", "A: b", 404},
				{"PUT", "/foci.s3/a", "A: b", 403},
				{"PUT", "/refusals/a", "X-Amz-Storage-Class: GLACIER", 501},
				{"PUT", "/refusals/a", "Content-Md5: x", 400},
				{"PUT", "/refusals/a?partNumber=1&uploadId=x", "A: b", 404},
				{"PUT", "/no-such-bucket?cors", "A: b", 404},
				{"POST", "/no-such-bucket?delete", "A: b", 404},
				{"POST", "/refusals", "Content-Type: text/plain", 412},
				{"PATCH", "/refusals/a", "A: b", 405},
			} {
				client := d.start(c.method, c.target, size, c.header, expectContinue)
				if res := client.want(c.status, "<Error>"); !res.Close {
					t.Errorf("%s %s: the connection stays open although the body may still follow", c.method, c.target)
				}
				_ = client.conn.Close()
			}
		}
	})
}

// A refusal that follows the body leaves the connection usable.
func TestRefusalKeepsConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("refusals-kept")
		c := d.start("PUT", "/refusals-kept/a", 5, expectContinue, "X-Amz-Checksum-Crc32: AAAAAA==")
		c.want(100, "")
		c.write("hello")
		c.want(400, "BadDigest")
		c.write(d.head("PUT", "/no-such-bucket/a", 5) + "hello")
		c.want(404, "NoSuchBucket")
		c.write(d.head("PUT", "/refusals-kept/a", 5) + "hello")
		c.want(200, "")
	})
}
