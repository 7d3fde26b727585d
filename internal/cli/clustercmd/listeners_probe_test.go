package clustercmd

import (
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cli/settings"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestMetricsOpenFirst checks the endpoints of a container that is still waiting to create its users.
func TestMetricsOpenFirst(t *testing.T) {
	t.Parallel()
	c, err := testcluster.New(testcluster.Config{Dir: t.TempDir(), Tables: testcluster.Nodes(1), Groups: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	testwait.True(t, 2*time.Minute, "the node is ready", func() bool { return c.Nodes[0].Unready() == "" })
	config := &settings.Node{Metrics: testports.Addr(t)}
	web := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	want := func(path string, status int) {
		r, err := web.Get(fmt.Sprint("http://", config.Metrics, path))
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		if text, _ := io.ReadAll(r.Body); r.StatusCode != status {
			t.Errorf("%s: status %d, want %d: %.80s", path, r.StatusCode, status, text)
		}
	}
	f, err := openListeners(config, "", c.Nodes[0], nil, nil, testcluster.Logger(), func() {
		want("/metrics", http.StatusOK)
		want("/readyz", http.StatusServiceUnavailable)
	})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	want("/readyz", http.StatusOK)
}
