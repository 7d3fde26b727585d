package upgrade

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/base/release"
)

const (
	// modeVariable is the environment variable that enables the tests of releases.
	modeVariable = "FOCI_RELEASES"
	// patience bounds every wait for something that must happen.
	patience      = 2 * time.Minute
	archiveSuffix = ".tar.zst"
)

// features names the kinds of data in an archive. Each value includes the earlier ones.
type features int

const (
	objects    features = iota // puts, appends, removes, large objects, metadata, unlimited history
	protocol2                  // [retention], removal of one version, uploads in parts
	s3                         // S3, users, conditional puts, locks, created buckets, backups
	protection                 // encryption, object lock, file systems
	autonomy                   // healing, and a [featureData]

	everything = autonomy
)

// lacking has the features of the archives that lack some kinds of data.
var lacking = map[string]features{
	"data_0.1.0": objects, "data_0.2.0": protocol2, "data_0.3.0": s3, "data_0.3.1": s3,
	"data_0.4.0": protection, "data_0.5.0": protection, "level3_0.5.0": protection, "unfinalized-data_0.8.0": protection,
}

// repetitions lists the archives that differ little from another archive. With FOCI_RELEASES=1, the test compares their data
// and their backups, but does not go on to use the data.
var repetitions = []string{
	"data_0.3.1", "data_0.4.0", "data_0.6.0", "data_0.7.0", "data_0.8.0", "server_0.7.0", "server_0.8.0", "unfinalized-server_0.8.0",
}

// exhaustive reports whether the tests also run their costly repetitions.
func exhaustive() bool { return os.Getenv(modeVariable) == "all" }

func archiveName(file string) string { return strings.TrimSuffix(filepath.Base(file), archiveSuffix) }

func archiveFile(name string) string { return filepath.Join("testdata", name+archiveSuffix) }

func featuresOfArchive(file string) features {
	if has, ok := lacking[archiveName(file)]; ok {
		return has
	}
	return everything
}

// archives returns the names of all archives, with the largest kinds and the latest releases first.
func archives(t *testing.T) (names []string) {
	files, err := filepath.Glob(archiveFile("*"))
	must(t, err)
	for _, file := range slices.Backward(files) {
		names = append(names, archiveName(file))
	}
	for _, r := range release.Earlier {
		if !slices.Contains(names, "data_"+r.Version) {
			t.Fatalf("release %s has no archive; record it as the comment of package test/lab/upgrade describes", r.Version)
		}
	}
	return names
}

// TestReleases upgrades the data of each release, and the processes of the last release, to this tree's build.
func TestReleases(t *testing.T) {
	if os.Getenv(modeVariable) == "" {
		t.Skip("it takes minutes, and builds the last release from the git history; set FOCI_RELEASES=1 to run it")
	}
	current, last := buildCurrent(t), buildLast(t)
	// The scenarios start thousands of small processes that compete for the CPUs. With the runtime's defaults, much of
	// their CPU time goes to waking threads and collecting tiny heaps.
	t.Setenv("GOMAXPROCS", "1")
	t.Setenv("GOGC", "400")
	previous := debug.SetGCPercent(400)
	t.Cleanup(func() { debug.SetGCPercent(previous) })

	run := func(name string, scenario func(t *testing.T)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(t)
		})
	}
	run("live/one by one", func(t *testing.T) { upgradesOneByOne(t, last, current) })
	run("live/all together", func(t *testing.T) { upgradesAllTogether(t, last, current) })
	run("live/mirror, source first", func(t *testing.T) { resumesMirrors(t, last, current, true) })
	run("live/mirror, destination first", func(t *testing.T) { resumesMirrors(t, last, current, false) })
	run("live/clients", func(t *testing.T) { refusesOtherClients(t, last, current) })

	onArchives := func(name string, scenario func(a *archive, current string), unused []string, archives ...string) {
		for _, a := range archives {
			run(name+"/"+a, func(t *testing.T) { scenario(extract(t, archiveFile(a), unused...), current) })
		}
	}
	backups, nodes := []string{backupDir, repositoryDir}, []string{mainCluster + "/nodes", mainCluster + "/disks", siteCluster}
	for _, name := range archives(t) {
		if name == "level3_0.5.0" {
			onArchives("open", keepsRecoveryData, nil, name)
			onArchives("extract", extractsBackups, nodes, name)
			continue
		}
		onArchives("open", opensData, backups, name)
		if featuresOfArchive(name) >= s3 {
			onArchives("restore", restoresBackups, nodes, name)
			onArchives("extract", extractsBackups, nodes, name)
		}
	}
	onArchives("restore encrypted", restoresEncrypted, slices.Concat(nodes, backups), "data_0.9.0", "server_0.9.0")
	onArchives("history", keepsHistory, nil, "data_0.1.0")

	// The data of 0.3.0 has old versions, the data of 0.4.0 has old file systems, and a server has copies of the layout.
	migrated := []string{"data_0.3.0", "data_0.4.0", "server_0.8.0"}
	onArchives("node down", migratesWithoutNode, backups, migrated[:2]...)
	onArchives("full disks", migratesOnFullDisks, backups, migrated...)
	onArchives("kills", migratesDespiteKills, backups, migrated...)
	onArchives("refused", func(a *archive, current string) { refusesMigratedData(a, last, current) }, backups, "data_0.9.0", "server_0.9.0")
}
