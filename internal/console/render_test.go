package console

import (
	"net/http"
	"testing"
)

func TestUnknownPage(t *testing.T) {
	t.Parallel()
	f := newCluster(t, 1).console(t, "*=r")
	f.get(t, "/nowhere").want(t, http.StatusNotFound, "no page at this address", `href="/mesh"`)
}
