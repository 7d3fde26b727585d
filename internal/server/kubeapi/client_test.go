package kubeapi

import (
	"io"
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

// The tests in test/deploy make the calls against a real API server.

func TestErrorKinds(t *testing.T) {
	for status, want := range map[int]foci.Kind{200: foci.Unreachable, 302: foci.Unreachable, 401: foci.Denied, 403: foci.Denied, 404: foci.NotFound, 409: foci.Conflict, 503: foci.Unreachable} {
		if err := decode(status, []byte(`{"data": {"key": "not base64"}}`), new(Secret)); foci.KindOf(err) != want {
			t.Errorf("status %d: %v, want the kind %v", status, err, want)
		}
	}
}

func TestOutsideOfPod(t *testing.T) {
	if _, err := New(t.TempDir(), func(string) string { return "" }, nil); err == nil || !strings.Contains(err.Error(), "not in a pod") {
		t.Errorf("the error is %v", err)
	}
}

// An error is one short line, whatever the server sends.
func FuzzDecode(f *testing.F) {
	f.Add(200, []byte(`{"metadata": {"resourceVersion": "7"}, "data": {"a": "YQ=="}}`))
	f.Add(403, []byte(`{"message": "line\nbreak"}`))
	f.Fuzz(func(t *testing.T, status int, body []byte) {
		if err := decode(status, body, new(Secret)); err != nil && (strings.ContainsAny(err.Error(), "\n\x1b") || len(err.Error()) > 5000) {
			t.Errorf("the error is %q", err)
		}
	})
}

// A command counts as successful only if Kubernetes says so. A zero byte separates the messages.
func FuzzOutput(f *testing.F) {
	f.Add("\x01text\x00\x00\x03{\"status\": \"Success\"}")
	f.Add("\x02no\x00\x03" + `{"details": {"causes": [{"reason": "ExitCode", "message": "2"}]}}`)
	f.Add("\x01truncated")
	f.Fuzz(func(t *testing.T, stream string) {
		messages := strings.Split(stream, "\x00")
		out, err := readOutput(func() ([]byte, error) {
			if len(messages) == 0 {
				return nil, io.EOF
			}
			next := messages[0]
			messages = messages[1:]
			return []byte(next), nil
		})
		if err == nil && (!strings.Contains(stream, "\x03") || len(out.Stdout)+len(out.Stderr) >= len(stream)) {
			t.Errorf("the output is %+v", out)
		}
	})
}
