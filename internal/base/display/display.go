// Package display formats values for people. The command line and the web console share it.
//
// It owns no state, starts no goroutine and takes no lock.
package display

import (
	"fmt"
	"strconv"
	"time"
	"unicode"
	"unicode/utf8"
)

// Duration formats d with a precision that suits its length.
func Duration(d time.Duration) string {
	switch {
	case d < time.Millisecond:
		return d.Round(time.Microsecond).String()
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d < time.Minute:
		return d.Round(100 * time.Millisecond).String()
	}
	return d.Round(time.Second).String()
}

// Plural formats a count with its noun, such as "1 file" or "2 files".
func Plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// Text returns s with unprintable characters, and bytes that are not UTF-8, escaped as \n, \x1b and
// \u202e. A name from another machine then cannot move the cursor or reorder the text around it.
func Text(s string) string { return string(Escape([]byte(s), textEscape)) }

// Escape returns text with each unprintable part replaced by the bytes that escape appends.
func Escape(text []byte, escape func(dst []byte, r rune, part []byte) []byte) []byte {
	var out []byte
	kept := 0 // text[:kept] has been copied to out.
	for i := 0; i < len(text); {
		r, n := utf8.DecodeRune(text[i:])
		if r == utf8.RuneError && n == 1 || !unicode.IsPrint(r) {
			out = append(out, text[kept:i]...)
			out = escape(out, r, text[i:i+n])
			kept = i + n
		}
		i += n
	}
	if kept == 0 {
		return text
	}
	return append(out, text[kept:]...)
}

func textEscape(dst []byte, r rune, part []byte) []byte {
	if r == utf8.RuneError {
		return fmt.Appendf(dst, `\x%02x`, part[0])
	}
	quoted := strconv.AppendQuoteRuneToASCII(nil, r)
	return append(dst, quoted[1:len(quoted)-1]...)
}
