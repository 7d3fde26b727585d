package s3op

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Many SDKs put the bucket into the host name. If the gateway does not know that host, it takes the first segment of
// the key for the bucket. An upload then looks like CreateBucket, and a listing like ListBuckets. After a successful
// response, the client could delete its only copy of a file that was never stored, so [Operation.CheckIntent] looks for
// signs that the client meant another call.

// OtherCall returns the given error with a message that explains addressing. The reason is a complete sentence.
func OtherCall(f *s3err.Fault, reason string) *s3err.Fault {
	return f.With("%s If the client puts the bucket into the host name, switch the client to path-style addressing, or set s3.domain on the server.", reason)
}

var (
	// selectors maps each query parameter that selects an operation to those operations.
	selectors = map[string][]*Operation{}
	byName    = map[string]*Operation{}
)

func init() {
	for i := range All {
		o := &All[i]
		byName[o.Name] = o
		if name, _, _ := strings.Cut(o.Query, "&"); name != "" && !strings.Contains(name, "=") {
			selectors[name] = append(selectors[name], o)
		}
	}
}

var (
	// listingParameters belong only to the listings of a bucket. The list omits max-keys, which some clients add to ListBuckets.
	listingParameters = []string{"list-type", "delimiter", "marker", "start-after", "encoding-type", "fetch-owner"}
	// objectParameters belong only to the calls on an object, as do the parameters response-*.
	objectParameters = []string{"versionId", "partNumber", "uploadId"}

	downloadHeaders = []string{"Range", "If-Match", "X-Amz-Checksum-Mode"}
	// objectHeaders maps each call on a bucket to a list of header prefixes. Those headers belong only to the
	// corresponding call on an object. Content-MD5, Cache-Control and Expect are omitted, because some clients add them
	// to every request.
	objectHeaders = map[string][]string{
		"ListObjects":  downloadHeaders,
		"HeadBucket":   downloadHeaders,
		"DeleteBucket": {"X-Amz-Bypass-Governance-Retention"},
		"CreateBucket": {
			"X-Amz-Meta-", "X-Amz-Storage-Class", "X-Amz-Tagging", "X-Amz-Website-Redirect-Location", "X-Amz-Server-Side-Encryption",
			"X-Amz-Copy-Source", "Content-Disposition", "Content-Language", "Expires",
		},
	}
	// checksumHeaders indicate an upload if the request has no body, because an empty CreateBucket has no use for a checksum.
	checksumHeaders = []string{"X-Amz-Checksum-", "X-Amz-Sdk-Checksum-Algorithm", "X-Amz-Trailer"}
	// defaultTypes are the content types that HTTP libraries and SDKs give to a request without a body.
	defaultTypes = []string{
		"", "application/xml", "text/xml", "application/json", "text/plain", "application/octet-stream", "binary/octet-stream",
		"application/x-www-form-urlencoded",
	}
)

// CheckIntent fails if a parameter, a header or the presence of a body shows that the client meant another operation.
// It accepts all other fields that the operation ignores.
func (o *Operation) CheckIntent(r *http.Request, query url.Values) error {
	reason := func(field string) string {
		return fmt.Sprintf("The request's path and method select %s, which does not take %s.", o.Name, field)
	}
	for name, values := range query {
		switch {
		case o.isForeignSelector(name, values[0]) && !o.reads():
			// For example, "DELETE /bucket/key?acl" must not delete the object.
			return OtherCall(NotAllowed(o.Method, strings.ToUpper(name)), reason("the parameter "+name))
		case o.isForeignSelector(name, values[0]), o.isForeignParameter(name, values[0]):
			return OtherCall(s3err.InvalidArgument, reason(fmt.Sprintf("the parameter %.60q", name)))
		}
	}
	if meant := byName[query.Get("x-id")]; meant != nil && !o.canServe(meant) {
		return OtherCall(s3err.InvalidArgument, fmt.Sprintf("The request's x-id parameter names %s, but its path and method select %s.", meant.Name, o.Name))
	}
	if name := o.foreignHeader(r); name != "" {
		return OtherCall(s3err.InvalidArgument, reason(fmt.Sprintf("the header %.60q", strings.ToLower(name))))
	}
	if (o.Header != "" || o.Name == "DeleteBucket") && hasBody(r) { // A copy would discard the body.
		return OtherCall(s3err.InvalidRequest, reason("a body"))
	}
	return nil
}

func (o *Operation) reads() bool { return o.Method == http.MethodGet || o.Method == http.MethodHead }

// canServe reports whether o does what a client expects of the operation that the SDK has named. Applications turn the
// URL of a read into a HEAD request, and the URL of an upload into a copy.
func (o *Operation) canServe(meant *Operation) bool {
	isVariant := o.Method == http.MethodHead && meant.reads() || o.Header != "" && meant.Method == o.Method
	return meant == o || meant.Level == o.Level && isVariant
}

// isForeignSelector reports whether a parameter selects another operation.
func (o *Operation) isForeignSelector(name, value string) bool {
	switch others := selectors[name]; {
	case others == nil, slices.Contains(strings.Split(o.Query, "&"), name):
		return false
	case o.reads() && value != "": // Applications add parameters such as session=ID to the URLs of downloads.
		return false
	case o.Method == http.MethodHead: // Clients probe a subresource with HEAD.
		return !slices.ContainsFunc(others, o.canServe)
	}
	return true
}

// isForeignParameter reports whether a parameter belongs to another kind of resource.
func (o *Operation) isForeignParameter(name, value string) bool {
	switch {
	case o.Level == Object:
		return name == "list-type"
	case o.Level == Service && slices.Contains(listingParameters, name):
		return true
	}
	return value != "" && (slices.Contains(objectParameters, name) || strings.HasPrefix(name, "response-"))
}

// foreignHeader returns the name of a header that belongs to a call on an object, or "".
func (o *Operation) foreignHeader(r *http.Request) string {
	prefixes := objectHeaders[o.Name]
	if prefixes == nil {
		return ""
	}
	if o.Name == "CreateBucket" && !hasBody(r) {
		mediaType, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";")
		if !slices.Contains(defaultTypes, strings.ToLower(strings.TrimSpace(mediaType))) {
			return "Content-Type"
		}
		prefixes = slices.Concat(prefixes, checksumHeaders)
	}
	for name, values := range r.Header {
		if values[0] != "" && slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			return name
		}
	}
	return ""
}

// hasBody reports whether a request announces content. The framing of an empty chunked upload does not count.
func hasBody(r *http.Request) bool {
	if length := r.Header.Get("X-Amz-Decoded-Content-Length"); length != "" {
		return length != "0"
	}
	return r.ContentLength > 0
}
