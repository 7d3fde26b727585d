package s3err

import (
	"regexp"
	"strings"
)

// Redacted replaces a customer key or a token in an error response. Clients and proxies log such responses.
const Redacted = "[redacted]"

// NamesCustomerKey reports whether a text contains the name of a header, parameter or form field that
// carries an SSE-C key or the key's MD5.
func NamesCustomerKey(text string) bool {
	return strings.Contains(strings.ToLower(text), "server-side-encryption-customer-key")
}

// NamesToken reports whether a text contains the name of a header, parameter or form field that carries a
// session token or a web identity token.
func NamesToken(text string) bool {
	text = strings.ToLower(text)
	return strings.Contains(text, "security-token") || strings.Contains(text, "identitytoken")
}

var secrets = regexp.MustCompile(`(?i)((?:server-side-encryption-customer-key(?:-md5)?|security-token|identitytoken)(?:[:=]|%(?:25)*3d))[^\n&]*`)

// credentialLines matches the headers of a canonical request that a browser or a proxy adds, and that scripts cannot read.
var credentialLines = regexp.MustCompile(`(?im)^((?:cookie|proxy-authorization):).*`)

// Redact removes SSE-C keys, their MD5s, tokens and cookies from a canonical request, a string to sign or a URL.
func Redact(text string) string {
	text = credentialLines.ReplaceAllString(text, "${1}"+Redacted)
	return secrets.ReplaceAllString(text, "${1}"+Redacted)
}
