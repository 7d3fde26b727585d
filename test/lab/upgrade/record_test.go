package upgrade

import (
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/foci-store/foci/internal/base/release"
)

var record = flag.Bool("record", false, "record the archives of this tree's release in testdata")

// TestRecord has this tree's build write its archives, and then opens them. Without -record, it discards the archives,
// and only checks that the recorder works.
func TestRecord(t *testing.T) {
	dir := "testdata"
	if !*record {
		if !exhaustive() {
			t.Skip("it takes minutes; set FOCI_RELEASES=all to run it")
		}
		dir = t.TempDir()
	}
	current := buildCurrent(t)
	for kind, start := range map[string]func(*testing.T) *cluster{
		"data": func(t *testing.T) *cluster { return startNodes(t, current, 3) },
		"server": func(t *testing.T) *cluster {
			c := startServer(t, current)
			c.commands(current, "master-key default --off") // Ciphertext does not compress, and an archive must stay small.
			return c
		},
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(dir, kind+"_"+release.Version+archiveSuffix)
			if _, err := os.Stat(file); err == nil {
				t.Fatalf("%s exists, and an archive must never change", file)
			}
			// The subtest's end removes the original disks, because a node refuses to start beside a second copy of a disk.
			isWritten := t.Run("write", func(t *testing.T) {
				w := newArchiveWriter(t)
				recordEverything(start(t), current, w)
				w.save(file)
			})
			if !isWritten {
				return
			}
			opensData(extract(t, file), current)
			restoresBackups(extract(t, file), current)
			restoresEncrypted(extract(t, file), current)
		})
	}
}

// recordEverything uses every feature, and records the directories of the killed nodes and the backups of the same data.
func recordEverything(c *cluster, binary string, w *archiveWriter) {
	site, repository := startNodes(c.t, binary, 1), filepath.Join(c.t.TempDir(), "repository")
	w.addDir(encryptedDir, storeEncrypted(c, binary))
	f := storeFeatures(c, site, binary)
	c.run(binary, nil, "backups", "create", "--plain", repository)
	d := store(c, binary)
	f.observe(c, binary)
	f.crashMounts(c, binary)
	c.Kill()
	site.Kill()
	g, p := d.gateway, d.protected
	w.addJSON(expectedFile, recordedData{
		Content: d.content, Seen: d.seen, Part: d.part, Fences: d.fences,
		Alice: g.alice, Bob: g.bob, Upload: g.upload, FirstPart: g.firstPart,
		EncryptedSizes: p.sizes, Locks: p.locks, Trees: p.trees,
	})
	w.addJSON(featuresFile, f)
	w.addCluster(mainCluster, c)
	w.addCluster(siteCluster, site)
	recordBackup(c, binary, w)
	c.run(binary, nil, "backups", "create", "--plain", repository)
	w.addDir(repositoryDir, repository)
}

// recordBackup starts the nodes again, and records a single backup. Archive the directories first, because a backup
// replays the journals of the crashed mounts.
func recordBackup(c *cluster, binary string, w *archiveWriter) {
	c.start(binary)
	for _, fs := range lines[struct{ Name string }](c.t, c.run(binary, nil, "fs", "ls", "--json")) {
		c.run(binary, nil, "fs", "check", fs.Name, "--recover-silent") // A backup would wait for the crashed mounts.
	}
	backup := filepath.Join(c.t.TempDir(), "backup")
	c.run(binary, nil, "backups", "create", "--plain", backup)
	w.addDir(backupDir, backup)
}
