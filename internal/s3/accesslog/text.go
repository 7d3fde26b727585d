package accesslog

import (
	"strings"
)

// redacted replaces a secret.
const redacted = "REDACTED"

// A parameter is a secret if its name ends in one of these texts, in any letter case.
var (
	// pathSecrets apply to keys and paths. A client that escapes a presigned URL twice sends the query as a part of the key.
	// The list is narrow, because ordinary keys contain texts such as "token=".
	pathSecrets = []string{
		"x-amz-signature=", "?signature=", "&signature=", "x-amz-credential=", "awsaccesskeyid=",
		"security-token=", "identitytoken=", "customer-key=", "customer-key-md5=",
	}
	// querySecrets apply to queries and referers. They include the names that OAuth and other stores use.
	querySecrets = []string{
		"signature=", "sig=", "credential=", "accesskeyid=", "token=", "key=", "key-md5=",
		"secret=", "password=", "authorization=", "code=", "sessionid=",
	}
)

// secretAt returns the position in text at which the value of the first secret begins, or -1. It recognizes a secret's
// name even if the name was percent-encoded several times.
func secretAt(text string, names []string) int {
	if !strings.ContainsAny(text, "=%") {
		return -1
	}
	plain := make([]byte, 0, 256)
	for i := range len(text) {
		c := text[i]
		for n := len(plain); n >= 2 && plain[n-2] == '%' && unhex(plain[n-1]) >= 0 && unhex(c) >= 0; n = len(plain) {
			c = byte(unhex(plain[n-1])<<4 | unhex(c))
			plain = plain[:n-2]
		}
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		plain = append(plain, c)
		if c != '=' {
			continue
		}
		for _, name := range names {
			if len(plain) >= len(name) && string(plain[len(plain)-len(name):]) == name {
				return i + 1
			}
		}
	}
	return -1
}

// unhex returns the value of a hexadecimal digit, or -1.
func unhex(c byte) int {
	switch {
	case '0' <= c && c <= '9':
		return int(c - '0')
	case 'a' <= c && c <= 'f':
		return int(c-'a') + 10
	case 'A' <= c && c <= 'F':
		return int(c-'A') + 10
	}
	return -1
}

// redact replaces the first secret in text, and everything after that secret.
func redact(text string, names []string) string {
	if i := secretAt(text, names); i >= 0 {
		return text[:i] + redacted
	}
	return text
}

// RedactPath removes the secrets from a key, or from a text that can contain a key.
func RedactPath(text string) string { return redact(text, pathSecrets) }

// appendQuery appends a query or a URL with each secret parameter redacted.
func appendQuery(b []byte, text string, keep *charset) []byte {
	for {
		parameter, rest, more := strings.Cut(text, "&")
		b = keep.append(b, redact(parameter, querySecrets))
		if !more {
			return b
		}
		b, text = append(b, '&'), rest
	}
}

// withoutUser removes the user name and the password from a URL.
func withoutUser(url string) string {
	scheme, rest, _ := strings.Cut(url, "//")
	end := strings.IndexAny(rest, "/?#")
	if end < 0 {
		end = len(rest)
	}
	if at := strings.LastIndexByte(rest[:end], '@'); at >= 0 {
		return scheme + "//" + rest[at+1:]
	}
	return url
}

// charset holds the bytes that a field may contain. All other bytes are percent-encoded.
type charset [256]bool

// printable returns the printable ASCII characters that are not in the except argument. It never includes a quote or a
// backslash.
func printable(except string) *charset {
	var s charset
	for c := byte(' '); c <= '~'; c++ {
		s[c] = c != '"' && c != '\\' && strings.IndexByte(except, c) < 0
	}
	return &s
}

var (
	quotedChars = printable("")
	uriChars    = printable(" ")
	wordChars   = printable(" []")
	keyChars    = printable(" !#$%&'()*+,:;<=>?@[]^`{|}")
)

func (s *charset) append(b []byte, text string) []byte {
	const digits = "0123456789ABCDEF"
	for i := range len(text) {
		if c := text[i]; s[c] {
			b = append(b, c)
		} else {
			b = append(b, '%', digits[c>>4], digits[c&15])
		}
	}
	return b
}
