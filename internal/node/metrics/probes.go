package metrics

import (
	"io"
	"net/http"
)

// answerProbes registers the health probes. /healthz succeeds while the process runs, and /readyz succeeds while the
// node serves requests and can take another node's place in quorums. Probes need no token, so a failure reveals only a
// short reason.
func answerProbes(mux *http.ServeMux, source Source) {
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok\n") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if why := source.Unready(); why != "" {
			http.Error(w, why, http.StatusServiceUnavailable)
			return
		}
		_, _ = io.WriteString(w, "ready\n")
	})
}
