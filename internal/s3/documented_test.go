package s3

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/s3/s3op"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// documented maps each call in docs/reference/s3.md to whether the page lists it as supported.
func documented(t *testing.T) map[string]bool {
	t.Helper()
	text, err := os.ReadFile("../../docs/reference/s3.md")
	if err != nil {
		t.Fatal(err)
	}
	calls := map[string]bool{}
	_, section, _ := strings.Cut(string(text), "\n## Calls\n")
	table, list, _ := strings.Cut(section, "**Unsupported calls:**")
	for _, row := range regexp.MustCompile(`(?m)^\| (\w+) \|`).FindAllStringSubmatch(table, -1) {
		calls[row[1]] = true
	}
	list, _, _ = strings.Cut(list, ".")
	for name := range strings.SplitSeq(list, ",") {
		calls[strings.TrimSpace(name)] = false
	}
	return calls
}

// TestCallsAreDocumented asks for each call: those that docs/reference/s3.md does not promise answer
// 501 with their name, the others something else.
func TestCallsAreDocumented(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("calls-test")
		calls := documented(t)
		for _, o := range s3op.All {
			answered, ok := calls[o.Name]
			if !ok {
				t.Errorf("docs/reference/s3.md does not list %s", o.Name)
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
				t.Errorf("%s %s (%s): %d %s; docs/reference/s3.md says %v", o.Method, target, o.Name, a.status, a.body, answered)
			}
			if o.Name == "DeleteBucket" {
				d.bucket("calls-test")
			}
		}
		for name := range calls {
			t.Errorf("docs/reference/s3.md lists %s, which is unknown", name)
		}
	})
}
