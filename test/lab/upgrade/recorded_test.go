package upgrade

import "github.com/foci-store/foci/internal/operate/topology"

// recordedData is the form of [data] in an archive. Archives never change, so keep the names and types of the fields.
type recordedData struct {
	Content map[string][]byte
	Seen    map[string]string
	Part    []byte
	Fences  [2]string

	Alice, Bob        user
	Upload, FirstPart string

	EncryptedSizes map[string]int
	Locks, Trees   map[string]string
}

// data returns the recorded data.
func (a *archive) data() *data {
	var r recordedData
	a.readJSON(expectedFile, &r)
	return &data{
		has: a.has, content: r.Content, seen: r.Seen, part: r.Part, fences: r.Fences,
		gateway:   &gatewayData{alice: r.Alice, bob: r.Bob, upload: r.Upload, firstPart: r.FirstPart},
		protected: &protectedData{sizes: r.EncryptedSizes, locks: r.Locks, trees: r.Trees},
	}
}

// features returns the recorded features, or nil for a release before 0.6.0.
func (a *archive) features() (f *featureData) {
	if a.has >= autonomy {
		a.readJSON(featuresFile, &f)
	}
	return f
}

// opensData starts the current build on the directories of killed nodes, compares the data, and continues to use the data.
func opensData(a *archive, current string) {
	c, d, f := a.cluster(mainCluster, current), a.data(), a.features()
	c.start(current)
	c.awaitMigration(current)
	if f != nil {
		f.compare(c, current)
	}
	d.compare(c, current)
	if got := c.keepingHistory(current); (got != "") != (a.has == objects) {
		c.t.Errorf("foci doctor says that these nodes keep all history: %q", got)
	}
	// Healing moves data, so it stays off in a cluster whose operator has never had it.
	if s := lines[topology.HealingStatus](c.t, c.run(current, nil, "healing", "--json"))[0]; s.Enabled != (a.has >= autonomy) {
		c.t.Errorf("the state of healing is %+v", s)
	}
	c.run(current, nil, "scrub", "--wait")
	if a.isRepetition {
		return
	}

	// The log alone must be enough, in the formats of both builds.
	c.run(current, []byte("new"), "put", "other/new")
	c.rebuildIndexes(current)
	d.compareBySession(c, current)
	d.resume(c, current)
	if f != nil {
		f.compareContent(c, current)
		site := a.cluster(siteCluster, current)
		site.start(current)
		site.awaitMigration(current)
		f.resume(c, site, current)
	}
	if a.holds(encryptedDir) {
		continuesEncrypted(a, c, current)
	}
}

// restoresBackups restores each backup of an archive into an empty cluster, compares the data, and continues to use the data.
func restoresBackups(a *archive, current string) {
	for _, dir := range []string{backupDir, repositoryDir} {
		if dir == repositoryDir && !a.holds(dir) {
			continue
		}
		c, d := a.startEmpty(current), a.data()
		c.commands(current, "backups verify "+a.path(dir), "restore "+a.path(dir), "confirm-restore --yes --original-gone --skip job")
		c.awaitMigration(current) // A restore brings the old formats back.
		if f := a.features(); f != nil {
			f.compare(c, current)
		}
		d.gateway.uploadPartAgain(c, d.seen)
		d.compareBySession(c, current)
		if !a.isRepetition {
			d.resume(c, current)
		}
		c.Kill()
	}
}
