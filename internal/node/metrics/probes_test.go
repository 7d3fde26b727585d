package metrics

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestProbes: probes need no token, where scrapers do.
func TestProbes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, err := Serve(bubble.Net(t), "127.0.0.1:0", &Token{}, pair(t), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		defer http.DefaultClient.CloseIdleConnections()
		for path, want := range map[string]string{"/healthz": "200 ok\n", "/readyz": "200 ready\n", "/metrics": "401 "} {
			testwait.Until(t, time.Minute, path+" answers "+want, func() error {
				r, err := bubble.Client(t).Get("http://" + s.Addr().String() + path)
				if err != nil {
					return err
				}
				defer r.Body.Close()
				text, err := io.ReadAll(r.Body)
				if got := r.Status[:4] + string(text); err == nil && !strings.HasPrefix(got, want) {
					err = errors.New(got) // the node looks for the other one at first
				}
				return err
			})
		}
	})
}
