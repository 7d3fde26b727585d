package upgrade

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	releases "github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/test/process"
)

// featuresOf has the features of each release. Each build must open the data of all releases.
var featuresOf = map[string]features{
	"0.1.0": objects,
	"0.2.0": protocol2,
	"0.3.0": s3,
	"0.3.1": fileSystems,
	"0.4.0": protection,
}

// features names what a release supports. Each value includes the earlier ones.
type features int

const (
	objects     features = iota // puts, appends, removes, large objects, metadata, unlimited history
	protocol2                   // protocol 2, [retention], removal of one version, uploads in parts
	s3                          // S3, users, conditional puts, locks, created buckets, backups
	fileSystems                 // protocol 4, versioning, quotas, shared copies, file systems
	protection                  // protocol 6, encryption, object lock, forwarding
)

// release is a release that has been built.
type release struct {
	has    features
	binary string
	writer string // the program from testdata that uses the release's Go client
}

// TestReleases upgrades each release directly to this tree's build.
func TestReleases(t *testing.T) {
	if os.Getenv("FOCI_RELEASES") == "" {
		t.Skip("it builds every release from the git history; set FOCI_RELEASES=1 to run it")
	}
	current, err := process.Build(t.TempDir())
	must(t, err)
	tree := withPrograms(t, release{has: protection, binary: current}, "../../..")
	built := make([]release, len(releases.Earlier))
	for i, r := range releases.Earlier {
		built[i] = buildRelease(t, r.Version)
	}
	for i, old := range built {
		run := func(name string, test func(*testing.T)) {
			t.Run(releases.Earlier[i].Version+"/"+name, func(t *testing.T) {
				t.Parallel()
				test(t)
			})
		}
		if old.has < fileSystems { // To save time, "mixed" covers the clean stop of later releases.
			run("stopped", func(t *testing.T) { opensData(t, old, current, (*cluster).stop) })
		}
		if old.has >= protection {
			run("downgrade", func(t *testing.T) { opensUnfinalizedData(t, old, tree) })
			run("rolling", func(t *testing.T) { rollsBackAndFinalizes(t, old, current) })
			run("groups", func(t *testing.T) { followsGroupChanges(t, old, current) })
		}
		if old.has == protection {
			run("erasure coding", func(t *testing.T) { refusesCodedBuckets(t, old, current) })
			run("format 2", func(t *testing.T) { upgradesFileSystems(t, old, current) })
			run("format 2 with mounts", func(t *testing.T) { fencesMounts(t, old, current) })
		}
		run("killed", func(t *testing.T) { opensData(t, old, current, (*cluster).Kill) })
		if old.has < protocol2 {
			run("history", func(t *testing.T) { keepsHistory(t, old, current, built) })
			continue
		}
		run("mixed", func(t *testing.T) { runsMixed(t, old, current) })
		run("under load", func(t *testing.T) { upgradeUnderLoad(t, old.binary, current) })
		if old.has >= s3 {
			run("backup", func(t *testing.T) { restoresBackup(t, old, current) })
		}
		if old.has == fileSystems {
			run("encryption and object lock", func(t *testing.T) { usesProtection(t, old, current) })
			run("backup of copies", func(t *testing.T) { readsBackupOfCopies(t, old, current) })
		}
		if old.has == s3 {
			run("reversible", func(t *testing.T) { staysReversible(t, old, current) })
			run("object model", func(t *testing.T) { usesObjectModel(t, old, current) })
			run("file system", func(t *testing.T) { usesFileSystem(t, old, current) })
		}
	}
}

// buildRelease builds a release. A missing commit is a failure, so that CI cannot pass by skipping.
func buildRelease(t *testing.T, version string) release {
	t.Helper()
	rows := releases.Since(version)
	has, ok := featuresOf[version]
	if !ok || len(rows) == 0 {
		t.Fatalf("add release %s to both featuresOf and internal/base/release", version)
	}
	dir := t.TempDir()
	binary, why, err := process.BuildAt(rows[0].Commit, dir)
	must(t, err)
	if why != "" {
		t.Fatalf("%s; the test needs a clone with the full history", why)
	}
	return withPrograms(t, release{has: has, binary: binary}, filepath.Join(dir, "src")) // BuildAt has put the module in src.
}

// filesSuffix turns the path of a build's binary into the path of that build's file system test program.
const filesSuffix = "-files"

// withPrograms builds the programs in testdata against the module of a release.
func withPrograms(t *testing.T, r release, module string) release {
	t.Helper()
	build := func(source, program string) {
		text, err := os.ReadFile(source)
		must(t, err)
		must(t, os.WriteFile(program+".go", text, 0o600))
		cmd := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-o", program, program+".go")
		cmd.Dir = module
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("building %s in %s: %v\n%s", source, module, err, out)
		}
	}
	r.writer = r.binary + "-writer"
	if r.has < protocol2 {
		build("testdata/writer_0.1.0.go", r.writer)
	} else {
		build("testdata/writer_0.2.0.go", r.writer)
	}
	if r.has >= protection {
		build("testdata/files_0.4.0.go", r.binary+filesSuffix)
	}
	return r
}

// opensData ends all nodes of a release and starts the current build on their directories.
func opensData(t *testing.T, old release, current string, end func(*cluster)) {
	storesAndOpens(startRelease(t, old), old, current, end)
}

// opensUnfinalizedData checks that an old release can open everything that the current build stores before
// the upgrade is finalized.
func opensUnfinalizedData(t *testing.T, old, tree release) {
	c := startRelease(t, old)
	c.stop()
	c.start(tree.binary)
	storesAndOpens(c, tree, old.binary, (*cluster).Kill)
}

// storesAndOpens stores data with the running build, ends all nodes, and compares the data with another build.
func storesAndOpens(c *cluster, old release, current string, end func(*cluster)) {
	t, d := c.t, store(c, old)
	end(c)
	c.start(current)
	if old.has < protocol2 {
		c.issueCredential(current)
	}
	d.compare(c, current)
	c.run(current, nil, "scrub", "--wait")
	if got := c.keepingHistory(current); (got != "") != (old.has < protocol2) {
		t.Errorf("foci doctor says that these nodes keep all history: %q", got)
	}

	// The log alone must be enough, in the formats of both builds.
	c.run(current, []byte("new"), "put", "other/new")
	c.Kill()
	for _, n := range c.Nodes {
		must(t, os.RemoveAll(filepath.Join(backendDir(t, n), "index")))
	}
	c.start(current)
	d.compare(c, current)
	d.resume(c, current)
}

// runsMixed upgrades one node after the other and reads with the clients of both builds. Before
// the last node, it takes the first node back to the release, if that can open the current formats.
func runsMixed(t *testing.T, old release, current string) {
	c := startRelease(t, old)
	d := store(c, old)
	if copies := c.forwardedPut(old); (copies != 0) != (old.has >= protection) {
		t.Errorf("the nodes of the release were asked to forward %d copies", copies)
	}
	for i, n := range c.Nodes {
		last := i == len(c.Nodes)-1
		if last && old.has >= s3 {
			c.halfUpgraded = false
			c.restart(c.Nodes[0], old.binary) // this node serves S3
			d.compare(c, current)
			c.restart(c.Nodes[0], current)
		}
		c.halfUpgraded = !last && old.has < fileSystems
		c.restart(n, current)
		if last && old.has < s3 {
			// The nodes may now change the layout at any time, and such a client cannot read a changed layout.
			old.binary = current
		}
		if i == 0 { // The only upgraded node forwards to two nodes of the release.
			if copies := c.forwardedPut(old); copies != 2 {
				t.Errorf("%d copies were forwarded, want 2", copies)
			}
		}
		d.compare(c, old.binary)
		d.compare(c, current)
	}
	d.resume(c, old.binary)
}

// restoresBackup restores the backup of a release into a new cluster of the current build.
func restoresBackup(t *testing.T, old release, current string) {
	c := startRelease(t, old)
	d := store(c, old)
	backup := filepath.Join(t.TempDir(), "backup")
	c.run(old.binary, nil, "backup", backup)
	c.Kill()

	restored := newCluster(t, release{has: old.has, binary: current}, c.keys)
	restored.restored = true
	restored.start(current)
	restored.run(current, nil, "backup", "--verify", backup)
	restored.run(current, nil, "restore", backup)
	d.gateway.uploadPartAgain(restored, d.seen)
	d.compare(restored, current)
	d.resume(restored, current)
}
