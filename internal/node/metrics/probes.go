package metrics

import (
	"cmp"
	"io"
	"net/http"

	"github.com/foci-store/foci/internal/cluster/status"
)

// answerProbes answers what watches over processes: /healthz while this one runs, /readyz while it
// takes part in reads and writes. Probes carry no token, so they learn no more than a reason.
func answerProbes(mux *http.ServeMux, source Source) {
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok\n") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		s := source.Status()
		if why := unready(&s); why != "" {
			http.Error(w, why, http.StatusServiceUnavailable)
			return
		}
		_, _ = io.WriteString(w, "ready\n")
	})
}

// unready is why a node takes no part in reads or writes; empty: it does.
func unready(s *status.Node) string {
	if s.Epoch == 0 {
		return "no layout yet"
	}
	why := ""
	if s.NotVoting != "" {
		why = "not voting"
	}
	if s.DirHung != "" {
		why = "a disk is hung"
	}
	for i := range s.Backends {
		switch b := &s.Backends[i]; {
		case b.Hung:
			why = cmp.Or(why, "a disk is hung")
		case b.NotReady != "":
			why = cmp.Or(why, "a backend is not ready")
		case b.ReadOnly != "":
			why = cmp.Or(why, "a backend takes no writes")
		}
	}
	return why
}
