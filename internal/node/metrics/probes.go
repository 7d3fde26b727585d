package metrics

import (
	"cmp"
	"io"
	"net/http"

	"github.com/foci-store/foci/internal/protocol/report"
)

// answerProbes registers the health probes. /healthz succeeds while the process runs, and /readyz
// while the node takes part in reads and writes. Probes need no token, so a failure reveals only a
// short reason.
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

// unready returns why a node is not ready for reads and writes, or "" if it is ready.
func unready(s *report.NodeReport) string {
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
