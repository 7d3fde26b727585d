package accesslog

import (
	"cmp"
	"crypto/tls"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
)

// Limits on the strings that the client supplies, in bytes before escaping. Longer texts are cut.
const (
	maxPath   = 3*foci.MaxKeyLen + 128 // maxPath is large enough for a bucket name and an escaped key.
	maxQuery  = 8192                   // maxQuery is large enough for a presigned URL with a session token.
	maxHeader = 1024
	maxWord   = 256
)

// event is the subject of one line: a request, the source of a copy, or one key of a DeleteObjects request.
type event struct {
	req   *request.Request
	began time.Time

	bucket, key, version string
	// operation is set if the event is only one part of a request. The line then has no URI and no sizes.
	operation string
	site      bool // site reports whether the request was for a website.
	status    int
	fault     *s3err.Fault // fault is nil after a success.
	transfer  *Transfer    // transfer is nil for a request of the gateway.
}

// appendTo appends the event's line, which has the 26 fields of AWS's log format.
func (e *event) appendTo(b []byte) []byte {
	r := e.req
	b = appendWord(append(b, iam.OwnerID...), e.bucket)
	b = e.began.UTC().AppendFormat(b, " [02/Jan/2006:15:04:05 +0000] ")
	if addr := r.ClientAddr(); addr.IsValid() {
		b = addr.AppendTo(b)
	} else {
		b = append(b, '-')
	}
	b = appendRequester(append(b, ' '), r)
	b = appendWord(b, r.ID)
	b = e.appendOperation(append(b, ' '))
	b = appendKey(append(b, ' '), e.key)
	b = e.appendURI(append(b, ' '))
	b = appendNumber(b, int64(e.status))
	code := ""
	sent, size := e.sizes()
	if e.fault != nil && e.fault.Status != http.StatusNotModified {
		code = e.fault.Code
	}
	b = appendNumber(appendNumber(appendWord(b, code), sent), size)
	b = appendNumber(b, time.Since(e.began).Milliseconds())
	b = append(b, ` - "`...) // The turn-around time is not measured.
	b = appendQuery(b, clip(withoutUser(header(r.Sent.Header, "Referer")), maxHeader), quotedChars)
	b = append(b, `" "`...)
	b = quotedChars.append(b, clip(header(r.Sent.Header, "User-Agent"), maxHeader))
	b = appendWord(append(b, '"'), redact(clip(e.version, maxWord), pathSecrets))
	b = append(b, " -"...) // Responses have no host ID.
	return append(appendConnection(b, r), " - -\n"...)
}

// sizes returns the bytes that were sent and the size of the object. An unknown number is -1.
func (e *event) sizes() (sent, size int64) {
	switch {
	case e.transfer != nil:
		return cmp.Or(e.transfer.Sent, -1), e.transfer.Size
	case e.operation != "":
		return -1, -1
	case e.status >= http.StatusMultipleChoices:
		return cmp.Or(e.req.W.Sent, -1), -1
	}
	return cmp.Or(e.req.W.Sent, -1), objectSize(e.req)
}

// appendConnection appends the signature version, the cipher suite, the authentication type, the host and the TLS version.
func appendConnection(b []byte, r *request.Request) []byte {
	var signature, place, cipher, version string
	if c := r.Claim; c != nil && c.AccessKey != "" {
		signature, place = "SigV4", "AuthHeader"
		if c.Version2 {
			signature = "SigV2"
		}
		if c.Presigned {
			place = "QueryString"
		}
	}
	if state := r.HTTP.TLS; state != nil {
		cipher, version = cipherNames[state.CipherSuite], tlsNames[state.Version]
	}
	for _, word := range [...]string{signature, cipher, place, r.Sent.Host, version} {
		b = appendWord(b, word)
	}
	return b
}

// appendRequester appends the ARN of the client. An unverified access key is left out, because it proves nothing, and
// could be a secret that was entered in the wrong field.
func appendRequester(b []byte, r *request.Request) []byte {
	c := r.Client
	if !r.Verified || c == nil || c.Name == "" {
		return append(b, '-')
	}
	return wordChars.append(append(b, requesterKind(c)...), requesterName(c))
}

func requesterKind(c *account.Client) string {
	switch {
	case c.Role() != "":
		return "arn:aws:sts::" + iam.AccountID + ":assumed-role/"
	case c.Identity.Provider != "":
		return "arn:aws:sts::" + iam.AccountID + ":federated-user/"
	}
	return "arn:aws:iam::" + iam.AccountID + ":user/"
}

func requesterName(c *account.Client) string {
	if role := c.Role(); role != "" {
		return role + "/" + c.Identity.Owner()
	}
	return cmp.Or(c.Identity.Owner(), c.Name)
}

func (e *event) appendOperation(b []byte) []byte {
	if e.operation != "" {
		return append(b, e.operation...)
	}
	if e.site {
		return append(wordChars.append(append(b, "WEBSITE."...), clip(e.req.Sent.Method, maxWord)), ".OBJECT"...)
	}
	if op := e.req.Op; op != nil && operationNames[op.Name] != "" {
		return append(b, operationNames[op.Name]...)
	}
	b = wordChars.append(append(b, "REST."...), clip(e.req.Sent.Method, maxWord))
	if e.key == "" {
		return append(b, ".BUCKET"...)
	}
	return append(b, ".OBJECT"...)
}

func appendKey(b []byte, key string) []byte {
	switch key {
	case "":
		return append(b, '-')
	case "-":
		return append(b, "%2D"...)
	}
	return keyChars.append(b, redact(clip(key, foci.MaxKeyLen), pathSecrets))
}

func (e *event) appendURI(b []byte) []byte {
	if e.operation != "" { // The URI of a copy would reveal a key of another bucket.
		return append(b, `"-"`...)
	}
	r := e.req.Sent
	b = uriChars.append(append(b, '"'), clip(r.Method, maxWord))
	b = uriChars.append(append(b, ' '), redact(clip(r.URL.EscapedPath(), maxPath), pathSecrets))
	if r.URL.RawQuery != "" {
		b = appendQuery(append(b, '?'), clip(r.URL.RawQuery, maxQuery), uriChars)
	}
	b = uriChars.append(append(b, ' '), clip(r.Proto, maxWord))
	return append(b, '"')
}

// objectSize returns the size of the object or the part that a successful request has read or written, or -1.
func objectSize(r *request.Request) int64 {
	var text string
	switch response := r.W.Header(); r.Operation() {
	case "GetObject", "HeadObject":
		_, total, _ := strings.Cut(response.Get("Content-Range"), "/")
		text = cmp.Or(total, response.Get("Content-Length"))
	case "PutObject":
		text = response.Get("X-Amz-Object-Size")
	case "UploadPart":
		if r.Claim == nil || !r.Claim.Streams() {
			return r.Sent.ContentLength
		}
		text = r.HTTP.Header.Get("X-Amz-Decoded-Content-Length")
	default:
		return -1
	}
	size, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return -1
	}
	return size
}

// header returns the first value of a header, or "-". name is in canonical form.
func header(h http.Header, name string) string {
	if values := h[name]; len(values) > 0 && values[0] != "" {
		return values[0]
	}
	return "-"
}

// appendWord appends a space and a field without quotes.
func appendWord(b []byte, text string) []byte {
	if text == "" {
		return append(b, " -"...)
	}
	return wordChars.append(append(b, ' '), clip(text, maxWord))
}

// appendNumber appends a space and a number. A negative number is unknown.
func appendNumber(b []byte, n int64) []byte {
	if n < 0 {
		return append(b, " -"...)
	}
	return strconv.AppendInt(append(b, ' '), n, 10)
}

func clip(text string, limit int) string { return text[:min(len(text), limit)] }

// operationNames maps each S3 operation to its name in a log, such as REST.GET.OBJECT.
var operationNames = func() map[string]string {
	// AWS derives most names from the query parameter that selects the operation. These are the exceptions.
	resources := map[string]string{
		"list-type=2": "BUCKET", "logging": "LOGGING_STATUS", "policy": "BUCKETPOLICY", "policyStatus": "POLICY_STATUS",
		"publicAccessBlock": "PUBLIC_ACCESS_BLOCK", "ownershipControls": "OWNERSHIP_CONTROLS", "versions": "BUCKETVERSIONS",
		"object-lock": "OBJECT_LOCK_CONFIGURATION", "delete": "MULTI_OBJECT_DELETE", "uploadId": "UPLOAD", "attributes": "OBJECT_ATTRIBUTES",
	}
	names := map[string]string{}
	for _, op := range s3op.All {
		parameter, _, _ := strings.Cut(op.Query, "&")
		resource := cmp.Or(resources[parameter], strings.ToUpper(strings.ReplaceAll(parameter, "-", "_")), "BUCKET")
		switch {
		case op.Level == s3op.Object && parameter == "", op.Name == "PostObject":
			resource = "OBJECT"
		case op.Level == s3op.Object && parameter == "tagging":
			resource = "OBJECT_TAGGING"
		case op.Method == http.MethodPut && parameter == "uploadId":
			resource = "PART"
		}
		method := op.Method
		if op.Header == request.CopySourceHeader {
			method = "COPY"
		}
		names[op.Name] = "REST." + method + "." + resource
	}
	return names
}()

var tlsNames = map[uint16]string{tls.VersionTLS12: "TLSv1.2", tls.VersionTLS13: "TLSv1.3"}

// cipherNames holds OpenSSL's names for the cipher suites. AWS uses those names in its logs.
var cipherNames = func() map[uint16]string {
	openSSL := strings.NewReplacer("TLS_", "", "_WITH_", "-", "AES_", "AES", "_CBC", "", "POLY1305_SHA256", "POLY1305", "_", "-")
	names := map[uint16]string{}
	for _, suite := range tls.CipherSuites() {
		names[suite.ID] = suite.Name
		if strings.Contains(suite.Name, "_WITH_") { // The suites of TLS 1.3 have only one name.
			names[suite.ID] = openSSL.Replace(suite.Name)
		}
	}
	return names
}()
