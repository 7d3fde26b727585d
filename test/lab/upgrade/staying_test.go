package upgrade

import (
	"bytes"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/testing/testwait"
)

// followsStayingBuckets holds a change of the default groups beside a coded bucket, so that the commands and the
// gateway of an old release must use the layout with the stand-in.
func followsStayingBuckets(t *testing.T, old release, current string) {
	c := startRelease(t, old)
	alice := lines[user](t, c.run(old.binary, nil, "user", "add", "alice", "--json"))[0]
	content, keys := bytes.Repeat([]byte("x"), 9<<20), []string{"media/large", "docs/large"}
	c.run(old.binary, nil, strings.Fields("bucket create media --erasure 2+1 --yes")...)
	for _, key := range keys {
		c.run(old.binary, content, "put", key)
	}
	c.stop()
	c.configure(c.Nodes[2], "[repair]\nrate = \"1KiB\"\n") // The copy to group 4 cannot finish at this rate.
	c.start(current)
	c.run(current, nil, "backend", "add", "n3", "--group", "4", "--dir", filepath.Join(c.Nodes[2].Dir, "second"), "--wait")
	change := strings.Fields("layout groups 1,2,4 --yes")
	c.refuses(current, "foci upgrade finalize", change...)
	c.refuses(current, "foci upgrade finalize", "bucket", "set", "docs", "--accept-low-redundancy")
	c.run(current, nil, "upgrade", "finalize")
	c.run(current, nil, "bucket", "set", "docs", "--accept-low-redundancy")
	c.run(current, nil, change...)

	gateway := c.startGateway(old.binary)
	for _, key := range keys {
		c.run(old.binary, content[:1<<20], "put", key+"-later")
		must(t, same(c.run(current, nil, "get", key+"-later"), content[:1<<20]))
		must(t, same(c.run(old.binary, nil, "get", key), content))
		testwait.Until(t, patience, "the old gateway serves "+key, func() error {
			_, err := c.succeed(gateway, alice, http.MethodHead, "/"+key, nil)
			return err
		})
	}
	c.run(current, nil, strings.Fields("layout groups --cancel --yes --wait")...) // The command fails if the change has already ended.
	for _, key := range keys {
		must(t, same(c.run(old.binary, nil, "get", key), content))
	}
}
