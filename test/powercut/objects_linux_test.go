package powercut

import (
	"bytes"
	"context"
	"encoding/xml"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/test/process"
)

const allGroups = "--groups 1,2,3,4,5,6"

// bucketFlags has the flags of foci bucket create for each bucket.
var bucketFlags = map[string]string{
	"replicated": "",
	"coded":      allGroups + " --erasure 4+2",
	"versioned":  "",
	"encrypted":  "--encrypt",
	"single":     "--groups 1", // No other replica can hide a loss in this bucket.
}

func (c *cluster) createBuckets() {
	for name, flags := range bucketFlags {
		if c.IsServer {
			flags = serverBucketFlags[name]
		}
		c.run("bucket create " + name + " " + flags + c.compressFlag())
	}
	c.run("bucket set versioned --versioning enabled")
	c.addUser()
}

// compressFlag returns the flag that turns compression on for a new bucket or file system, if FOCI_COMPRESS is set.
func (c *cluster) compressFlag() string {
	if !process.Compressed() {
		return ""
	}
	return " --compress=all"
}

// valueOf returns the value of an item with the given content.
func valueOf(content []byte) string {
	return fmt.Sprintf("%d bytes with CRC %08x", len(content), crc32.ChecksumIEEE(content))
}

func randomBytes(rng *rand.Rand, n int) []byte {
	var seed [32]byte
	for i := range seed {
		seed[i] = byte(rng.Uint32())
	}
	b := make([]byte, n)
	_, _ = rand.NewChaCha8(seed).Read(b) // Read never fails.
	if seed[0]%2 == 0 {                  // A log then holds both compressed and plain records.
		return process.Compressible(b)
	}
	return b
}

// randomContent returns less than a sector, a few pages, or enough bytes for erasure coding.
func randomContent(rng *rand.Rand) []byte {
	return randomBytes(rng, pick(rng, 1, 1, 5000, 5000, 40_000, 270_000)+rng.IntN(400))
}

type response struct {
	status int
	header http.Header
	body   []byte
}

// retryPause is the time between two attempts of an S3 request.
const retryPause = 50 * time.Millisecond

// call sends an S3 request. Like an SDK, it repeats the request after the status 503. It returns an error unless the
// request succeeds or a GET returns 404.
func (c *cluster) call(ctx context.Context, method, target string, body []byte) (response, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		r, err := c.callOnce(ctx, method, target, body)
		if err == nil && (r.status < 300 || r.status == http.StatusNotFound && method == http.MethodGet) {
			return r, nil
		}
		if err == nil {
			err = fmt.Errorf("status %d: %s", r.status, r.body)
		}
		err = fmt.Errorf("%s %s: %w", method, target, err)
		if r.status != http.StatusServiceUnavailable {
			return r, err
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return r, err
		}
	}
}

func (c *cluster) callOnce(ctx context.Context, method, target string, body []byte) (response, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+c.gateway()+"/"+target, bytes.NewReader(body))
	if err != nil {
		return response{}, err
	}
	sigv4.Sign(request, c.User.AccessKey, c.User.SecretKey, "", time.Now())
	if len(body) > 0 {
		// An HTTP server that rejects a request closes the connection if much of the body is unread. Without this header, the
		// client could then see a broken pipe instead of the status.
		request.Header.Set("Expect", "100-continue")
	}
	r, err := c.http.RoundTrip(request)
	if err != nil {
		return response{}, err
	}
	defer r.Body.Close()
	content, err := io.ReadAll(r.Body)
	return response{r.StatusCode, r.Header, content}, err
}

// objectWriter changes the objects below one prefix. An item is named by its path and query in S3.
type objectWriter struct {
	*cluster
	rng        *rand.Rand
	prefix     string // prefix starts with the bucket.
	largeParts int    // largeParts is the number of further uploads that will have a 5 MiB part.
	steps      int
	current    map[string]string // current maps each key to the item of its newest version.
	noncurrent []string
}

// objectWriters returns a worker for each bucket.
func (c *cluster) objectWriters(rng *rand.Rand, prefix string, largeParts int) (workers []worker) {
	for _, bucket := range bucketNames() {
		w := &objectWriter{cluster: c, rng: fork(rng), prefix: bucket + "/" + prefix, largeParts: largeParts, current: map[string]string{}}
		workers = append(workers, w.step)
	}
	return workers
}

func (w *objectWriter) step(ctx context.Context) error {
	w.steps++
	key := fmt.Sprint(w.prefix, w.rng.IntN(6))
	switch {
	case w.steps%8 == 0:
		return w.upload(ctx, fmt.Sprint(w.prefix, "upload", w.steps))
	case w.steps%3 == 0 && len(w.noncurrent) > 0:
		version := w.noncurrent[0]
		w.noncurrent = w.noncurrent[1:]
		_, err := w.change(ctx, http.MethodDelete, version, nil, version, absent)
		return err
	case w.steps%5 == 0:
		_, err := w.change(ctx, http.MethodDelete, key, nil, key, absent)
		return err
	}
	content := randomContent(w.rng)
	r, err := w.change(ctx, http.MethodPut, key, content, key, valueOf(content))
	if err != nil || !strings.HasPrefix(key, "versioned/") {
		return err
	}
	if old, ok := w.current[key]; ok {
		w.noncurrent = append(w.noncurrent, old)
	}
	w.current[key] = key + "?versionId=" + r.header.Get("X-Amz-Version-Id")
	w.acknowledge(w.current[key], valueOf(content))
	return nil
}

// change sends a request that gives an item a new value.
func (w *objectWriter) change(ctx context.Context, method, target string, body []byte, item, value string) (response, error) {
	w.attempt(item, value)
	r, err := w.call(ctx, method, target, body)
	if err == nil {
		w.acknowledge(item, value)
	}
	return r, err
}

// upload makes a multipart upload to a new key. The upload is an item too, whose value is the content of its parts.
func (w *objectWriter) upload(ctx context.Context, key string) error {
	r, err := w.call(ctx, http.MethodPost, key+"?uploads=", nil)
	if err != nil {
		return err
	}
	var created struct {
		ID string `xml:"UploadId"`
	}
	if err := xml.Unmarshal(r.body, &created); err != nil {
		return err
	}
	upload, bodies := key+"?uploadId="+created.ID, [][]byte{randomContent(w.rng)}
	w.acknowledge(upload, valueOf(nil))
	if w.largeParts > 0 {
		w.largeParts--
		bodies = [][]byte{randomBytes(w.rng, 5<<20), bodies[0]}
	}
	var content []byte
	var list partList
	for i, body := range bodies {
		content = append(content, body...)
		r, err := w.change(ctx, http.MethodPut, fmt.Sprint(upload, "&partNumber=", i+1), body, upload, valueOf(content))
		if err != nil {
			return err
		}
		list.Part = append(list.Part, part{i + 1, r.header.Get("ETag")})
	}
	w.attempt(key, valueOf(content))
	if err := w.complete(ctx, upload, list); err != nil {
		return err
	}
	w.acknowledge(key, valueOf(content))
	return nil
}

type part struct {
	PartNumber int
	ETag       string
}

type partList struct{ Part []part }

func (c *cluster) complete(ctx context.Context, upload string, list partList) error {
	var body bytes.Buffer
	if err := xml.NewEncoder(&body).EncodeElement(list, xml.StartElement{Name: xml.Name{Local: "CompleteMultipartUpload"}}); err != nil {
		return err
	}
	r, err := c.call(ctx, http.MethodPost, upload, body.Bytes())
	if err == nil && bytes.Contains(r.body, []byte("<Error>")) { // A slow completion reports its failure with the status 200.
		err = fmt.Errorf("POST %s: %s", upload, r.body)
	}
	return err
}

// readObject returns the value of an object or a version.
func (c *cluster) readObject(ctx context.Context, item string) (string, error) {
	r, err := c.call(ctx, http.MethodGet, item, nil)
	if r.status == http.StatusNotFound {
		return absent, err
	}
	return valueOf(r.body), err
}

// readUpload returns the value of an upload. S3 cannot read parts, so readUpload first completes an open upload.
func (c *cluster) readUpload(ctx context.Context, upload string) (string, error) {
	r, err := c.call(ctx, http.MethodGet, upload, nil)
	if err != nil {
		return "", err
	}
	if r.status == http.StatusOK {
		var list partList
		if err := xml.Unmarshal(r.body, &list); err != nil || len(list.Part) == 0 {
			return valueOf(nil), err
		}
		if err := c.complete(ctx, upload, list); err != nil {
			return "", err
		}
	}
	key, _, _ := strings.Cut(upload, "?")
	return c.readObject(ctx, key)
}

// listObjects returns the items of the objects in a bucket, which must fit on one page.
func (c *cluster) listObjects(ctx context.Context, bucket string) (map[string]bool, error) {
	r, err := c.call(ctx, http.MethodGet, bucket+"?list-type=2", nil)
	if err != nil {
		return nil, err
	}
	var page struct {
		Keys []string `xml:"Contents>Key"`
	}
	err = xml.Unmarshal(r.body, &page)
	items := map[string]bool{}
	for _, key := range page.Keys {
		items[bucket+"/"+key] = true
	}
	return items, err
}
