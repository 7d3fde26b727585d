package console

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// contentHandlers sends the content of objects.
type contentHandlers struct {
	policy *policy
}

func (h *contentHandlers) route(rt *router) {
	rt.stream("GET /buckets/download", h.downloadObject)
	rt.stream("GET /buckets/image", h.serveImage)
	rt.stream("GET /buckets/archive", h.downloadFolder)
	rt.download("/buckets/archive", h.downloadSelection)
}

// Stored content reaches the browser in three ways, and none of them uses the stored content type:
//
//  1. A download has the type application/octet-stream or application/zip, so it is neither rendered nor accepted as a script.
//  2. An image is served only if its first bytes are those of a raster format, and with that format's type.
//  3. Text, including HTML and SVG, is escaped into the object's page.
//
// The first two responses also have storedContentPolicy, which gives them an origin of their own.
const storedContentPolicy = "default-src 'none'; sandbox; frame-ancestors 'none'"

const (
	maxPreviewText  = 64 << 10
	maxPreviewImage = 32 << 20
)

var rasterTypes = []string{"image/png", "image/jpeg", "image/gif", "image/webp"}

// rasterType returns the type of the raster image that starts with the given bytes, or "" for other content.
func rasterType(head []byte) string {
	if t := http.DetectContentType(head); slices.Contains(rasterTypes, t) {
		return t
	}
	if len(head) >= 12 && string(head[4:12]) == "ftypavif" {
		return "image/avif"
	}
	return ""
}

// objectPreview is what the page shows of an object's content. At most one of Image, Text, Reason and Err is set.
type objectPreview struct {
	Image     bool
	Text      string
	Truncated bool   // Truncated reports that Text holds only the beginning of the object.
	Reason    string // Reason says why there is no preview.
	Err       error
}

func previewObject(t *transfer, obj content) (objectPreview, error) {
	info := obj.Info()
	if info.Encryption.Customer {
		return objectPreview{Reason: "The object is encrypted with a customer's key (SSE-C). Only an S3 client that has the key can read it."}, nil
	}
	head, err := readHead(obj, maxPreviewText)
	if err != nil {
		return objectPreview{}, err
	}
	preview := previewOf(head, info.Size)
	text, err := t.pace(strings.NewReader(preview.Text), int64(len(preview.Text)))
	if err == nil {
		t.result.Sent, err = io.Copy(io.Discard, text)
	}
	return preview, err
}

// readHead returns the first n bytes of an object, or all bytes of a shorter object.
func readHead(obj content, n int64) ([]byte, error) {
	head := make([]byte, min(n, obj.Info().Size))
	if len(head) == 0 {
		return head, nil
	}
	r := obj.Range(0, int64(len(head)))
	defer r.Close()
	_, err := io.ReadFull(r, head)
	return head, err
}

// previewOf returns the preview of content that starts with the given bytes and has the given size.
func previewOf(head []byte, size int64) objectPreview {
	switch image := rasterType(head) != ""; {
	case size == 0:
		return objectPreview{Reason: "The object is empty."}
	case image && size > maxPreviewImage:
		return objectPreview{Reason: "The image is larger than " + formatSize(maxPreviewImage) + ". Download it to see it."}
	case image:
		return objectPreview{Image: true}
	}
	truncated := int64(len(head)) < size
	for cut := 1; truncated && cut < utf8.UTFMax && len(head) > 1 && !utf8.Valid(head); cut++ {
		head = head[:len(head)-1] // The limit may have split a character.
	}
	if !utf8.Valid(head) || bytes.IndexByte(head, 0) >= 0 {
		return objectPreview{Reason: "The console previews UTF-8 text and PNG, JPEG, GIF, WebP and AVIF images. Download the object to open it."}
	}
	return objectPreview{Text: string(head), Truncated: truncated}
}

func (h *contentHandlers) downloadObject(w http.ResponseWriter, r *http.Request) error {
	ref, err := parseObjectRef(r)
	if err != nil {
		return err
	}
	return h.policy.read(r, ref, peer.Options{}, func(t *transfer, obj content) error {
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("Content-Disposition", attachment(downloadName(ref.Key)))
		return h.sendContent(w, r, t, ref, obj)
	})
}

// attachment returns the Content-Disposition header that saves a file under a name. Browsers decode percent signs and
// MIME words such as "=?utf-8?q?a?=" in a plain filename parameter, so such a name needs the extended parameter.
func attachment(name string) string {
	if strings.Contains(name, "%") || strings.Contains(name, "=?") {
		return "attachment; filename*=utf-8''" + strings.ReplaceAll(url.QueryEscape(name), "+", "%20")
	}
	return mime.FormatMediaType("attachment", map[string]string{"filename": name})
}

// downloadName returns the name under which the browser saves an object: the last part of the key, without
// the characters that could select another folder or disguise the file's extension.
func downloadName(key string) string {
	_, name := splitKey(strings.TrimRight(key, "/"))
	name = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) || strings.ContainsRune(`\:"`, r) {
			return '_'
		}
		return r
	}, name)
	return cmp.Or(strings.TrimRight(name, ". "), "download")
}

func (h *contentHandlers) serveImage(w http.ResponseWriter, r *http.Request) error {
	ref, err := parseObjectRef(r)
	if err != nil {
		return err
	}
	return h.policy.read(r, ref, peer.Options{}, func(t *transfer, obj content) error {
		head, err := readHead(obj, 512)
		if err != nil {
			return err
		}
		format := rasterType(head)
		if format == "" {
			return invalidf("the object is not a PNG, JPEG, GIF, WebP or AVIF image")
		}
		w.Header().Set("Content-Type", format)
		return h.sendContent(w, r, t, ref, obj)
	})
}

// sendContent sends an object, or the one range that the request asks for. If a read fails after the
// first byte, the caller must abort the response.
func (h *contentHandlers) sendContent(w http.ResponseWriter, r *http.Request, t *transfer, ref objectRef, obj content) error {
	respond := func(status int) {
		t.result.Status = status
		w.WriteHeader(status)
	}
	header, info := w.Header(), obj.Info()
	etag := objmeta.Quoted(contentTag(info.Written, info.Size))
	header.Set("Content-Security-Policy", storedContentPolicy)
	header.Set("Accept-Ranges", "bytes")
	header.Set("ETag", etag)
	from, length, status := int64(0), info.Size, http.StatusOK
	// A resumed download must not continue with different content. Clients send the expected tag in If-Match
	// or If-Range.
	if match := r.Header.Get("If-Match"); match != "" && match != "*" && !strings.Contains(match, etag) {
		respond(http.StatusPreconditionFailed)
		return nil
	}
	if resumed := r.Header.Get("If-Range"); resumed == "" || resumed == etag {
		wanted, err := objmeta.ParseRange(r.Header.Get("Range"))
		if wanted != nil {
			from, length, err = wanted.Resolve(header, &info, nil)
		}
		if err != nil {
			respond(http.StatusRequestedRangeNotSatisfiable)
			return nil
		}
		if header.Get("Content-Range") != "" {
			status = http.StatusPartialContent
		}
	}
	header.Set("Content-Length", strconv.FormatInt(length, 10))
	if r.Method == http.MethodHead || length == 0 {
		respond(status)
		return nil
	}
	body := obj.Range(from, length)
	defer body.Close()
	paced, err := t.pace(body, length)
	if err != nil {
		return err
	}
	buffered := bufio.NewReader(h.policy.whileAllowed(r.Context(), ref.queryOn("GetObject", info), paced))
	if _, err := buffered.Peek(1); err != nil { // Until the header is sent, an error can still be explained.
		return err
	}
	respond(status)
	t.result.Sent, err = io.Copy(w, buffered)
	return err
}
