package transfer

import (
	"regexp"
	"strings"
)

// urlScheme matches the scheme of a URL. A single letter is a Windows drive, not a scheme.
var urlScheme = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]+://`)

// SchemeOf returns the scheme with which s begins, such as "s3://", or "" if s is not a URL.
func SchemeOf(s string) string { return urlScheme.FindString(s) }

// CutScheme returns s without a leading [Scheme] in any letter case, and whether s had one.
func CutScheme(s string) (rest string, found bool) {
	if !strings.EqualFold(SchemeOf(s), Scheme) {
		return s, false
	}
	return s[len(Scheme):], true
}
