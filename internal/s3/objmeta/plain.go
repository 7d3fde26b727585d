package objmeta

import (
	"encoding/base64"
	"strconv"
	"strings"

	"github.com/foci-store/foci/internal/s3/checksum"
)

// decodePlain decodes the metadata that a put without further attributes writes, such as
//
//	{"content_type":"text/plain","size":3,"md5":"rL0Y20zC+Fzt72VPzMSk2A==","checksum":"CRC32","sum":"jHNlIQ=="}
//
// Every get and every item of a listing decodes metadata, and package json takes more than twice as long.
// decodePlain returns nil for other fields, another order, spaces or escapes. Any other result equals
// the result of package json (FuzzDecodePlain).
func decodePlain(meta []byte) *Attributes {
	const maxLen = 512 // Longer metadata is rarely plain, and is not worth a copy.
	if len(meta) > maxLen {
		return nil
	}
	rest, ok := strings.CutPrefix(string(meta), "{")
	if !ok {
		return nil
	}
	var contentType, md5, algorithm, sum string
	if after, found := cutString(rest, `"content_type":"`, &contentType); found {
		if rest, ok = strings.CutPrefix(after, ","); !ok {
			return nil
		}
	}
	rest, ok = strings.CutPrefix(rest, `"size":`)
	digits, _, _ := strings.Cut(rest, ",")
	size, err := strconv.ParseInt(digits, 10, 64)
	if !ok || err != nil || strconv.FormatInt(size, 10) != digits {
		return nil
	}
	rest, hasMD5 := cutString(rest[len(digits):], `,"md5":"`, &md5)
	rest, _ = cutString(rest, `,"checksum":"`, &algorithm)
	rest, _ = cutString(rest, `,"sum":"`, &sum)
	digest, err := base64.StdEncoding.DecodeString(md5)
	if !hasMD5 || err != nil || rest != "}" {
		return nil
	}
	return &Attributes{
		ContentType: contentType,
		Content:     Content{Size: &size, MD5: digest, Algorithm: checksum.Algorithm(algorithm), Sum: sum},
	}
}

// cutString stores the JSON string that follows prefix in value, and returns the text after its closing quote.
// If text lacks the prefix, or if the string has anything but printable ASCII without escapes, it returns text and false.
func cutString(text, prefix string, value *string) (rest string, found bool) {
	rest, found = strings.CutPrefix(text, prefix)
	if !found {
		return text, false
	}
	for i := range len(rest) {
		switch c := rest[i]; {
		case c == '"':
			*value = rest[:i]
			return rest[i+1:], true
		case c < ' ', c > '~', c == '\\':
			return text, false
		}
	}
	return text, false
}
