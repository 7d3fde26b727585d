package upgrade

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	releases "github.com/foci-store/foci/internal/base/release"
)

var record = flag.Bool("record", false, "record each archive that is missing in testdata")

const recordCommand = "go test ./test/lab/upgrade -run TestRecord -record"

// recording is a kind of archive.
type recording struct {
	name     string
	releases span // releases selects the releases that have such an archive.
	write    func(t *testing.T, old release, w *archiveWriter)
}

var (
	dataRecording     = recording{"data", since(objects), recordData}
	recoveryRecording = recording{"level3", only(recovery), recordRecoveryData}
)

// file returns the path of a release's archive.
func (r recording) file(version string) string {
	return filepath.Join("testdata", r.name+"_"+version+".tar.zst")
}

// TestRecord builds the releases whose archives are missing, and has those releases write the archives.
func TestRecord(t *testing.T) {
	if !*record {
		t.Skip("it writes to testdata; pass -record to run it")
	}
	t.Setenv(modeVariable, "1") // With FOCI_RELEASES=all, observe would record entries that other runs do not produce.
	latest := releases.Release{Version: "0.8.0", Commit: "01b94baf2f25161f14588ccfeb6af1808e6c3b44"}
	for _, r := range slices.Concat(releases.Earlier, []releases.Release{latest}) {
		for _, kind := range []recording{
			dataRecording, recoveryRecording,
			{"server", since(placement), recordServer},
			{"unfinalized-data", only(capacity), recordUnfinalized("testdata/data_0.4.0.tar.zst", protection)},
			{"unfinalized-server", only(capacity), recordUnfinalized("testdata/server_0.7.0.tar.zst", placement)},
		} {
			file := kind.file(r.Version)
			if _, err := os.Stat(file); err == nil || !kind.releases.includes(featuresOfRelease(t, r)) {
				continue
			}
			t.Run(r.Version+"/"+kind.name, func(t *testing.T) {
				old, w := buildRelease(t, r), newArchiveWriter(t)
				old.lasting = true
				kind.write(t, old, w)
				w.save(file)
			})
		}
	}
}

// runRecorded starts the scenarios that open the archives, with the longest first.
func runRecorded(t *testing.T, current string) {
	for _, s := range []struct {
		name     string
		kind     recording
		releases span
		unused   string // unused is the prefix of the archive's entries that the scenario does not need.
		run      func(a *archive, current string)
	}{
		{"level 3", recoveryRecording, recoveryRecording.releases, "", keepsRecordedRecoveryData},
		{"killed", dataRecording, since(objects), backupDir, opensRecordedData},
		{"backup", dataRecording, since(s3), mainCluster + "/nodes", restoresRecordedBackup},
		{"history", dataRecording, only(objects), "", keepsRecordedHistory},
	} {
		for _, r := range slices.Backward(archivedReleases()) {
			if has := featuresOfRelease(t, r); s.releases.includes(has) {
				t.Run(r.Version+"/recorded "+s.name, func(t *testing.T) {
					t.Parallel()
					s.run(extract(t, s.kind.file(r.Version), has, s.unused), current)
				})
			}
		}
	}
}

// recordedData is the form of [data] in an archive. Archives never change, so keep the names and types of the fields.
type recordedData struct {
	Stored  time.Time // Stored is a time after the last write.
	Content map[string][]byte
	Seen    map[string]string
	Part    []byte
	Fences  [2]string

	Alice, Bob        user
	Upload, FirstPart string

	EncryptedSizes map[string]int
	Locks, Trees   map[string]string
}

func recordData(t *testing.T, old release, w *archiveWriter) {
	recordEverything(startRelease(t, old), old, w)
}

func recordServer(t *testing.T, old release, w *archiveWriter) {
	recordEverything(startServer(t, old), old, w)
}

// recordEverything uses every feature, and records the directories of the killed nodes and the backups of the same data.
func recordEverything(c *cluster, old release, w *archiveWriter) {
	site, repository := startNodes(c.t, old, 1), filepath.Join(c.t.TempDir(), "repository")
	f := storeFeatures(c, site, old)
	c.run(old.binary, nil, "backups", "create", "--incremental", repository)
	d := store(c, old)
	f.observe(c, old)
	f.crashMounts(c, old.binary)
	c.Kill()
	site.Kill()
	g, p := d.gateway, d.protected
	w.addJSON(expectedFile, recordedData{
		Stored: time.Now(), Content: d.content, Seen: d.seen, Part: d.part, Fences: d.fences,
		Alice: g.alice, Bob: g.bob, Upload: g.upload, FirstPart: g.firstPart,
		EncryptedSizes: p.sizes, Locks: p.locks, Trees: p.trees,
	})
	w.addJSON(featuresFile, f)
	w.addCluster(mainCluster, c)
	w.addCluster(siteCluster, site)
	recordBackup(c, old.binary, w)
	c.run(old.binary, nil, "backups", "create", repository)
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
	c.run(binary, nil, "backups", "create", backup)
	w.addDir(backupDir, backup)
}

// recordUnfinalized returns a recorder that upgrades an archived cluster without finalizing, and adds objects and files.
func recordUnfinalized(file string, has features) func(*testing.T, release, *archiveWriter) {
	return func(t *testing.T, old release, w *archiveWriter) {
		a := extract(t, file, has, backupDir)
		var r recordedData
		a.readJSON(expectedFile, &r)
		c := a.cluster(mainCluster, old.binary)
		c.start(old.binary)
		for name, size := range map[string]int{"other/upgraded-small": 80, "other/upgraded-large": large + 4} {
			r.Content[name] = random(size)
			c.run(old.binary, random(size), "put", name)
		}
		r.Trees["home"] = c.files(old.binary, "home", "upgraded")
		if s := c.upgradeStatus(old.binary); !s.Ready {
			t.Fatalf("the upgrade does not wait for finalizing: %+v", s)
		}
		c.Kill()
		w.addJSON(expectedFile, r)
		w.addCluster(mainCluster, c)
		if a.holds(featuresFile) {
			var f featureData
			a.readJSON(featuresFile, &f)
			w.addJSON(featuresFile, f)
			w.addDir(siteCluster, a.path(siteCluster))
		}
		recordBackup(c, old.binary, w)
	}
}

// data returns the data that [recordData] has recorded, and a time after the last write.
func (a *archive) data() (*data, time.Time) {
	var r recordedData
	a.readJSON(expectedFile, &r)
	return &data{
		has: a.has, content: r.Content, seen: r.Seen, part: r.Part, fences: r.Fences,
		gateway:   &gatewayData{alice: r.Alice, bob: r.Bob, upload: r.Upload, firstPart: r.FirstPart},
		protected: &protectedData{sizes: r.EncryptedSizes, locks: r.Locks, trees: r.Trees},
	}, r.Stored
}

// opensRecordedData is the scenario "killed" for an archive.
func opensRecordedData(a *archive, current string) {
	d, _ := a.data()
	d.opens(a.cluster(mainCluster, current), current)
}

// restoresRecordedBackup is the scenario "backup" for an archive.
func restoresRecordedBackup(a *archive, current string) {
	d, _ := a.data()
	restored := a.emptyCluster(mainCluster, current).startRestored(release{has: a.has, binary: current})
	d.restores(restored, current, a.path(backupDir))
}

// keepsRecordedHistory is the scenario "history" for an archive.
func keepsRecordedHistory(a *archive, current string) {
	d, stored := a.data()
	c := a.cluster(mainCluster, current)
	migratesHistory(c, current, nil)
	d.hasHistory(c, current, stored)
}

// recordedRecovery is the archived form of a [recoveryData] that has one stage. Keep the names and types of the fields.
type recordedRecovery struct {
	Stage, Backup, Hidden, Marker string
	Content                       []byte

	Owner, Removed user
	Readers        map[string]user
	Roles          []byte

	MirrorKey []byte
}

// recordRecoveryData records the first stage of [keepsRecoveryData].
func recordRecoveryData(t *testing.T, old release, w *archiveWriter) {
	d := startRecoveryData(t, old)
	d.extend(old.binary, "release")
	d.c.awaitShards()
	for name := range mirrors { // A running mirror would connect to the recorded address as soon as its node starts.
		d.c.run(old.binary, nil, "mirror", "pause", name)
	}
	d.c.Kill()
	d.site.Kill()
	s, access := d.stages[0], d.access
	w.addJSON(expectedFile, recordedRecovery{
		Stage: s.name, Backup: s.backup, Hidden: s.hidden, Marker: s.marker, Content: s.content,
		Owner: access.owner, Removed: access.removed, Readers: access.readers, Roles: access.roles, MirrorKey: d.mirrorKey,
	})
	w.addCluster(mainCluster, d.c)
	w.addCluster(siteCluster, d.site)
	w.addDir(backupDir, d.repository)
}

// keepsRecordedRecoveryData is the scenario "level 3" for an archive. It has no mixed cluster and no rollback.
func keepsRecordedRecoveryData(a *archive, current string) {
	var r recordedRecovery
	a.readJSON(expectedFile, &r)
	c, site := a.cluster(mainCluster, current), a.cluster(siteCluster, current)
	d := &recoveryData{
		c: c, site: site, repository: a.path(backupDir),
		access: &accessData{owner: r.Owner, removed: r.Removed, readers: r.Readers, roles: r.Roles},
		stages: []stage{{name: r.Stage, content: r.Content, backup: r.Backup, hidden: r.Hidden, marker: r.Marker}},
	}
	site.start(current)
	c.start(current)
	c.run(current, nil, "destination", "set", "site", "--address", site.Remotes()[0], "--secret", site.credential)
	c.run(current, r.MirrorKey, "destination", "set", "store", "--address", "http://"+site.s3, "--secret", "-")
	for name := range mirrors {
		c.run(current, nil, "mirror", "resume", name)
	}
	d.awaitMirrors(current)
	d.compare(current)
	d.roll(current, c.Nodes[:2]) // At least one of these nodes holds a data shard, so a read needs the release's parity.
	d.refusesFailback(current)
	d.finalizes(current)
	d.restoresCluster(a.has, current)
}
