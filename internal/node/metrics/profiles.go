package metrics

import (
	"net/http"
	"net/http/pprof"
)

// Profiles serves the profiles of package net/http/pprof at /debug/pprof/, to requests with
// the token. It is an option of [Serve].
func Profiles(mux *http.ServeMux, token *Token) {
	for path, h := range map[string]http.HandlerFunc{
		"": pprof.Index, "cmdline": pprof.Cmdline, "profile": pprof.Profile, "symbol": pprof.Symbol, "trace": pprof.Trace,
	} {
		mux.Handle("GET /debug/pprof/"+path, token.guard(h))
	}
}
