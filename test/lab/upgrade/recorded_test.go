package upgrade

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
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
	for _, r := range archivedReleases() {
		for _, kind := range []recording{dataRecording, recoveryRecording} {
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

// recordData records the directories of killed nodes, and a backup of the same data.
func recordData(t *testing.T, old release, w *archiveWriter) {
	c := startRelease(t, old)
	d := store(c, old)
	c.Kill()
	r := recordedData{Stored: time.Now(), Content: d.content, Seen: d.seen, Part: d.part, Fences: d.fences}
	if g := d.gateway; g != nil {
		r.Alice, r.Bob, r.Upload, r.FirstPart = g.alice, g.bob, g.upload, g.firstPart
	}
	if p := d.protected; p != nil {
		r.EncryptedSizes, r.Locks, r.Trees = p.sizes, p.locks, p.trees
	}
	w.addJSON(expectedFile, r)
	w.addCluster(mainCluster, c)
	if old.has >= s3 { // Make the backup after archiving the directories. The backup replays the journals, and the archive must hold them unreplayed.
		c.start(old.binary)
		backup := filepath.Join(t.TempDir(), "backup")
		c.run(old.binary, nil, "backup", backup)
		w.addDir(backupDir, backup)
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
