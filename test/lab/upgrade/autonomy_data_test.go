package upgrade

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/testing/testwait"
)

// keepsAutonomyData takes the data of feature level 4 through an upgrade, a rollback and a second upgrade after a crash, as
// [keepsRecoveryData] does for level 3. It ends with a restore of the backups that the schedule has made under both builds.
func keepsAutonomyData(t *testing.T, old release, current string) {
	d := startAutonomyData(t, old)
	c := d.c
	d.extend(old.binary)

	c.stop()
	c.start(current)
	d.extend(current)
	d.compare(c, current)

	c.stop()
	c.start(old.binary)
	d.extend(old.binary)
	d.compare(c, old.binary)

	c.rebuildIndexes(current)
	c.run(current, nil, "upgrade", "finalize")
	d.extend(current)
	d.compare(c, current)
	d.compare(c, old.binary)
	c.Kill()

	restored := c.startRestored(release{has: old.has, binary: current})
	restored.run(current, d.offsiteKey, "destination", "add", "offsite", "s3", "http://"+d.site.s3, "--region", "us-east-1", "--secret", "-")
	restored.run(current, nil, "restore", "dest://offsite/backups/daily", "--bucket", "album")
	d.hasObjects(restored, current)
}

// autonomyData is the data of feature level 4: the settings in testdata/level4.yaml, small shards, an export and scheduled backups.
type autonomyData struct {
	c          *cluster
	site       *cluster // site stores the backups.
	offsiteKey []byte
	declared   []byte   // declared is the output of the release's foci export.
	contents   [][]byte // contents holds the object of each stage.
}

func startAutonomyData(t *testing.T, old release) *autonomyData {
	d := &autonomyData{c: startRelease(t, old), site: startNodes(t, old, 1)}
	c, dir := d.c, t.TempDir()
	d.site.run(old.binary, nil, "bucket", "create", "backups")
	d.offsiteKey = d.site.run(old.binary, nil, "user", "add", "backup")
	declaration, err := os.ReadFile("testdata/level4.yaml")
	must(t, err)
	declaration = bytes.ReplaceAll(declaration, []byte("STORE"), []byte("http://"+d.site.s3))
	for name, content := range map[string][]byte{"level4.yaml": declaration, "secret": []byte(declaredSecret), "offsite": d.offsiteKey} {
		must(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	c.run(old.binary, nil, "apply", "-f", filepath.Join(dir, "level4.yaml"), "--accept-risks", "--yes")
	c.run(old.binary, []byte("private"), "put", "album/private")
	c.run(old.binary, nil, "fs", "create", "home")
	c.run(old.binary, nil, strings.Fields(fmt.Sprintf("fs export add files home --uid %d --gid %d", os.Getuid(), os.Getgid()))...)
	d.declared = c.run(old.binary, nil, "export")
	return d
}

// extend adds an object that is stored as small shards, replaces the exported file, and runs the backup schedule.
func (d *autonomyData) extend(binary string) {
	content := random(40<<10 + len(d.contents))
	d.c.run(binary, content, "put", fmt.Sprint("album/", len(d.contents)))
	d.c.program(binary, content, "write-report", "home")
	d.contents = append(d.contents, content)
	d.c.run(binary, nil, "backups", "schedule", "run", "daily")
}

// compare checks the settings and the data with the given build's commands. It checks the rights through the running gateway.
func (d *autonomyData) compare(c *cluster, binary string) {
	if got := c.run(binary, nil, "export"); !bytes.Equal(got, d.declared) {
		c.t.Errorf("the settings are\n%s\nwant\n%s", got, d.declared)
	}
	d.hasObjects(c, binary)
	c.run(binary, nil, "backups", "verify", "dest://offsite/backups/daily")

	ann, bob := user{AccessKey: "ann", SecretKey: declaredSecret}, user{AccessKey: "bob", SecretKey: declaredSecret}
	testwait.Until(c.t, patience, "the export has the last content", func() error { // The gateway caches the file system's pages.
		got, err := c.succeed(c.s3, ann, "GET", "/files/report", nil)
		if err != nil {
			return err
		}
		return same(got, d.contents[len(d.contents)-1])
	})
	for target, u := range map[string]user{"/album/private": ann, "/album/0": bob} {
		if r := c.send(u, "GET", target, nil); r.status != http.StatusForbidden {
			c.t.Errorf("GET %s as %s: status %d, want 403", target, u.AccessKey, r.status)
		}
	}
}

func (d *autonomyData) hasObjects(c *cluster, binary string) {
	read, done := c.reader(binary)
	defer done()
	for i, content := range d.contents {
		must(c.t, same(read(fmt.Sprint("album/", i), ""), content))
	}
}
