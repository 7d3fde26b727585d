package upgrade

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/testing/testwait"
)

// refusesExports checks that the programs of a release without exports can neither write to an export nor take it for an
// empty bucket.
func refusesExports(t *testing.T, old release, current string) {
	c := startRelease(t, release{has: old.has, binary: current})
	alice := lines[user](t, c.run(old.binary, nil, "user", "add", "alice", "--json"))[0]
	c.run(current, nil, "fs", "create", "home")
	c.run(current, nil, strings.Fields("fs export add videos home --uid 0 --gid 0")...)
	for _, command := range []string{"put videos/a", "append videos/a", "rm videos/a", "get videos/a", "ls videos", "bucket rm videos", "bucket set videos --versioning enabled"} {
		c.refuses(old.binary, "read-only export", strings.Fields(command)...)
	}
	if o := c.try(old.binary, random(9<<20), "put", "videos/large"); o.status == 0 || !strings.Contains(string(o.stderr), "read-only export") {
		t.Errorf("a put with chunks: exit status %d, %s", o.status, o.stderr)
	}
	c.run(old.binary, []byte("text"), "put", "plain/a")
	c.run(old.binary, nil, "bucket", "ls")
	c.run(old.binary, nil, "backup", filepath.Join(t.TempDir(), "backup"))

	gateway := c.startGateway(old.binary)
	testwait.Until(t, patience, "the gateway has a layout", func() error {
		_, err := c.succeed(gateway, alice, "GET", "/plain/a", nil)
		return err
	})
	for _, request := range [][2]string{{"PUT", "/videos/a"}, {"GET", "/videos/a"}, {"GET", "/videos"}, {"DELETE", "/videos"}} {
		if r, err := c.sendTo(gateway, alice, request[0], request[1], nil); err != nil || r.status != http.StatusForbidden {
			t.Errorf("%s through the old gateway: status %d, %s, %v", request, r.status, r.body, err)
		}
	}
	c.run(current, nil, "fs", "export", "rm", "videos")
	c.run(old.binary, []byte("text"), "put", "videos/a")
}
