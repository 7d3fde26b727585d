package s3xml

import (
	"encoding/xml"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// CORSRule is one rule of a bucket's CORS configuration. It lists the allowed origins, methods and
// headers.
type CORSRule struct {
	AllowedOrigin []string
	AllowedMethod []string
	AllowedHeader []string
	ExposeHeader  []string
	MaxAgeSeconds int
}

const maxRules = 100

// ReadCORS reads the body of PutBucketCors.
func ReadCORS(r io.Reader) ([]CORSRule, error) {
	var rules []CORSRule
	err := read(r, "CORSConfiguration", func(x *xml.Decoder, e *xml.StartElement) error {
		if len(rules) == maxRules {
			return s3err.MalformedXML.With("the CORS configuration has more than %d rules", maxRules)
		}
		rules = append(rules, CORSRule{})
		return x.DecodeElement(&rules[len(rules)-1], e)
	})
	if err == nil && len(rules) == 0 {
		err = s3err.MalformedXML.Because(errors.New("the CORS configuration has no rules"))
	}
	for i := range rules {
		if err == nil {
			err = rules[i].check()
		}
	}
	return rules, err
}

func (r *CORSRule) check() error {
	if len(r.AllowedMethod) == 0 || len(r.AllowedOrigin) == 0 {
		return s3err.MalformedXML.Because(errors.New("a CORS rule needs an AllowedMethod and an AllowedOrigin"))
	}
	for _, m := range r.AllowedMethod {
		if !IsCORSMethod(m) {
			return s3err.InvalidRequest.With("Found unsupported HTTP method in CORS config. Unsupported method is %.20s", m)
		}
	}
	for _, o := range r.AllowedOrigin {
		if strings.Count(o, "*") > 1 {
			return s3err.InvalidRequest.With(`AllowedOrigin "%.100s" can not have more than one wildcard.`, o)
		}
	}
	for _, h := range slices.Concat(r.AllowedHeader, r.ExposeHeader) {
		if !IsHeader(h) {
			return s3err.InvalidRequest.With(`AllowedHeader "%.100s" contains invalid character.`, h)
		}
	}
	return nil
}

// IsCORSMethod reports whether m is an HTTP method that a CORS rule can list.
func IsCORSMethod(m string) bool {
	return slices.Contains([]string{"GET", "PUT", "HEAD", "POST", "DELETE"}, m)
}

// IsHeader reports whether text is a valid header name, possibly with wildcards.
func IsHeader(text string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool {
		return r <= ' ' || r >= 0x7f || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r)
	})
}

// Allows reports whether the rule matches a request's origin, method and headers.
func (r *CORSRule) Allows(origin, method string, headers []string) bool {
	return slices.ContainsFunc(r.AllowedOrigin, func(o string) bool { return matches(o, origin) }) && slices.Contains(r.AllowedMethod, method) &&
		!slices.ContainsFunc(headers, func(h string) bool {
			return !slices.ContainsFunc(r.AllowedHeader, func(a string) bool { return matches(strings.ToLower(a), strings.ToLower(h)) })
		})
}

// matches reports whether text matches a pattern in which one "*" stands for any text.
func matches(pattern, text string) bool {
	before, after, star := strings.Cut(pattern, "*")
	if !star {
		return pattern == text
	}
	return len(text) >= len(before)+len(after) && strings.HasPrefix(text, before) && strings.HasSuffix(text, after)
}

var corsSchema = schema{"CORSRule": {"ID", "AllowedOrigin*", "AllowedMethod*", "AllowedHeader*", "ExposeHeader*", "MaxAgeSeconds"}}

// CheckCORSElements fails if the body of PutBucketCors has an element that [ReadCORS] would ignore.
// Do not call it for a stored configuration, which an earlier release may have accepted.
func CheckCORSElements(r io.Reader) error {
	return read(r, "CORSConfiguration", func(x *xml.Decoder, start *xml.StartElement) error {
		if start.Name.Local != "CORSRule" {
			return errElement(start.Name, "CORSConfiguration")
		}
		var e element
		if err := x.DecodeElement(&e, start); err != nil {
			return err
		}
		return corsSchema.check(&e)
	})
}
