package upgrade

import (
	"bytes"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

// followsGroupChanges replaces all default groups and shrinks a bucket to one group, while an old release runs
// commands, gateways and a mount. No request may fail.
func followsGroupChanges(t *testing.T, old release, current string) {
	c := startRelease(t, release{has: old.has, binary: current})
	c.stop()
	for _, n := range c.Nodes { // Without a rate, the copy would yield to the traffic and take much longer.
		c.configure(n, "[repair]\nrate = \"1GiB\"\n")
	}
	c.start(current)
	for i := range c.Nodes {
		c.run(current, nil, "backend", "add", fmt.Sprint("n", i+1), "--group", fmt.Sprint(i+4), "--dir", filepath.Join(c.Nodes[i].Dir, "second"), "--wait")
	}
	alice := lines[user](t, c.run(old.binary, nil, "user", "add", "alice", "--json"))[0]
	c.run(old.binary, nil, "bucket", "create", "swaps")
	c.run(old.binary, []byte("first"), "put", "swaps/object")
	idle := c.startGateway(old.binary) // This gateway gets its first request after all changes.
	w := startTraffic(c, alice, old, current)
	w.smallOnly.Store(true) // Each writer has stored a large object by now.
	w.add("old-swaps", w.bySwaps(w.oldGateway, alice))
	for _, change := range []string{
		"layout groups 4,5,6",
		"bucket set swaps --groups 4",
	} {
		c.run(current, nil, append(strings.Fields(change), "--yes", "--wait")...)
		w.progress()
	}
	w.stop()
	w.compareObjects(c)

	c.Nodes[2].Kill()
	must(t, w.bySwaps(idle, alice)(foci.Name{}, []byte("last")))
	must(t, same(c.run(old.binary, nil, "get", "swaps/object"), []byte("last")))
	w.compareFiles(c.mount(old.binary, trafficFiles))
}

// bySwaps replaces one object by compare-and-set, checks that a stale condition fails, and lists the object.
func (w *traffic) bySwaps(addr string, u user) roundFunc {
	var etag string // etag identifies the last acknowledged content.
	return func(_ foci.Name, content []byte) error {
		r, err := w.c.sendTo(addr, u, "HEAD", "/swaps/object", nil)
		before := r.header.Get("ETag")
		if err != nil || r.status != http.StatusOK || etag != "" && before != etag {
			return fmt.Errorf("HEAD: status %d and ETag %s, want %s: %v", r.status, before, etag, err)
		}
		for _, want := range []int{http.StatusOK, http.StatusPreconditionFailed} {
			if r, err = w.c.sendTo(addr, u, "PUT", "/swaps/object", content, "If-Match", before); err != nil || r.status != want {
				return fmt.Errorf("conditional PUT: %d %s, want %d: %v", r.status, r.body, want, err)
			}
			if want == http.StatusOK {
				etag = r.header.Get("ETag")
			}
		}
		listed, err := w.c.succeed(addr, u, "GET", "/swaps?list-type=2", nil)
		if err == nil && !bytes.Contains(listed, []byte(strings.Trim(etag, `"`))) {
			err = fmt.Errorf("the listing lacks the ETag %s: %s", etag, listed)
		}
		return err
	}
}
