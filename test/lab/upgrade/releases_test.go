package upgrade

import (
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"testing"

	releases "github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/internal/protocol/feature"
)

// featuresOf has the features of each release. Each build must open the data of all releases.
var featuresOf = map[string]features{
	"0.1.0": objects,
	"0.2.0": protocol2,
	"0.3.0": s3,
	"0.3.1": fileSystems,
	"0.4.0": protection,
	"0.5.0": recovery,
	"0.6.0": autonomy,
	"0.7.0": placement,
	"0.8.0": capacity,
}

// features names what a release supports. Each value includes the earlier ones.
type features int

const (
	objects     features = iota // puts, appends, removes, large objects, metadata, unlimited history
	protocol2                   // protocol 2, [retention], removal of one version, uploads in parts
	s3                          // S3, users, conditional puts, locks, created buckets, backups
	fileSystems                 // protocol 4, versioning, quotas, shared copies, file systems
	protection                  // protocol 6, encryption, object lock, forwarding
	recovery                    // protocol 7, erasure coding, snapshots, mirrors, incremental backups, roles, named keys
	autonomy                    // protocol 8, healing, backup schedules, alerts, identity policies, websites, exports
	placement                   // protocol 9, automatic layouts, lists of disks, compression, API tokens
	capacity                    // protocol 10, wide codes, changes of a code, quotas of prefixes, disabled keys

	// everything stands for the features of this tree's build, which include those of all releases.
	everything features = math.MaxInt
)

// span selects releases by their features. Both ends are included.
type span struct{ first, last features }

func only(f features) span  { return span{f, f} }
func since(f features) span { return span{f, everything} }

func (s span) includes(f features) bool { return s.first <= f && f <= s.last }

// release is a release that has been built.
type release struct {
	has    features
	binary string
	// lasting reports that the data is for an archive, or comes from an archive. Such data must be small and must never expire.
	lasting bool
}

// scenario is a test of an old release together with this tree's build.
type scenario struct {
	name     string
	releases span // releases selects the releases that the scenario applies to.
	usual    span // usual selects the releases for which the scenario is more than a repetition.
	run      func(t *testing.T, old release, current string)
}

// scenarios returns the scenarios, with the longest first. older and newest are the features of the two latest releases.
//
// With FOCI_RELEASES=1, some scenarios run with only one of the two releases. A scenario that tests differences between
// builds uses the older release. A scenario that tests the most common upgrade uses the newest release. A scenario that
// applies to neither release runs only with FOCI_RELEASES=all.
func scenarios(older, newest features) []scenario {
	all, none := since(objects), span{everything, objects}
	// Finalizing an upgrade from the newest release changes nothing until this tree adds a feature level.
	finalizable := newest
	if feature.Newest.Info().Release != releases.Version {
		finalizable = older
	}
	return []scenario{
		{"leftovers", only(placement), all, shedsLeftovers},
		{"level 3", since(recovery), only(newest), keepsRecoveryData},
		{"rolling", since(protection), only(finalizable), rollsBackAndFinalizes},
		{"automatic placement", only(autonomy), all, switchesToAutomatic},
		// Later releases change groups themselves, so their clients see the same layouts as this tree's clients.
		{"groups", since(protection), only(protection), followsGroupChanges},
		{"mixed", since(protocol2), only(older), runsMixed},
		{"level 4", since(autonomy), only(older), keepsAutonomyData},
		{"level 5", since(placement), only(newest), keepsPlacementData},
		{"killed and backup", only(newest), all, opensDataAndRestoresBackup},
		// The scenario "killed and backup" covers the newest release, and "mixed" kills nodes of the older release.
		{"killed", all, none, func(t *testing.T, old release, current string) { opensData(t, old, current, (*cluster).Kill) }},
		// The scenarios "rolling" and "mixed" also open the directories of nodes that have stopped cleanly.
		{"stopped", all, none, func(t *testing.T, old release, current string) { opensData(t, old, current, (*cluster).stop) }},
		{"downgrade", since(protection), only(newest), opensUnfinalizedData},
		// The scenarios "killed and backup" and "rolling" also restore a backup that a release's command has made.
		{"backup", since(s3), none, restoresBackup},
		{"under load", since(protocol2), only(newest), func(t *testing.T, old release, current string) { upgradeUnderLoad(t, old.binary, current) }},
		{"listing rows", only(recovery), all, fillsListingRows},
		{"staying buckets", only(recovery), all, followsStayingBuckets},
		{"erasure coding", only(protection), all, refusesCodedBuckets},
		{"compression", only(autonomy), all, keepsCompressedObjects},
		{"small shards", only(recovery), all, readsSmallShards},
		{"wide codes", since(recovery), only(newest), usesWideCodes},
		{"exports", only(recovery), all, refusesExports},
		{"format 2", only(protection), all, upgradesFileSystems},
		{"format 2 with mounts", only(protection), all, fencesMounts},
		{"encryption and object lock", only(fileSystems), all, usesProtection},
		{"backup of copies", only(fileSystems), all, readsBackupOfCopies},
		{"reversible", only(s3), all, staysReversible},
		{"object model", only(s3), all, usesObjectModel},
		{"file system", only(s3), all, usesFileSystem},
	}
}

// modeVariable is the environment variable that enables and selects the tests of releases.
const modeVariable = "FOCI_RELEASES"

// exhaustive reports whether the test builds every release, and runs each scenario with every release that it applies to.
func exhaustive() bool { return os.Getenv(modeVariable) == "all" }

// amount returns full in the exhaustive mode, and usual otherwise.
func amount[T any](usual, full T) T {
	if exhaustive() {
		return full
	}
	return usual
}

// usuallyBuilt is the number of latest releases that are built in every mode.
const usuallyBuilt = 2

// archivedReleases returns the releases that are built only in the exhaustive mode.
func archivedReleases() []releases.Release {
	return releases.Earlier[:len(releases.Earlier)-usuallyBuilt]
}

// TestReleases upgrades each release directly to this tree's build.
func TestReleases(t *testing.T) {
	if os.Getenv(modeVariable) == "" {
		t.Skip("it builds releases from the git history; set FOCI_RELEASES=1 to run it")
	}
	current := buildCurrent(t)
	selected := releases.Earlier
	if !exhaustive() {
		selected = selected[len(archivedReleases()):]
	}
	built := make([]release, len(selected))
	for i, r := range selected {
		built[i] = buildRelease(t, r)
	}
	// The scenarios start thousands of small processes that compete for the CPUs. With the runtime's defaults, much of
	// their CPU time goes to waking threads and collecting tiny heaps.
	t.Setenv("GOMAXPROCS", "1")
	t.Setenv("GOGC", "400")
	previous := debug.SetGCPercent(400)
	t.Cleanup(func() { debug.SetGCPercent(previous) })
	if exhaustive() {
		t.Run(selected[0].Version+"/history", func(t *testing.T) { keepsHistory(t, built[0], current, built) })
	}
	for _, s := range scenarios(built[len(built)-2].has, built[len(built)-1].has) {
		for i, old := range built {
			if s.releases.includes(old.has) && (s.usual.includes(old.has) || exhaustive()) {
				t.Run(selected[i].Version+"/"+s.name, func(t *testing.T) {
					t.Parallel()
					s.run(t, old, current)
				})
			}
		}
	}
	runRecorded(t, current)
}

// featuresOfRelease returns the features of a release.
func featuresOfRelease(t *testing.T, r releases.Release) features {
	t.Helper()
	has, ok := featuresOf[r.Version]
	if !ok {
		t.Fatalf("add release %s to featuresOf", r.Version)
	}
	return has
}

// buildRelease builds a release. A missing commit is a failure, so that CI cannot pass by skipping.
func buildRelease(t *testing.T, r releases.Release) release {
	t.Helper()
	has := featuresOfRelease(t, r)
	binary, missing := buildCommit(t, r.Commit, sourcesFor(t, has))
	if missing != "" {
		t.Fatalf("%s; the test needs a clone with the full history", missing)
	}
	return release{has: has, binary: binary}
}

// opensData ends all nodes of a release and starts the current build on their directories.
func opensData(t *testing.T, old release, current string, end func(*cluster)) {
	storesAndOpens(startRelease(t, old), old, current, end)
}

// opensDataAndRestoresBackup combines the scenarios "killed" and "backup", so that the release stores its data only once.
func opensDataAndRestoresBackup(t *testing.T, old release, current string) {
	c := startRelease(t, old)
	d := store(c, old)
	c.Kill()
	d.startsAndCompares(c, current)
	backup := filepath.Join(t.TempDir(), "backup")
	c.run(old.binary, nil, "backup", backup)
	d.resume(c, current)
	c.Kill()
	d.restores(c.startRestoredOn(release{has: old.has, binary: current}, len(c.Nodes)), current, backup)
}

// opensUnfinalizedData checks that an old release can open everything that the current build stores before
// the upgrade is finalized.
func opensUnfinalizedData(t *testing.T, old release, current string) {
	c := startRelease(t, old)
	c.stop()
	c.start(current)
	storesAndOpens(c, release{has: old.has, binary: current}, old.binary, (*cluster).Kill)
}

// storesAndOpens stores data with the running build, ends all nodes, and compares the data with another build.
func storesAndOpens(c *cluster, old release, current string, end func(*cluster)) {
	d := store(c, old)
	end(c)
	d.opens(c, current)
}

// opens starts a build on the directories of nodes that have ended, compares the data, and continues to use the data.
func (d *data) opens(c *cluster, current string) {
	d.startsAndCompares(c, current)
	d.resume(c, current)
}

// sameLogAsRecovery selects the releases whose logs the test of 0.5.0 already covers. These releases write the same segment
// format, and [store] has them write a subset of the same records.
var sameLogAsRecovery = span{fileSystems, protection}

// startsAndCompares starts a build on the directories of nodes that have ended, compares the data, and scrubs the logs.
// It then rebuilds the indexes and compares the data again, unless the test of another release covers that step.
func (d *data) startsAndCompares(c *cluster, current string) {
	c.start(current)
	if d.has < protocol2 {
		c.issueCredential(current)
	}
	d.compare(c, current)
	if got := c.keepingHistory(current); (got != "") != (d.has < protocol2) {
		c.t.Errorf("foci doctor says that these nodes keep all history: %q", got)
	}
	c.run(current, nil, "scrub", "--wait")
	if sameLogAsRecovery.includes(d.has) && !exhaustive() {
		return
	}

	// The log alone must be enough, in the formats of both builds.
	c.run(current, []byte("new"), "put", "other/new")
	c.rebuildIndexes(current)
	d.compareBySession(c, current)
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
			d.compareBySession(c, current)
			c.restart(c.Nodes[0], current)
		}
		c.halfUpgraded = !last && old.has < fileSystems
		if i == 0 || exhaustive() {
			c.restart(n, current)
		} else { // The scenario "killed" runs only in the exhaustive mode, so this scenario opens the directories of killed nodes.
			n.Kill()
			must(t, n.Start(current, patience))
		}
		if last && old.has < s3 {
			// The nodes may now change the layout at any time, and such a client cannot read a changed layout.
			old.binary = current
		}
		if i == 0 { // The only upgraded node forwards to two nodes of the release.
			if copies := c.forwardedPut(old); copies != 2 {
				t.Errorf("%d copies were forwarded, want 2", copies)
			}
		}
		// The session reads after each node's upgrade. Outside the exhaustive mode, each build's commands read after only one upgrade.
		if i == 1 || exhaustive() {
			d.compare(c, old.binary)
		} else if last {
			d.compareBySession(c, old.binary)
		}
		if i == 0 || exhaustive() {
			d.compare(c, current)
		}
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
	d.restores(c.startRestoredOn(release{has: old.has, binary: current}, len(c.Nodes)), current, backup)
}

// restores restores a backup of the data into an empty cluster, compares the data, and continues to use the data.
func (d *data) restores(restored *cluster, current, backup string) {
	restored.run(current, nil, "backup", "--verify", backup)
	restored.run(current, nil, "restore", backup)
	d.gateway.uploadPartAgain(restored, d.seen)
	d.compareBySession(restored, current)
	d.resume(restored, current)
}
