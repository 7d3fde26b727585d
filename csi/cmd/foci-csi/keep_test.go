//go:build linux

package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci/csi/internal/kubeapi"
)

func TestKeepMountersChangesOnlyOutdatedPods(t *testing.T) {
	var observed atomic.Int64
	patches, mux := make(chan string, 10), http.NewServeMux()
	mux.HandleFunc("GET /apis/apps/v1/namespaces/storage/daemonsets/mounter", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"metadata": {"uid": "set", "generation": 5, "annotations": {%q: "3"}},
			"spec": {"selector": {"matchLabels": {"app": "mounter"}}, "template": {"metadata": {"labels": {%q: "11"}}}},
			"status": {"observedGeneration": %d}}`, generationAnnotation, protocolLabel, observed.Load())
	})
	mux.HandleFunc("GET /api/v1/namespaces/storage/pods", func(w http.ResponseWriter, q *http.Request) {
		if selector := q.FormValue("labelSelector"); selector != "app=mounter" {
			t.Errorf("the selector is %q", selector)
		}
		pod := func(name, owner, generation, protocol string) string {
			return fmt.Sprintf(`{"metadata": {"name": %q, "ownerReferences": [{"uid": %q}], "labels": {%q: %q, %q: %q}}}`,
				name, owner, generationLabel, generation, protocolLabel, protocol)
		}
		fmt.Fprintf(w, `{"items": [%s, %s, %s, %s, %s]}`, pod("deleted", "set", "1", "11"), pod("old", "set", "2", "11"),
			pod("new", "set", "3", "11"), pod("foreign", "other", "1", ""), pod("incompatible", "set", "1", ""))
	})
	mux.HandleFunc("DELETE /api/v1/namespaces/storage/pods/{name}", func(_ http.ResponseWriter, q *http.Request) {
		patches <- q.PathValue("name") + " is deleted"
	})
	mux.HandleFunc("PATCH /api/v1/namespaces/storage/pods/{name}", func(w http.ResponseWriter, q *http.Request) {
		if q.PathValue("name") == "deleted" {
			http.NotFound(w, q)
			return
		}
		body, _ := io.ReadAll(q.Body) // The test compares the body.
		patches <- q.PathValue("name") + " " + strings.TrimSpace(string(body))
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	api := &kubeapi.Client{URL: server.URL, HTTP: server.Client()}

	if err := keepMounters(t.Context(), api, "storage", "mounter"); err == nil || len(patches) > 0 {
		t.Errorf("before the controller has seen the change: got %v and %d patches", err, len(patches))
	}
	observed.Store(5)
	must(t, keepMounters(t.Context(), api, "storage", "mounter"))
	close(patches)
	var got []string
	for patch := range patches {
		got = append(got, patch)
	}
	if want := []string{`old {"metadata":{"labels":{"pod-template-generation":"3"}}}`, "incompatible is deleted"}; !slices.Equal(got, want) {
		t.Errorf("the patches are %q, want %q", got, want)
	}
}

func TestKeepMountersRefusesChartOfAnotherProtocol(t *testing.T) {
	c := keepMountersCommand()
	c.SetArgs([]string{"--protocol=1", "storage", "mounter"})
	c.SetOut(io.Discard)
	c.SetErr(io.Discard)
	if err := c.Execute(); !strings.Contains(fmt.Sprint(err), "the chart is made for protocol 1,") {
		t.Errorf("the error is %v", err)
	}
}
