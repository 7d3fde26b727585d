package metrics

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestProbes: probes need no token, where scrapers do.
func TestProbes(t *testing.T) {
	s, err := Serve("127.0.0.1:0", &Token{}, pair(t), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	defer http.DefaultClient.CloseIdleConnections()
	for path, want := range map[string]string{"/healthz": "200 ok\n", "/readyz": "200 ready\n", "/metrics": "401 "} {
		testwait.Until(t, time.Minute, path+" answers "+want, func() error {
			r, err := http.Get("http://" + s.Addr().String() + path)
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
}

func TestUnready(t *testing.T) {
	backend := func(s report.BackendReport) []report.BackendReport { return []report.BackendReport{{}, s} }
	for want, s := range map[string]report.NodeReport{
		"":                          {Epoch: 1, Backends: backend(report.BackendReport{})},
		"no layout yet":             {},
		"not voting":                {Epoch: 1, NotVoting: "its clock is wrong", Backends: backend(report.BackendReport{NotReady: "damaged"})},
		"a backend is not ready":    {Epoch: 1, Backends: backend(report.BackendReport{NotReady: "damaged", ReadOnly: "damaged"})},
		"a disk is hung":            {Epoch: 1, Backends: []report.BackendReport{{Hung: true, NotReady: "hung"}}},
		"a backend takes no writes": {Epoch: 1, Backends: backend(report.BackendReport{ReadOnly: "the disk is full"})},
	} {
		if got := unready(&s); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
