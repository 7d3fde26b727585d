package request

import (
	"strings"
	"testing"
)

func FuzzSource(f *testing.F) {
	for _, text := range []string{"bucket/a+b", "/bucket/a%2Bb+c?versionId=a+b", "bucket/a%20b+c", "bucket/k%3FversionId%3Dnull", "bucket/%+"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		n, id, err := ParseSource(text)
		if err != nil {
			return
		}
		formatted := FormatSource(n, id)
		if again, againID, err := ParseSource(formatted); again != n || againID != id || err != nil || strings.Contains(formatted, "+") {
			t.Errorf("%q is formatted as %q, which names %v and %q: %v", text, formatted, again, againID, err)
		}
		if literal, ok := LiteralSource(text); ok && (literal.Bucket != n.Bucket || literal == n || strings.ReplaceAll(literal.Key, "+", " ") != n.Key) {
			t.Errorf("%q has the meanings %v and %v", text, n, literal)
		}
	})
}
