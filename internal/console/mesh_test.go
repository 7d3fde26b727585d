package console

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/console/meshview"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// TestMeshPage uses a cluster in which n1 and n3 share no route table, so n2 relays for them.
func TestMeshPage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, testcluster.Config{Tables: [][]foci.Table{{0}, {0, 1}, {1}}, Groups: 3})
		cfg := *c.Cluster
		cfg.Addrs = c.Addrs[:1] // The console stays in table 0.
		inTable0 := &testCluster{&cfg}
		f := inTable0.console(t, "*=r")

		f.await(t, "/mesh", "Group 3", "n1 and n2: table 0 active", "n2 and n3: table 1 active", "n1 reaches n3 through n2", "is a relay")
		f.await(t, "/mesh?table=1", "n2 and n3: table 1 active").wantNot(t, "table 0 active")
		f.await(t, "/mesh?view=matrix", "n3 to n1: relayed by n2", "n2 to n1: table 0 active")
		f.await(t, "/mesh?from=n1&to=n3", "Relayed by n2")
		f.await(t, "/mesh?from=n1&to=n2", "Channels from n1", "Channels from n2", ">ping 0", ">state 0")
		f.await(t, "/mesh?from=n1&to=n2&class=ping", ">ping 0").wantNot(t, ">state 0")
		f.await(t, "/mesh?from=n1&to=gone", "This link does not exist")
		for _, query := range []string{"table=x", "table=-1", "class=fast", "view=list"} {
			f.get(t, "/mesh?"+query).want(t, http.StatusBadRequest, "want ")
		}

		limited := inTable0.console(t, "docs=r")
		for _, path := range []string{"/mesh", "/transactions", "/transactions/trace?id=0123456789abcdef"} {
			limited.get(t, path).want(t, http.StatusOK, "the right to read all buckets")
		}
		limited.post(t, "/transactions/trace", url.Values{"object": {"docs/a"}}).want(t, http.StatusForbidden)

		if err := c.Stop(2); err != nil {
			t.Fatal(err)
		}
		f.await(t, "/mesh", "n3, Group 3: down", "Node is down").wantNot(t, "reaches n3 through")
	})
}

func TestOutdatedReadingIsNotShown(t *testing.T) {
	t.Parallel()
	if r := current(reading[int]{Value: 1, At: time.Now().Add(-time.Hour)}); r.Value != 0 || !r.Loading() {
		t.Errorf("the reading of an hour ago became %+v, want the loading state", r)
	}
	if r := current(reading[int]{Value: 1, Err: io.EOF, At: time.Now().Add(time.Hour)}); r.Value != 0 || r.Err == nil {
		t.Errorf("the reading of a failed poll became %+v, want only the error", r)
	}
}

// TestMeshRendersNamesAsText also checks the switch from the picture to the matrix.
func TestMeshRendersNamesAsText(t *testing.T) {
	t.Parallel()
	templates, err := parseTemplates(&viewer{rights: rights.Data()}, newGuard(nil))
	if err != nil {
		t.Fatal(err)
	}
	const hostile = `"><script>x</script>`
	for nodes, drawing := range map[int]string{20: `id="mesh-picture"`, 21: `id="mesh-matrix"`} {
		var members []meshview.Member
		for i := range nodes {
			members = append(members, meshview.Member{ID: foci.NodeID{byte(i + 1)}, Name: hostile, Error: hostile})
		}
		graph := meshview.Build(nil, members, time.Now())
		page, err := newMeshPage(reading[*meshview.Graph]{Value: graph}, url.Values{"from": {members[0].ID.String()}, "to": {members[1].ID.String()}})
		if err != nil {
			t.Fatal(err)
		}
		html, err := templates.execute("mesh", page)
		if err != nil || !strings.Contains(html, drawing) || strings.Contains(html, "<script") || !strings.Contains(html, "&lt;script") {
			t.Errorf("%d nodes: want %s and escaped names, got error %v:\n%s", nodes, drawing, err, html)
		}
	}
}
