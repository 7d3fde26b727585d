package upgrade

import (
	"bytes"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/foci-store/foci/internal/testing/testwait"
)

// refusesCodedBuckets checks that the commands and the gateway of an old release get an error in a coded bucket, and that
// they can use the bucket again once it is replicated.
func refusesCodedBuckets(t *testing.T, old release, current string) {
	const refusal = "bucket media has erasure coding, which this client's release cannot use"
	c := startRelease(t, release{has: old.has, binary: current})
	alice := lines[user](t, c.run(old.binary, nil, "user", "add", "alice", "--json"))[0]
	objects := map[string][]byte{"media/record": bytes.Repeat([]byte("record"), 100<<10), "media/chunks": bytes.Repeat([]byte("chunks"), 1<<20)}
	c.run(old.binary, nil, "bucket", "create", "media")
	for key, content := range objects {
		c.run(old.binary, content, "put", key)
	}
	gateway := c.startGateway(old.binary)
	testwait.Until(t, patience, "the gateway has the layout from before the conversion", func() error {
		_, err := c.succeed(gateway, alice, "GET", "/media/record", nil)
		return err
	})

	c.run(current, nil, "bucket", "set", "media", "--erasure", "2+1", "--yes", "--wait")
	for key := range objects {
		c.refuses(old.binary, refusal, "get", key)
		c.refuses(old.binary, refusal, "put", key)
		c.refuses(old.binary, refusal, "rm", key)
		if r, err := c.sendTo(gateway, alice, "GET", "/"+key, nil); err != nil || r.status != http.StatusForbidden {
			t.Errorf("the old gateway returned status %d and %.200q for %s, want status 403: %v", r.status, r.body, key, err)
		}
	}
	c.refuses(old.binary, refusal, "backup", filepath.Join(t.TempDir(), "backup"))
	c.run(old.binary, []byte("replicated"), "put", "other/object")
	must(t, same(c.run(old.binary, nil, "get", "other/object"), []byte("replicated")))

	c.run(current, nil, "bucket", "set", "media", "--erasure", "off", "--yes", "--wait")
	for key, content := range objects {
		must(t, same(c.run(old.binary, nil, "get", key), content))
	}
}

// readsSmallShards checks that the commands and the gateway of an old release can use small objects that are stored
// as shards. That release cannot see a bucket's minimum size.
func readsSmallShards(t *testing.T, old release, current string) {
	c := startRelease(t, release{has: old.has, binary: current})
	alice := lines[user](t, c.run(old.binary, nil, "user", "add", "alice", "--json"))[0]
	c.run(current, nil, createSmallShards...)
	content := bytes.Repeat([]byte("a photo"), 5000)
	c.run(old.binary, content, "put", "album/photo")
	testwait.True(t, patience, "the object is stored as shards", func() bool {
		return bytes.Contains(c.run(current, nil, "bucket", "stat", "album", "--json"), []byte(`"disk_per_byte":1.5`))
	})
	must(t, same(c.run(old.binary, nil, "get", "album/photo"), content))
	gateway := c.startGateway(old.binary)
	testwait.Until(t, patience, "the gateway has a layout", func() error {
		_, err := c.succeed(gateway, alice, "HEAD", "/album", nil)
		return err
	})
	body, err := c.succeed(gateway, alice, "GET", "/album/photo", nil)
	must(t, err)
	must(t, same(body, content))

	backup := filepath.Join(t.TempDir(), "backup")
	c.run(old.binary, nil, "backup", backup)
	restored := startRelease(t, release{has: old.has, binary: current})
	restored.run(current, nil, "restore", backup)
	must(t, same(restored.run(current, nil, "get", "album/photo"), content))

	c.run(old.binary, []byte("!"), "append", "album/photo")
	must(t, same(c.run(old.binary, nil, "get", "album/photo"), append(content, '!')))
}

// usesWideCodes checks that the commands and the gateway of an old release can use a bucket whose code they cannot parse.
func usesWideCodes(t *testing.T, old release, current string) {
	c := startNodes(t, release{has: old.has, binary: current}, 5)
	alice := lines[user](t, c.run(old.binary, nil, "user", "add", "alice", "--json"))[0]
	c.run(current, nil, "layout", "erasure", "4+1", "--yes")
	c.run(current, nil, "bucket", "create", "media", "--yes")
	objects := map[string][]byte{"media/record": bytes.Repeat([]byte("record"), 10<<10), "media/chunks": bytes.Repeat([]byte("chunks"), 1<<20)}
	for key, content := range objects {
		c.run(current, content, "put", key)
		c.run(old.binary, content, "put", key+"-old")
	}
	testwait.True(t, patience, "the objects are stored as shards", func() bool {
		return bytes.Contains(c.run(current, nil, "bucket", "stat", "media", "--json"), []byte(`"disk_per_byte":1.25`))
	})
	gateway := c.startGateway(old.binary)
	testwait.Until(t, patience, "the gateway has a layout", func() error {
		_, err := c.succeed(gateway, alice, "HEAD", "/media", nil)
		return err
	})
	for key, content := range objects {
		must(t, same(c.run(old.binary, nil, "get", key), content))
		must(t, same(c.run(current, nil, "get", key+"-old"), content))
		body, err := c.succeed(gateway, alice, "GET", "/"+key, nil)
		must(t, err)
		must(t, same(body, content))
	}
	c.refuses(old.binary, "upgrade the client", "bucket", "check", "media")
	c.run(old.binary, []byte("replicated"), "put", "other/object")
	must(t, same(c.run(old.binary, nil, "get", "other/object"), []byte("replicated")))
	c.run(old.binary, nil, "backup", filepath.Join(t.TempDir(), "backup"))

	c.run(current, nil, "bucket", "set", "media", "--erasure", "2+2", "--yes")
	testwait.True(t, patience, "the bucket has changed its code under the old gateway", func() bool {
		hasEnded := bytes.Contains(c.run(current, nil, "bucket", "stat", "media", "--json"), []byte(`"state":"coding"`))
		for key, content := range objects {
			body, err := c.succeed(gateway, alice, "GET", "/"+key, nil)
			must(t, err)
			must(t, same(body, content))
		}
		c.run(old.binary, objects["media/record"], "put", "media/record")
		return hasEnded
	})
}
