package sigv4

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

const amzPrefix = "x-amz-"

// signatureParameters carry the signature of a presigned URL and are not query forms of headers.
var signatureParameters = []string{"x-amz-algorithm", "x-amz-credential", "x-amz-date", "x-amz-expires", "x-amz-signature", "x-amz-signedheaders"}

// Signed reports whether a request claims a signature. Both signature versions cover the parameters that [MergeQuery]
// merges.
func Signed(h http.Header, query url.Values) bool {
	return h.Get("Authorization") != "" || query.Has("X-Amz-Algorithm") || presignedV2(query)
}

func presignedV2(query url.Values) bool { return query.Has("Signature") && query.Has("AWSAccessKeyId") }

// HeaderParameters returns the sorted names of the query parameters that stand for headers.
func HeaderParameters(query url.Values) []string {
	var names []string
	for name := range query {
		if len(name) >= len(amzPrefix) && strings.EqualFold(name[:len(amzPrefix)], amzPrefix) && !slices.Contains(signatureParameters, strings.ToLower(name)) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// MergeQuery returns the headers together with the x-amz-* parameters of the query. It does not
// modify h. It refuses a parameter that is not a valid header or that contradicts a header.
//
// It also refuses a parameter that is repeated with another value: a signature does not cover
// the order of parameters, so the order must not decide which value applies.
func MergeQuery(h http.Header, query url.Values) (http.Header, error) {
	if IsV2(h, query) {
		var err error
		if h, err = mergeV2(h, query); err != nil {
			return nil, err
		}
	}
	names := HeaderParameters(query)
	if len(names) == 0 {
		return h, nil
	}
	merged := make(http.Header, len(h)+len(names))
	maps.Copy(merged, h)
	for _, name := range names {
		for _, value := range query[name] {
			value = strings.Trim(value, " \t")
			switch given := merged.Values(name); {
			case strings.ContainsFunc(name, invalidInName):
				return nil, s3err.Argument(name, value, "The query parameter %.100q is not a valid header name. Use only letters, digits and hyphens.", name)
			case strings.ContainsFunc(value, invalidInValue):
				return nil, invalidValue(name, value)
			case given != nil && strings.Join(given, ",") != value:
				return nil, s3err.Argument(name, value, "The query parameter %.100s conflicts with a header or parameter of the same name. Send only one value.", name)
			}
			merged.Set(name, value)
		}
	}
	return merged, nil
}

func invalidValue(name, value string) error {
	return s3err.Argument(name, value, "The query parameter %.100s is not a valid header value. Remove its control characters.", name)
}

// invalidInName reports whether r is outside the token characters of RFC 9110.
func invalidInName(r rune) bool {
	return r <= ' ' || r > '~' || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r)
}

func invalidInValue(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }
