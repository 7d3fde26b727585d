package destination

import (
	"encoding/csv"
	"slices"
	"strings"
)

// csvSecret reads the file that AWS offers for a new access key, and reports whether the lines have that form. The file
// has a header and one row, and may have more columns. csvSecret returns the zero value if the file has several keys.
func csvSecret(lines []string) (s Secret, found bool) {
	for _, separator := range []rune{',', ';', '\t'} { // A spreadsheet may have saved the file.
		header := csvFields(strings.ToLower(lines[0]), separator)
		access, secret := slices.Index(header, "access key id"), slices.Index(header, "secret access key")
		if access < 0 || secret < 0 {
			continue
		}
		row := csvFields(lines[len(lines)-1], separator)
		if len(lines) != 2 || max(access, secret) >= len(row) {
			return Secret{}, true
		}
		s = Secret{AccessKey: row[access], SecretKey: row[secret]}
		if token := slices.Index(header, "session token"); token >= 0 && token < len(row) {
			s.Token = row[token]
		}
		return s, true
	}
	return Secret{}, false
}

// csvFields returns the trimmed fields of one line, or nil if the line is malformed.
func csvFields(line string, separator rune) []string {
	r := csv.NewReader(strings.NewReader(line))
	r.Comma, r.LazyQuotes = separator, true
	fields, err := r.Read()
	if err != nil {
		return nil
	}
	for i := range fields {
		fields[i] = strings.TrimSpace(fields[i])
	}
	return fields
}

// AuthorizationPrefix begins the line of a webhook's secret that holds the Authorization header.
const AuthorizationPrefix = "Authorization:"

// maxAuthorization limits the value of the Authorization header, in bytes. Common servers refuse a longer header.
const maxAuthorization = 8 << 10

// webhookSecret reads a signing key and an optional Authorization header, in any order. It returns the zero value if a
// field is set twice or is empty.
func webhookSecret(lines []string) (s Secret) {
	for _, line := range lines {
		field, n := &s.SigningKey, len(AuthorizationPrefix)
		if len(line) >= n && strings.EqualFold(line[:n], AuthorizationPrefix) {
			field, line = &s.Authorization, strings.TrimSpace(line[n:])
		}
		if *field != "" || line == "" {
			return Secret{}
		}
		*field = line
	}
	return s
}

// isHeaderValue reports whether text can be sent as the value of the Authorization header.
func isHeaderValue(text string) bool {
	return len(text) <= maxAuthorization && isWord(strings.ReplaceAll(text, " ", ""))
}
