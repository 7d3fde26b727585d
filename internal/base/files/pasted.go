package files

import "bytes"

// PastedHint returns an addition to a syntax error in the given line, counted from 1, if the line
// has characters that web pages and word processors substitute for ASCII. Otherwise it returns "".
func PastedHint(text []byte, line int) string {
	for content := range bytes.Lines(text) {
		if line--; line != 0 {
			continue
		}
		switch {
		case bytes.ContainsAny(content, "\u00a0\u202f\u3000\u200b"):
			return " (the line has a no-break space or another invisible character: retype its spaces)"
		case bytes.ContainsAny(content, "“”„‘’"):
			return ` (the line has typographic quotes: write " instead)`
		}
	}
	return ""
}
