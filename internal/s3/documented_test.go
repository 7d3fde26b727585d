package s3

import (
	"os"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/s3/s3op"
)

// documented is the table of calls in docs/guides/s3.md: whether each is answered.
func documented(t *testing.T) map[string]bool {
	t.Helper()
	text, err := os.ReadFile("../../docs/guides/s3.md")
	if err != nil {
		t.Fatal(err)
	}
	calls := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		if cells := strings.Split(line, "|"); len(cells) == 5 {
			switch strings.TrimSpace(cells[2]) {
			case "yes":
				calls[strings.TrimSpace(cells[1])] = true
			case "no":
				calls[strings.TrimSpace(cells[1])] = false
			}
		}
	}
	return calls
}

// TestCallsAreDocumented asks for each call: those that docs/guides/s3.md does not promise answer
// 501 with their name, the others something else.
func TestCallsAreDocumented(t *testing.T) {
	d := newDoor(t)
	d.bucket("calls-test")
	calls := documented(t)
	for _, o := range s3op.All {
		answered, ok := calls[o.Name]
		if !ok {
			t.Errorf("docs/guides/s3.md does not list %s", o.Name)
		}
		delete(calls, o.Name)
		target := [...]string{"/", "/calls-test", "/calls-test/none"}[o.Level]
		if o.Query != "" {
			target += "?" + o.Query
		}
		var headers []string
		if o.Header != "" {
			headers = append(headers, o.Header+": calls-test/none")
		}
		a := d.do(o.Method, target, "", headers...)
		refused := a.status == 501 && strings.Contains(a.body, o.Name+" is not implemented")
		if answered == refused || answered && a.status == 501 {
			t.Errorf("%s %s (%s): %d %s; docs/guides/s3.md says %v", o.Method, target, o.Name, a.status, a.body, answered)
		}
		if o.Name == "DeleteBucket" {
			d.bucket("calls-test")
		}
	}
	for name := range calls {
		t.Errorf("docs/guides/s3.md lists %s, which is unknown", name)
	}
}
