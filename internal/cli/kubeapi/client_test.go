package kubeapi

import (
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
	if _, err := New(t.TempDir(), func(string) string { return "" }); err == nil || !strings.Contains(err.Error(), "not in a pod") {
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
