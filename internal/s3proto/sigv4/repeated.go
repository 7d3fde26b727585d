package sigv4

import (
	"maps"
	"net/http"
	"slices"
	"strings"
)

// JoinAmzHeaders returns h with the lines of each repeated x-amz-* header joined by commas. It does
// not modify h.
//
// A signature covers the joined value. If a handler read only the first line, the holder of a request
// that is signed for the copy source "b/x,y" could split that header and copy "b/x".
func JoinAmzHeaders(h http.Header) http.Header {
	return joinRepeated(h, func(name string) bool { return strings.HasPrefix(name, "X-Amz-") })
}

// JoinSignedHeaders is like [JoinAmzHeaders] for all headers that a version 4 claim lists as signed.
func (c *Claim) JoinSignedHeaders(h http.Header) http.Header {
	return joinRepeated(h, func(name string) bool { return slices.Contains(c.headers, strings.ToLower(name)) })
}

// joinRepeated joins the lines of the selected headers. It copies h only if a header changes.
func joinRepeated(h http.Header, selected func(name string) bool) http.Header {
	var out http.Header
	for name, values := range h {
		if len(values) < 2 || !selected(name) {
			continue
		}
		if out == nil {
			out = maps.Clone(h)
		}
		out[name] = []string{joined(h, name)}
	}
	if out == nil {
		return h
	}
	return out
}
