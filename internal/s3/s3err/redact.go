package s3err

import (
	"regexp"
	"strings"
)

// Redacted replaces a customer key in an error response. Clients and proxies log such responses.
const Redacted = "[redacted]"

// NamesCustomerKey reports whether a text contains the name of a header, parameter or form field that
// carries an SSE-C key or the key's MD5.
func NamesCustomerKey(text string) bool {
	return strings.Contains(strings.ToLower(text), "server-side-encryption-customer-key")
}

var customerKeys = regexp.MustCompile(`(?i)(server-side-encryption-customer-key(?:-md5)?[:=])[^\n&]*`)

// Redact removes the SSE-C keys and their MD5s from a canonical request or a string to sign.
func Redact(text string) string { return customerKeys.ReplaceAllString(text, "${1}"+Redacted) }
