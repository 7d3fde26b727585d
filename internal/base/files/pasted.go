package files

import "bytes"

// PastedHint returns a hint to append to a syntax error if the given line contains characters that
// web pages and word processors substitute for ASCII. Otherwise it returns "". Lines are counted
// from 1.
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
