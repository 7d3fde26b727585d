package upgrade

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// These patterns match the files that show the progress of a migration.
var (
	raisedDirectory   = regexp.MustCompile(`"format": ?11\b`)
	migratedLayout    = regexp.MustCompile(fmt.Sprintf(`"needs_release_with_feature_level": ?%d\b`, layout.Format))
	migratingVersions = regexp.MustCompile(`"migrating": ?true`)
	frozenFileSystem  = regexp.MustCompile(`\(upgrade\)`) // The record of a freeze names its purpose.
)

// matches returns the number of files that match a pattern of names, and whose content matches a regular expression.
// It skips large files, such as the recorded segments, so that a poll is quick.
func matches(content *regexp.Regexp, dirs []string, name string) (count int) {
	const maxSize = 2 << 20
	for _, dir := range dirs {
		files, _ := filepath.Glob(filepath.Join(dir, name)) // The patterns are valid.
		for _, file := range files {
			if info, err := os.Stat(file); err != nil || info.Size() > maxSize {
				continue
			}
			if text, err := os.ReadFile(file); err == nil && content.Match(text) {
				count++
			}
		}
	}
	return count
}

// awaitLayout waits until the given nodes have stored the migrated layout, also on their disks.
func (c *cluster) awaitLayout(nodes ...*process.Member) {
	c.t.Helper()
	for _, n := range nodes {
		testwait.True(c.t, patience, "the node in "+n.Dir+" stores the migrated layout", func() bool {
			return matches(migratedLayout, []string{n.Dir}, "layout.json") == 1 && matches(migratedLayout, n.Args, identity.CopyFile) == len(n.Args)
		})
	}
}

// awaitMigration waits until the cluster has migrated everything. It only reads, because a migration needs no command.
func (c *cluster) awaitMigration(binary string) {
	c.t.Helper()
	c.awaitLayout(c.Nodes...)
	c.awaitData(binary)
}

// awaitData waits for the migrations that run in the background.
func (c *cluster) awaitData(binary string) {
	c.t.Helper()
	testwait.Until(c.t, patience, "the versions and the file systems are migrated", func() error {
		buckets, fileSystems := c.try(binary, nil, "bucket", "ls", "--json"), c.try(binary, nil, "fs", "ls", "--json")
		if buckets.status != 0 || fileSystems.status != 0 {
			return fmt.Errorf("%s%s", buckets.stderr, fileSystems.stderr)
		}
		for _, b := range lines[client.Bucket](c.t, buckets.stdout) {
			if b.Migrating || b.Name == "photos" && b.Versioning != client.VersioningEnabled {
				return fmt.Errorf("the bucket is %+v", b)
			}
		}
		for _, f := range lines[struct{ Format int }](c.t, fileSystems.stdout) {
			if f.Format != 2 {
				return fmt.Errorf("the file systems are\n%s", fileSystems.stdout)
			}
		}
		return nil
	})
}

// finishes waits for the end of a disturbed migration, compares the data, and continues to use the data.
func (a *archive) finishes(c *cluster, current string) {
	c.awaitMigration(current)
	if f := a.features(); f != nil {
		f.compareContent(c, current)
	}
	d := a.data()
	d.compareBySession(c, current)
	d.resume(c, current)
}

// migratesWithoutNode migrates with two of three nodes. The third node joins later, and must then stand in for another node.
func migratesWithoutNode(a *archive, current string) {
	c, d := a.cluster(mainCluster, current), a.data()
	first, late := c.Nodes[:2], c.Nodes[2:]
	c.startSome(current, first)
	c.awaitLayout(first...)
	c.awaitData(current)
	d.compareBySession(c, current)

	c.startSome(current, late)
	c.awaitLayout(late...)
	c.Nodes[1].Kill()
	maps.DeleteFunc(d.content, func(name string, _ []byte) bool { return strings.HasPrefix(name, "papers/") }) // They need that node.
	maps.DeleteFunc(d.seen, func(what, _ string) bool { return strings.Contains(what, " papers/") })
	d.compareBySession(c, current)
	c.startSome(current, c.Nodes[1:2])
	a.finishes(c, current)
}

// migratesOnFullDisks starts the nodes on disks without any free space, where they must serve all objects. With a part of Foci's
// reserve, they must migrate the layout and serve all files. The other migrations may wait, but must finish once there is room.
func migratesOnFullDisks(a *archive, current string) {
	const partOfReserve = 32 << 20
	t, c, d := a.t, a.cluster(mainCluster, current), a.data()
	disks := c.ownDisks()
	remove := func(name string) {
		for _, disk := range disks {
			must(t, os.Remove(filepath.Join(disk, name)))
		}
	}
	for _, disk := range disks {
		c.shrinkDisk(disk)
		must(t, os.WriteFile(filepath.Join(disk, "reserve"), make([]byte, partOfReserve), 0o600))
		must(t, process.FillDisk(filepath.Join(disk, "ballast")))
	}
	c.start(current)
	d.observeBySession(c, map[string]string{}) // The call checks the current content.
	remove("reserve")
	c.awaitLayout(c.Nodes...)
	put := func() outcome { return c.try(current, random(large), "put", "other/large") }
	if o := put(); !strings.Contains(string(o.stderr), "full") {
		t.Errorf("a large put has the exit status %d and the error %q, want a full disk", o.status, o.stderr)
	}
	d.gateway.checkAccess(c)
	for name, want := range d.protected.trees {
		if got := c.files(current, name); got != want {
			t.Errorf("on full disks, the file system %s has\n%swant\n%s", name, got, want)
		}
	}

	remove("ballast")
	testwait.True(t, patience, "the disks accept writes", func() bool { return put().status == 0 })
	a.finishes(c, current)
}

// ownDisks returns the disks of a server. For any other cluster, it moves each node's directory to a new disk.
func (c *cluster) ownDisks() (disks []string) {
	if c.isServer() {
		return c.Nodes[0].Args
	}
	for _, n := range c.Nodes {
		disk := process.NewDisk(c.t)
		must(c.t, errors.Join(os.CopyFS(disk, os.DirFS(n.Dir)), os.RemoveAll(n.Dir), os.Symlink(disk, n.Dir)))
		disks = append(disks, disk)
	}
	return disks
}

// migratesDespiteKills kills all nodes as soon as each step of the migration leaves its first trace in a file. A kill can
// come late, so the test logs the progress at each kill. Only the first kill is exact in a cluster, where a single node cannot
// pass the first step.
func migratesDespiteKills(a *archive, current string) {
	c := a.cluster(mainCluster, current)
	var dirs, backends []string
	for _, n := range c.Nodes {
		dirs, backends = append(dirs, n.Dir), append(backends, backendDirs(a.t, n)...)
	}
	type step struct {
		name    string
		nodes   []*process.Member
		content *regexp.Regexp
		dirs    []string
		file    string
	}
	steps := []step{
		{"a directory is raised", c.Nodes[:1], raisedDirectory, backends, "backend.json"},
		{"the layout is proposed", c.Nodes, migratedLayout, dirs, "keeper/*"},
	}
	if c.isServer() {
		steps = append(steps, step{"a disk has the layout", c.Nodes, migratedLayout, backends, identity.CopyFile})
	}
	steps = append(steps, step{"a node has the layout", c.Nodes, migratedLayout, dirs, "layout.json"})
	if a.has == s3 {
		steps = append(steps, step{"versions are being migrated", c.Nodes, migratingVersions, dirs, "layout.json"})
	} else {
		steps = append(steps, step{"a file system is frozen", c.Nodes, frozenFileSystem, backends, "segments/*.seg"})
	}
	for _, s := range steps {
		c.killWhen(current, s.nodes, s.name, func() bool { return matches(s.content, s.dirs, s.file) > 0 })
		a.t.Logf("killed when %s: %d of %d", s.name, matches(s.content, s.dirs, s.file), len(s.dirs))
	}
	c.start(current)
	a.finishes(c, current)
}

// killWhen starts nodes without waiting for them, and kills them as soon as a condition holds.
func (c *cluster) killWhen(binary string, nodes []*process.Member, what string, holds func() bool) {
	for _, n := range nodes {
		cmd, err := n.Launch(binary)
		must(c.t, err)
		defer cmd.Wait()
		defer cmd.Process.Kill()
	}
	// The pauses of testwait are longer than a step.
	for deadline := time.Now().Add(patience); !holds(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatalf("waited %v until %s", patience, what)
		}
	}
}

// refusesMigratedData starts the last release on a node's migrated directories. The release must end with an error, and
// must change no file.
func refusesMigratedData(a *archive, last, current string) {
	skipIfSameProtocol(a.t, last, current)
	c := a.cluster(mainCluster, current)
	n := c.Nodes[0]
	c.start(current)
	c.awaitLayout(c.Nodes...)
	c.Kill()
	c.keepsFiles(append([]string{n.Dir}, n.Args...), func() {
		reason := fmt.Sprintf("the layout has format %d", layout.Format)
		if err := n.Start(last, patience); err == nil || !strings.Contains(c.Said(), reason) {
			a.t.Fatalf("the start of the last release returned %v, want a refusal with %q", err, reason)
		}
	})
	c.start(current)
	a.finishes(c, current)
}

// keepsFiles fails if a function changes any file in the given directories.
func (c *cluster) keepsFiles(dirs []string, do func()) {
	before := c.digests(dirs)
	do()
	after := c.digests(dirs)
	for file := range after {
		if before[file] != after[file] {
			c.t.Errorf("%s is new or has changed", file)
		}
		delete(before, file)
	}
	if len(before) > 0 {
		c.t.Errorf("these files are gone: %q", slices.Sorted(maps.Keys(before)))
	}
}

// digests returns the digest of each file in some directories by path.
func (c *cluster) digests(dirs []string) map[string]string {
	all := map[string]string{}
	for _, top := range dirs {
		must(c.t, filepath.WalkDir(top, func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() {
				return err
			}
			content, err := os.ReadFile(path)
			all[path] = digest(content)
			return err
		}))
	}
	return all
}
