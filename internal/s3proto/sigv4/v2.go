package sigv4

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
)

// prefixV2 begins an Authorization header of signature version 2.
const prefixV2 = "AWS "

// subresources holds the query parameters that a version 2 signature must cover.
//
// The set includes every parameter that selects an operation, although clients leave newer parameters, such as
// "retention", out of their signatures. If the set omitted them, the holder of a URL for PutObject could append
// "&retention" and call another operation.
var subresources = func() map[string]bool {
	all := map[string]bool{}
	for name := range strings.FieldsSeq(`partNumber versionId select-type storageClass defaultObjectAcl
		response-cache-control response-content-disposition response-content-encoding
		response-content-language response-content-type response-expires`) {
		all[name] = true
	}
	for _, op := range s3op.All {
		name, _, _ := strings.Cut(op.Query, "&")
		// list-type and x-id are left out, because no client signs them. list-type=2 changes only the format of a
		// listing, and x-id selects only operations that are not implemented.
		if name != "" && name != "list-type=2" && !strings.HasPrefix(name, "x-id=") {
			name, _, _ = strings.Cut(name, "=")
			all[name] = true
		}
	}
	return all
}()

// IsV2 reports whether a request claims a signature of version 2.
func IsV2(h http.Header, query url.Values) bool {
	if header := h.Get("Authorization"); header != "" {
		return strings.HasPrefix(header, prefixV2)
	}
	return presignedV2(query) && !query.Has("X-Amz-Algorithm")
}

// ParseV2 is [Parse] for a request for which [IsV2] is true. The headers of r must be the result of
// [MergeQuery]. hostBucket is the bucket that the Host header names, or "" for a path-style request.
func ParseV2(r *http.Request, query url.Values, hostBucket string, now time.Time) (*Claim, error) {
	c := &Claim{Version2: true, Presigned: r.Header.Get("Authorization") == ""}
	var date string
	var err error
	if c.Presigned {
		date, err = c.parseQueryV2(query, now)
	} else {
		date, err = c.parseHeaderV2(r.Header, query, now)
	}
	if err != nil {
		return nil, err
	}
	c.Token = joined(r.Header, TokenHeader)
	if err := c.parsePayloadV2(r.Header); err != nil {
		return nil, err
	}
	parameters, err := canonicalSubresources(query)
	if err != nil {
		return nil, err
	}
	head := r.Method + "\n" + joined(r.Header, "Content-Md5") + "\n" + joined(r.Header, "Content-Type") + "\n" + date + "\n" + amzHeaders(r.Header)
	for _, path := range signedPaths(r.URL, hostBucket) {
		for _, form := range slices.Compact([]string{parameters, withEmptyValues(parameters, r.URL.RawQuery)}) {
			c.textsV2 = append(c.textsV2, head+path+form)
		}
	}
	return c, nil
}

// CheckCoverage refuses a URL with a version 2 signature if the URL's holder could change the operation's result by
// changing something that is not signed. The headers must be the result of [MergeQuery].
//
// The holder can also remove an unsigned parameter, so the parameters of the received request prove nothing: a
// listing without a prefix may have been signed with a prefix. A signature in a header is exempt, because the client
// that sends it has the secret.
func (c *Claim) CheckCoverage(op *s3op.Operation, h http.Header) error {
	if !c.Version2 || !c.Presigned {
		return nil
	}
	var omitted string
	switch {
	case strings.HasPrefix(op.Name, "List"):
		omitted = "the parameters of a listing"
	case op.Name == "CreateBucket", op.Name == "DeleteBucket":
		// For example, boto3 gives DeletePublicAccessBlock the signature of DeleteBucket.
		omitted = "the parameters that distinguish this call from a change of the bucket's settings"
	case slices.Contains(uploads, op.Name):
		return nil
	case (op.Method == http.MethodPut || op.Method == http.MethodPost) && h.Get("Content-Md5") == "":
		omitted = "a body without Content-MD5"
	default:
		return nil
	}
	return s3err.InvalidRequest.With("A URL with signature version 2 cannot call %s, because the signature does not cover %s. "+
		"Presign the URL with version 4 (AWS4-HMAC-SHA256). In boto3, use Config(signature_version='s3v4').", op.Name, omitted)
}

// uploads lists the operations that write the object in the signed path. Their body is either empty or chosen by the
// URL's holder.
var uploads = []string{"PutObject", "CopyObject", "CreateMultipartUpload", "UploadPart", "UploadPartCopy", "CompleteMultipartUpload"}

// signedPaths returns the spellings of a request's path that a client may have signed. The first is the
// path as it was sent, which may contain characters such as "|" that Go would escape.
func signedPaths(u *url.URL, hostBucket string) []string {
	paths := slices.Compact([]string{cmp.Or(u.RawPath, u.EscapedPath()), u.EscapedPath()})
	if hostBucket != "" {
		for i := range paths {
			paths[i] = "/" + hostBucket + paths[i]
		}
	} else if len(u.Path) > 1 && strings.Count(u.Path, "/") == 1 {
		paths = append(paths, paths[0]+"/") // Boto3 sends /BUCKET and signs /BUCKET/.
	}
	return paths
}

// withEmptyValues adds "=" to each of the canonical subresources that was sent as "name=". Clients differ
// in whether they sign that character.
func withEmptyValues(canonical, rawQuery string) string {
	if canonical == "" {
		return ""
	}
	pairs, sent := strings.Split(canonical[1:], "&"), strings.Split(rawQuery, "&")
	for i, name := range pairs {
		if subresources[name] && slices.Contains(sent, name+"=") {
			pairs[i] += "="
		}
	}
	return "?" + strings.Join(pairs, "&")
}

// parseQueryV2 parses the parameters of a presigned URL. It returns the date line of the string to
// sign.
func (c *Claim) parseQueryV2(query url.Values, now time.Time) (string, error) {
	c.AccessKey, c.signature = query.Get("AWSAccessKeyId"), query.Get("Signature")
	text := query.Get("Expires")
	if c.AccessKey == "" || c.signature == "" || text == "" {
		return "", s3err.AccessDenied.With("Query-string authentication requires the Signature, Expires and AWSAccessKeyId parameters")
	}
	expires, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err != nil || expires < 0:
		return "", s3err.AccessDenied.With("Invalid date (should be seconds since epoch): %.50s", text)
	case now.Unix() > expires:
		return "", s3err.AccessDenied.With("Request has expired").
			About("Expires", time.Unix(expires, 0).UTC().Format(time.RFC3339)).About("ServerTime", now.UTC().Format(time.RFC3339))
	}
	return text, nil
}

// parseHeaderV2 parses "AWS KEY:SIGNATURE" and validates the request's time. It returns the date line
// of the string to sign.
func (c *Claim) parseHeaderV2(h http.Header, query url.Values, now time.Time) (string, error) {
	if query.Has("X-Amz-Algorithm") || presignedV2(query) {
		return "", s3err.InvalidArgument.With("The request is signed both in the Authorization header and in the query. Send only one signature.")
	}
	credential := strings.TrimPrefix(h.Get("Authorization"), prefixV2)
	colon := strings.LastIndexByte(credential, ':')
	if colon <= 0 || colon == len(credential)-1 {
		return "", s3err.Argument("Authorization", s3err.Redacted, "AWS authorization header is invalid.  Expected AwsAccessKeyId:signature")
	}
	c.AccessKey, c.signature = credential[:colon], credential[colon+1:]
	line := h.Get("Date")
	date := line
	if amz := h.Get("X-Amz-Date"); amz != "" {
		line, date = "", amz // X-Amz-Date is signed with the other x-amz-* headers.
	}
	for _, layout := range [...]string{time.RFC1123Z, time.RFC1123, time.RFC850, time.ANSIC, timestamp} {
		if at, err := time.Parse(layout, date); err == nil {
			return line, checkSkew(date, at, now)
		}
	}
	return "", errNoDate
}

// parsePayloadV2 determines how the body is encoded and verified.
func (c *Claim) parsePayloadV2(h http.Header) error {
	switch c.payload = h.Get("X-Amz-Content-Sha256"); {
	case c.payload == signedChunks, c.payload == signedWithTrails:
		return s3err.InvalidRequest.With("Signed chunks require signature version 4. Use AWS4-HMAC-SHA256, or send the body without chunk signatures.")
	case c.payload != "":
	case h.Get("X-Amz-Trailer") != "":
		c.payload = unsignedTrailer // Boto3 declares this encoding only when it signs with version 4.
	default:
		c.payload = unsigned
	}
	return c.checkPayload()
}

func joined(h http.Header, name string) string { return strings.Join(h[name], ",") }

// amzHeaders returns the sorted lines that the x-amz-* headers add to the string to sign.
func amzHeaders(h http.Header) string {
	values := map[string]string{}
	for name := range h {
		if lower := strings.ToLower(name); strings.HasPrefix(lower, amzPrefix) {
			values[lower] = joined(h, name)
		}
	}
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(values)) {
		b.WriteString(name + ":" + values[name] + "\n")
	}
	return b.String()
}

// canonicalSubresources returns the signed part of the query, with its leading "?".
//
// Version 2 signs values without escaping them. The function therefore refuses a value that contains
// another subresource. Otherwise "a=1&versionId=2" could be resent as the single parameter
// "a=1%26versionId=2", which has the same signature and addresses the current version.
func canonicalSubresources(query url.Values) (string, error) {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if !subresources[name] {
			continue
		}
		value := query.Get(name)
		if len(query[name]) > 1 {
			return "", s3err.Argument(name, value, "The query parameter %s is repeated. Send only one value.", name)
		}
		for _, rest := range strings.Split(value, "&")[1:] {
			if inner, _, _ := strings.Cut(rest, "="); subresources[inner] {
				return "", s3err.Argument(name, value, "The query parameter %s contains \"&%s\", which is ambiguous in signature version 2. Use AWS4-HMAC-SHA256.", name, inner)
			}
		}
		if value != "" {
			name += "=" + value
		}
		pairs = append(pairs, name)
	}
	if pairs == nil {
		return "", nil
	}
	return "?" + strings.Join(pairs, "&"), nil
}

// mergeV2 returns the headers that a version 2 signature covers. It does not modify h.
//
// Boto3 moves Content-Type and Content-MD5 into the query of a URL, so these parameters stand in for
// missing headers. Repeated x-amz-* headers are joined as in the string to sign, so that splitting a
// signed value at a comma does not change its meaning.
func mergeV2(h http.Header, query url.Values) (http.Header, error) {
	merged := h.Clone()
	for name, values := range merged {
		if len(values) > 1 && (strings.HasPrefix(name, "X-Amz-") || name == "Content-Type") {
			merged.Set(name, joined(h, name))
		}
	}
	for _, name := range [...]string{"content-type", "content-md5"} {
		value := query.Get(name)
		if value == "" || merged.Get(name) != "" {
			continue
		}
		if strings.ContainsFunc(value, invalidInValue) {
			return nil, invalidValue(name, value)
		}
		merged.Set(name, value)
	}
	return merged, nil
}

// verifyV2 fails unless one of the secrets has signed one of the claim's strings to sign.
func (c *Claim) verifyV2(secrets *Secrets) error {
	got, err := base64.StdEncoding.DecodeString(c.signature)
	for _, secret := range secrets.list {
		for _, text := range c.textsV2 {
			mac := hmac.New(sha1.New, []byte(secret))
			mac.Write([]byte(text))
			if err == nil && hmac.Equal(got, mac.Sum(nil)) {
				return nil
			}
		}
	}
	return c.mismatch(c.textsV2[0])
}

// signedV2 lists the fields that a form with a version 2 signature must have.
var signedV2 = []string{"policy", "signature", "awsaccesskeyid"}

// IsFormV2 reports whether a form claims a signature of version 2. The field names must be in lower
// case.
func IsFormV2(fields map[string]string) bool {
	_, key := fields["awsaccesskeyid"]
	_, signature := fields["signature"]
	_, version4 := fields["x-amz-algorithm"]
	return (key || signature) && !version4
}
