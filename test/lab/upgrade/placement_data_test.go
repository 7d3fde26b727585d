package upgrade

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/testcontent"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// keepsPlacementData takes the data of feature level 5 through an upgrade, a rollback and a second upgrade after a crash, as
// [keepsRecoveryData] does for level 3. The current build then adds a disk to the release's layout, reads without one of the
// release's disks, and restores the release's backup.
func keepsPlacementData(t *testing.T, old release, current string) {
	d := startPlacementData(t, old)
	c, n := d.c, d.c.Nodes[0]
	d.extend(old.binary)
	backup := filepath.Join(t.TempDir(), "backup")
	c.run(old.binary, nil, "backups", "create", backup)

	for _, binary := range []string{current, old.binary} {
		c.restart(n, binary)
		d.extend(binary)
		d.compare(binary)
	}

	c.Kill()
	d.removeIndexes()
	slices.Reverse(n.Args) // The node recognizes each disk by its label.
	c.start(current)
	c.run(current, nil, "upgrade", "finalize")
	d.extend(current)
	d.compare(current)
	d.compare(old.binary)

	before := d.layout(current).Backends
	n.Args = append(n.Args, d.spare)
	c.restart(n, current)
	d.awaitSpread(current, before)
	n.Args = n.Args[1:]
	c.restart(n, current)
	d.hasContent(c, current, d.contents)
	c.Kill()

	restored := startNodes(t, release{has: old.has, binary: current}, 1)
	restored.run(current, nil, "restore", backup, "--bucket", "logs")
	restored.run(current, nil, "restore", backup, "--bucket", "packed")
	d.hasContent(restored, current, d.contents[:1])
}

// placementData is the data of feature level 5: a machine with a list of disks and the code 2+2, a compressed bucket, a
// compressed file system and an API token.
type placementData struct {
	c        *cluster
	spare    string // spare is a blank disk.
	console  string // console is the address of the admin API.
	token    string
	contents [][]byte // contents holds the large object of each stage.
}

// startPlacementMachine starts an empty machine. The text more is added to its foci.toml.
func startPlacementMachine(t *testing.T, old release, more string) *placementData {
	disks := []string{process.NewDisk(t), process.NewDisk(t), process.NewDisk(t), process.NewDisk(t)}
	port := testports.Reserve(t, 3)
	c := &cluster{t: t, s3: fmt.Sprint("127.0.0.1:", port+1)}
	d := &placementData{c: c, spare: process.NewDisk(t), console: fmt.Sprint("127.0.0.1:", port+2)}
	var err error
	settings := fmt.Sprintf("[s3]\nlisten = %q\n[console]\nlisten = %q\n[repair]\nrate = \"1GiB\"\n", c.s3, d.console)
	c.Cluster, err = process.NewMachine(t.TempDir(), port, settings+more)
	must(t, err)
	t.Cleanup(c.end)
	n := c.Nodes[0]
	n.Args, c.keys, c.credential = disks, n.Dir, filepath.Join(n.Dir, "admin.credential")
	c.start(old.binary)
	return d
}

func startPlacementData(t *testing.T, old release) *placementData {
	d := startPlacementMachine(t, old, "")
	c := d.c
	c.run(old.binary, nil, "bucket", "create", "logs", "--compress")
	c.run(old.binary, nil, "fs", "create", "packed", "--compress")
	d.token = strings.TrimSpace(string(c.run(old.binary, nil, "token", "add", "monitor", "--read-only")))
	return d
}

// smallText is the size of a compressed object that is a single record with several blocks.
const smallText = 200 << 10

// extend adds a small and a large compressed object, and replaces the compressed file.
func (d *placementData) extend(binary string) {
	stage := len(d.contents)
	content := testcontent.Mixed(large, uint64(stage))
	d.c.run(binary, content, "put", fmt.Sprint("logs/large-", stage))
	d.c.run(binary, content[:smallText], "put", fmt.Sprint("logs/small-", stage))
	d.c.program(binary, content[:smallText], "write-report", "packed")
	d.contents = append(d.contents, content)
}

// hasContent fails unless a cluster has the objects of the given stages, and the file of the last of those stages.
func (d *placementData) hasContent(c *cluster, binary string, contents [][]byte) {
	read, done := c.reader(binary)
	defer done()
	for stage, content := range contents {
		must(c.t, same(read(fmt.Sprint("logs/large-", stage), ""), content))
		must(c.t, same(read(fmt.Sprint("logs/small-", stage), ""), content[:smallText]))
	}
	must(c.t, same(c.program(binary, nil, "read-report", "packed", ""), contents[len(contents)-1][:smallText]))
}

// compare checks the layout and the content with the given build's commands. It checks the token at the running node.
func (d *placementData) compare(binary string) {
	c := d.c
	if l := d.layout(binary); !l.Automatic {
		c.t.Errorf("the layout is not automatic: %+v", l)
	}
	if stat := c.run(binary, nil, "bucket", "stat", "logs", "--json"); !bytes.Contains(stat, []byte(`"2+2"`)) {
		c.t.Errorf("the bucket does not have the code 2+2: %s", stat)
	}
	d.hasContent(c, binary, d.contents)
	c.run(binary, nil, "bucket", "check", "logs")
	type row struct {
		Bucket string
		client.Usage
	}
	rows := lines[row](c.t, c.run(binary, nil, "usage", "--json"))
	if !slices.ContainsFunc(rows, func(r row) bool { return r.Bucket == "logs" && r.StoredBytes > 0 && r.StoredBytes < r.Bytes*3/4 }) {
		c.t.Errorf("the bucket logs is not compressed: %+v", rows)
	}
	for token, want := range map[string]int{d.token: http.StatusOK, d.token + "0": http.StatusUnauthorized} {
		r, err := c.sendTo(d.console, user{}, "GET", "/api/v1/buckets", nil, "Authorization", "Bearer "+token)
		if err != nil || r.status != want {
			c.t.Errorf("the admin API returned status %d and %s, want status %d: %v", r.status, r.body, want, err)
		}
	}
}

func (d *placementData) layout(binary string) client.LayoutStatus {
	return lines[client.LayoutStatus](d.c.t, d.c.run(binary, nil, "layout", "show", "--json"))[0]
}

// awaitSpread waits until the spare disk holds its share of the data. The spare disk is the only disk that has no backend
// in the list "before". The directory cannot identify the disk, because foci layout show omits directories if the node is slow.
func (d *placementData) awaitSpread(binary string, before []client.LayoutBackend) {
	isFilled := func(b client.LayoutBackend) bool {
		return b.Share > 0 && !slices.ContainsFunc(before, func(known client.LayoutBackend) bool { return known.Disk == b.Disk })
	}
	testwait.Until(d.c.t, patience, "the data spreads to the new disk", func() error {
		l := d.layout(binary)
		if len(l.Moves) > 0 || !slices.ContainsFunc(l.Backends, isFilled) {
			return fmt.Errorf("the moves are %+v, and the backends are %+v", l.Moves, l.Backends)
		}
		return nil
	})
}

// removeIndexes removes the index of each backend on the disks of the stopped node.
func (d *placementData) removeIndexes() {
	for _, disk := range d.c.Nodes[0].Args {
		removed := false
		must(d.c.t, filepath.WalkDir(disk, func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.Name() != "index" {
				return err
			}
			removed = true
			return cmp.Or(os.RemoveAll(path), fs.SkipDir)
		}))
		if !removed {
			d.c.t.Fatalf("the disk %s has no index", disk)
		}
	}
}
