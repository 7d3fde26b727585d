package upgrade

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// This file has the steps that use the features of level 4, before and after an upgrade is finalized.

var acceptLowRedundancy = strings.Fields("bucket set sealed --accept-low-redundancy")

var createSmallShards = strings.Fields("bucket create album --erasure 2+1 --erasure-min-size 16KiB --yes")

// refusesAutonomy checks that a cluster below level 4 stores none of that level's fields.
func (c *cluster) refusesAutonomy(current string, u user) {
	c.refuses(current, unfinalized, acceptLowRedundancy...)
	c.refuses(current, unfinalized, createSmallShards...)
	c.refuses(current, unfinalized, "fs", "export", "add", "videos", trafficFiles, "--uid", "0", "--gid", "0")
	c.refuses(current, unfinalized, "healing", "on")
	c.refuses(current, unfinalized, "maintenance", "start", "--for", "1h")
	c.refuses(current, unfinalized, c.startWebhook()...)
	if c.marksNewTags(u) {
		c.t.Error("new tags are marked before the upgrade is finalized")
	}
}

// usesAutonomy checks the features of [cluster.refusesAutonomy] in a finalized cluster that has run acceptLowRedundancy.
func (c *cluster) usesAutonomy(old release, current string, u user) {
	if got := c.run(current, nil, "bucket", "stat", "sealed", "--json"); !bytes.Contains(got, []byte(`"low_redundancy_accepted":true`)) {
		c.t.Errorf("the bucket has lost its accepted low redundancy: %s", got)
	}
	c.run(current, nil, c.startWebhook()...)
	c.run(current, nil, "destination", "check", "hook")
	if old.has < autonomy {
		c.turnsHealingOn(current)
	}
	if !c.marksNewTags(u) {
		c.t.Error("new tags are not marked after the upgrade is finalized")
	}
}

// turnsHealingOn checks that an upgraded cluster does not heal until an operator says so.
func (c *cluster) turnsHealingOn(current string) {
	if s := lines[client.HealingStatus](c.t, c.run(current, nil, "healing", "--json"))[0]; !s.Available || s.Enabled {
		c.t.Errorf("after finalizing, the state of healing is %+v, want it available and off", s)
	}
	c.run(current, nil, "healing", "on")
	if s := lines[client.HealingStatus](c.t, c.run(current, nil, "healing", "--json"))[0]; !s.Enabled {
		c.t.Error("healing is off after foci healing on")
	}
}

// startWebhook starts a receiver that requires an Authorization header. It returns the command that defines the
// receiver as the destination hook.
func (c *cluster) startWebhook() []string {
	const authorization = "Bearer upgrade"
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != authorization {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	c.t.Cleanup(receiver.Close)
	secret := filepath.Join(c.t.TempDir(), "secret")
	must(c.t, os.WriteFile(secret, []byte("signing-key-of-the-test\nAuthorization: "+authorization+"\n"), 0o600))
	return []string{"destination", "add", "hook", "webhook", receiver.URL, "--secret", secret}
}

// marksNewTags uploads and tags an unversioned object, and reports whether its metadata then has the field rewrite.
func (c *cluster) marksNewTags(u user) bool {
	const tags = "<Tagging><TagSet><Tag><Key>kind</Key><Value>new</Value></Tag></TagSet></Tagging>"
	name := foci.Name{Bucket: "other", Key: "tagged"}
	_, err := c.succeed(c.s3, u, "PUT", "/"+name.String(), []byte("content"))
	must(c.t, err)
	_, err = c.succeed(c.s3, u, "PUT", "/"+name.String()+"?tagging", []byte(tags))
	must(c.t, err)
	s, done := c.session()
	defer done()
	info, err := s.Stat(c.t.Context(), name)
	must(c.t, err)
	return bytes.Contains(info.Meta, []byte(`"rewrite"`))
}

// refusesFailback checks that the mirror commands of level 4 fail below that level.
func (d *recoveryData) refusesFailback(current string) {
	d.c.refuses(current, unfinalized, "mirror", "failback", "to-s3")
	d.c.refuses(current, unfinalized, "mirror", "resync", "to-s3", "--overwrite")
}

// failsBack writes an object to the destination of a mirror that the old release has created, and fetches that object.
// The failback has --delete, so the next comparison shows whether it has recognized the copies of both builds.
func (d *recoveryData) failsBack(current string) {
	c, content := d.c, []byte("written at the second site")
	c.run(current, nil, "mirror", "pause", "to-s3")
	app := lines[user](c.t, d.site.run(current, nil, "user", "add", "app", "--json"))[0]
	_, err := d.site.succeed(d.site.s3, app, "PUT", "/media-s3/failover", content)
	must(c.t, err)
	c.run(current, nil, "mirror", "failback", "to-s3", "--delete")
	must(c.t, same(c.run(current, nil, "get", "media/failover"), content))
	c.run(current, nil, "mirror", "resume", "to-s3")
	d.awaitMirrors(current)
}
