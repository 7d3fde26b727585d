package destination

import (
	"encoding/csv"
	"slices"
	"strings"

	"github.com/foci-store/foci"
)

// csvSecret reads the file that AWS offers for a new access key, and reports whether the lines have that form. The file
// has a header and one row, and may have more columns. A spreadsheet may have changed the separator, and added lines above
// the header and empty rows.
func csvSecret(lines []string) (s Secret, found bool, err error) {
	for i, line := range lines {
		if strings.HasPrefix(line, "#") { // Skip comments. A comment in a credentials file may name both columns, and look like a header.
			continue
		}
		for _, separator := range []rune{',', ';', '\t'} {
			header := csvFields(strings.ToLower(line), separator)
			if len(header) > 1 && (slices.Contains(header, accessColumn) || slices.Contains(header, secretColumn)) {
				s, err = csvRow(header, lines[i+1:], separator)
				return s, true, err
			}
		}
	}
	return Secret{}, false, nil
}

const (
	accessColumn = "access key id"
	secretColumn = "secret access key"
)

// csvRow returns the key pair in the lines below a header. Its errors never quote the file.
func csvRow(header, lines []string, separator rune) (Secret, error) {
	rows := slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return strings.Trim(line, ",;\t\" `") == "" })
	if len(rows) != 1 {
		return Secret{}, foci.Errorf(foci.Invalid, "the secret's CSV file has %d lines below its header: want one line with one key", len(rows))
	}
	row := csvFields(rows[0], separator)
	cell := func(column string) string {
		if i := slices.Index(header, column); i >= 0 && i < len(row) {
			return row[i]
		}
		return ""
	}
	for _, column := range []string{accessColumn, secretColumn} {
		if cell(column) == "" {
			return Secret{}, foci.Errorf(foci.Invalid, "the secret's CSV file has no %s: want the file as AWS offers it for a new key", column)
		}
		if !isWord(cell(column)) {
			return Secret{}, foci.Errorf(foci.Invalid, "the %s in the secret's CSV file has a space or a special character: want printable ASCII", column)
		}
	}
	return Secret{AccessKey: cell(accessColumn), SecretKey: cell(secretColumn), Token: cell("session token")}, nil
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

// URLPrefix begins the line of a webhook's secret that holds the complete URL.
const URLPrefix = "URL:"

// maxAuthorization limits the value of the Authorization header, in bytes. Common servers refuse a longer header.
const maxAuthorization = 8 << 10

// webhookSecret reads a signing key, an optional Authorization header and an optional URL, in any order. It returns the
// zero value if a field is set twice or is empty.
func webhookSecret(lines []string) (s Secret) {
	for _, line := range lines {
		field := &s.SigningKey
		for prefix, named := range map[string]*string{AuthorizationPrefix: &s.Authorization, URLPrefix: &s.URL} {
			if n := len(prefix); len(line) >= n && strings.EqualFold(line[:n], prefix) {
				field, line = named, strings.TrimSpace(line[n:])
				break
			}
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
