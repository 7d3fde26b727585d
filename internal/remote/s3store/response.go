package s3store

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// maxDocument limits a response that is not an object's content, in bytes. A page of 1,000 long keys is much smaller.
const maxDocument = 16 << 20

// inspect reads and validates a successful response, unless its body is an object's content. It gives an error
// document an error status.
func inspect(req *http.Request, res *http.Response) error {
	if res.StatusCode == http.StatusNotFound {
		return checkNotFound(req, res)
	}
	if res.StatusCode/100 != 2 || req.Method == http.MethodHead {
		return nil
	}
	pages, _ := req.Context().Value(pagerKey{}).(*pager)
	query := req.URL.Query()
	isPage := pages != nil && (query.Has("list-type") || query.Has("versions"))
	if !isPage && isObject(req, res) { // An object can have any content, including an error document.
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, maxDocument+1))
	if err != nil {
		return err
	}
	if len(body) > maxDocument {
		return fmt.Errorf("the response is longer than %d MiB", maxDocument>>20)
	}
	_ = res.Body.Close() // The body has been read.
	res.Body = io.NopCloser(bytes.NewReader(body))
	switch root := RootElement(body); {
	case root == "Error":
		res.StatusCode = statusOf(element(body, "Code"))
		res.Status = http.StatusText(res.StatusCode)
	case isPage:
		return pages.accept(root, body, query)
	case root == "ListBucketResult" && len(query) > 0 && !query.Has("list-type") && !query.Has("prefix"):
		// The store has ignored a subresource, as rclone does with each one that it does not know.
		res.StatusCode, res.Status = http.StatusNotImplemented, http.StatusText(http.StatusNotImplemented)
		res.Body = io.NopCloser(strings.NewReader("<Error><Code>" + ignoredSubresource + "</Code><Message>the store has listed the bucket instead</Message></Error>"))
	case root == "html" || root == "HTML":
		return fmt.Errorf("the response is a web page, so the address does not lead to an S3 store")
	}
	return nil
}

// ignoredSubresource is the error code for a listing that arrives in place of a bucket's setting.
const ignoredSubresource = "IgnoredSubresource"

// isObject reports whether a response has the content or the headers of an object, which always has a modification time.
func isObject(req *http.Request, res *http.Response) bool {
	return (req.Method == http.MethodGet || req.Method == http.MethodHead) && res.StatusCode/100 == 2 && res.Header.Get("Last-Modified") != ""
}

// errForeignNotFound has the class [Down].
var errForeignNotFound = errors.New("the response has the status 404 but is not an S3 error, so either a proxy cannot reach the store or the address is wrong")

// checkNotFound fails unless a response with the status 404 comes from an S3 store. A proxy sends that status while the store
// restarts, and minio-go would conclude that the key does not exist.
func checkNotFound(req *http.Request, res *http.Response) error {
	if res.Header.Get("X-Amz-Request-Id") != "" {
		return nil
	}
	if req.Method == http.MethodHead { // The response has no body, and some stores send no header of their own.
		if kind := res.Header.Get("Content-Type"); strings.HasPrefix(kind, "text/plain") || strings.HasPrefix(kind, "text/html") {
			return errForeignNotFound
		}
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, maxDocument))
	if err != nil {
		return err
	}
	_ = res.Body.Close() // The body has been read.
	res.Body = io.NopCloser(bytes.NewReader(body))
	// Garage reports these two missing settings without a body. No decision about an object depends on them.
	isBare := len(body) == 0 && (req.URL.Query().Has("cors") || req.URL.Query().Has("lifecycle"))
	if RootElement(body) != "Error" && !isBare {
		return errForeignNotFound
	}
	return nil
}

// statusOf returns the status for an error code that arrived with the status 200. An unknown code counts as a
// failure of the store, so the request is retried.
func statusOf(code string) int {
	switch code {
	case "SlowDown":
		return http.StatusServiceUnavailable
	case "PreconditionFailed":
		return http.StatusPreconditionFailed
	case "ConditionalRequestConflict":
		return http.StatusConflict
	case "AccessDenied":
		return http.StatusForbidden
	case "NoSuchKey", "NoSuchVersion", "NoSuchUpload", "NoSuchBucket":
		return http.StatusNotFound
	case "InvalidPart", "InvalidPartOrder", "EntityTooSmall", "EntityTooLarge", "BadDigest", "InvalidRequest", "InvalidArgument":
		return http.StatusBadRequest
	}
	return http.StatusInternalServerError
}

// RootElement returns the name of a document's first element, or "" if the text is not XML.
func RootElement(text []byte) string {
	if len(text) == 0 {
		return ""
	}
	d := xml.NewDecoder(bytes.NewReader(text))
	for {
		token, err := d.RawToken()
		if err != nil {
			return ""
		}
		if start, ok := token.(xml.StartElement); ok {
			return start.Name.Local
		}
	}
}

// element returns the text of the first element with the given name, or "". It is much faster than parsing the
// whole document. Keys cannot imitate an element, because they are URL-encoded or escaped.
func element(document []byte, name string) (text string) {
	if i := bytes.Index(document, []byte("<"+name+">")); i >= 0 {
		_ = xml.Unmarshal(document[i:], &text) // A malformed element counts as missing.
	}
	return text
}
