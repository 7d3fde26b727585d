package sigv4

import (
	"bufio"
	"bytes"
	"net/http"
	"net/textproto"
	"net/url"
	"reflect"
	"testing"
)

// Merged headers are exactly those that a client could have sent as headers.
func FuzzMergeQuery(f *testing.F) {
	for _, seed := range []string{"x-amz-meta-a=+1+&X-AMZ-ACL=private", "x-amz-meta-a=1%0d%0aB:2", "x-amz-a%3Ab=1", "x-amz-meta-sent=2", "x-amz-=%ff", "host=a"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, raw string) {
		query, _ := url.ParseQuery(raw)
		sent := http.Header{"X-Amz-Meta-Sent": {"1"}}
		merged, err := MergeQuery(sent, query)
		if err != nil {
			return
		}
		if len(sent) != 1 || merged.Get("X-Amz-Meta-Sent") != "1" {
			t.Fatalf("the query changed the headers: %v, %v", sent, merged)
		}
		var wire bytes.Buffer
		_ = merged.Write(&wire) // Writes to memory do not fail.
		wire.WriteString("\r\n")
		parsed, err := textproto.NewReader(bufio.NewReader(&wire)).ReadMIMEHeader()
		if err != nil || !reflect.DeepEqual(http.Header(parsed), merged) {
			t.Errorf("%q is parsed as %q, %v", merged, parsed, err)
		}
	})
}
