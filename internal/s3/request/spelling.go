package request

import (
	"net/http"
	"strings"
)

// spellingWriter sends header names with the same capitalization as AWS. HTTP ignores the case of these names, but some
// clients do not: samtools searches a response for "ETag:".
//
// Handlers and the access log use a separate header map with canonical names, because the methods of [http.Header]
// find no other names. That map reaches the client only through WriteHeader.
type spellingWriter struct {
	http.ResponseWriter
	canonical http.Header
}

// Header implements [http.ResponseWriter].
func (w *spellingWriter) Header() http.Header { return w.canonical }

// WriteHeader implements [http.ResponseWriter].
func (w *spellingWriter) WriteHeader(status int) {
	sent := w.ResponseWriter.Header()
	for name, values := range w.canonical {
		sent[awsSpelling(name)] = values
	}
	w.ResponseWriter.WriteHeader(status)
}

// awsSpelling converts the canonical name of a response header.
func awsSpelling(name string) string {
	switch name {
	case "Etag":
		return "ETag"
	case "X-Amz-Request-Id": // Every response has this header and the next, and ToLower would allocate.
		return "x-amz-request-id"
	case "X-Amz-Id-2":
		return "x-amz-id-2"
	case "X-Amzn-Requestid":
		return "x-amzn-RequestId"
	case SSEHeader + "-Customer-Key-Md5":
		return "x-amz-server-side-encryption-customer-key-MD5"
	}
	if strings.HasPrefix(name, "X-Amz-") {
		return strings.ToLower(name)
	}
	return name
}
