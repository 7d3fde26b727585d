package request

import (
	"net/url"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

const versionSeparator = "?versionId="

// ParseSource parses the URL-encoded BUCKET/KEY[?versionId=ID], with an optional leading slash. An
// escaped question mark is part of the key. As in AWS, a plus sign means a space.
func ParseSource(text string) (n foci.Name, id string, err error) {
	wrong := func(what string) error {
		return s3err.Argument("x-amz-copy-source", text, "Invalid copy source %s", what)
	}
	path, id, _ := strings.Cut(text, versionSeparator)
	if path, err = url.QueryUnescape(path); err == nil {
		id, err = url.QueryUnescape(id)
	}
	if err != nil {
		return n, "", wrong("encoding")
	}
	n.Bucket, n.Key, _ = strings.Cut(strings.TrimPrefix(path, "/"), "/")
	switch {
	case foci.ValidateBucket(n.Bucket) != nil:
		return n, "", wrong("bucket name")
	case foci.ValidateKey(n.Key) != nil:
		return n, "", wrong("object key")
	}
	return n, id, nil
}

// LiteralSource returns the source with each plus sign taken literally, as a client that does not escape plus signs
// intends. It reports false if the text has no plus sign, or if a %2B shows that the client does escape plus signs.
func LiteralSource(text string) (foci.Name, bool) {
	path, _, _ := strings.Cut(text, versionSeparator)
	if !strings.Contains(path, "+") || strings.Contains(strings.ToUpper(path), "%2B") {
		return foci.Name{}, false
	}
	n, _, err := ParseSource(strings.ReplaceAll(path, "+", "%2B"))
	return n, err == nil
}

// FormatSource is the inverse of [ParseSource]. Its result has no plus sign, and so is never ambiguous.
func FormatSource(n foci.Name, id string) string {
	text := url.QueryEscape(n.Bucket + "/" + n.Key)
	if id != "" {
		text += versionSeparator + url.QueryEscape(id)
	}
	return strings.ReplaceAll(text, "+", "%20")
}
