package upgrade

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// recordedRecovery is the archived form of a [recoveryData]. Keep the names and types of the fields.
type recordedRecovery struct {
	Stage, Backup, Hidden, Marker string
	Content                       []byte

	Owner, Removed user
	Readers        map[string]user
	Roles          []byte

	MirrorKey []byte
}

// keepsRecoveryData opens the archive with the features that 0.5.0 added. Later archives have them in a [featureData].
func keepsRecoveryData(a *archive, current string) {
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
	c.awaitMigration(current)
	testwait.True(a.t, patience, "the old index gets its rows for listings", func() bool {
		return strings.Count(c.Said(), "the index has all rows for fast listings") == len(c.Nodes)
	})
	c.reconnect(current, site, r.MirrorKey)
	for _, name := range mirrors {
		c.run(current, nil, "mirror", "resume", name)
	}
	d.awaitMirrors(current)
	d.compare(current)
	d.decodes(current, c.Nodes[:2]) // At least one of these nodes holds a data shard, so a read needs the release's parity.
	d.continues(current)
	c.Kill()
	site.Kill()

	restored := a.startEmpty(current)
	restored.run(current, nil, "restore", d.repository)
	restored.run(current, nil, "confirm-restore", "--yes")
	restored.hasMedia(current, "media", d.stages)
	restored.hasReport(current, "", d.stages[1].liveReport())
	d.access.compare(restored, current)
}

// continues restarts all nodes from their logs, and adds a stage. It then fails back, removes the release's snapshot,
// and promotes the mirror of the file system.
func (d *recoveryData) continues(current string) {
	c := d.c
	c.rebuildIndexes(current)
	d.site.rebuildIndexes(current)
	d.extend(current, "upgraded")
	d.failsBack(current)
	d.compare(current)

	first, last := d.stages[0], d.stages[1]
	d.restores(current, d.stages[:1])
	c.run(current, nil, "fs", "snapshot", "rm", "home", first.name)
	c.run(current, nil, "fs", "check", "home")
	c.hasReport(current, last.name, last.content)
	d.site.run(current, nil, "fs", "promote", "home")
	d.site.hasReport(current, "", last.liveReport())
}

// failsBack writes an object to the destination of a mirror that the old release has created, and fetches that object.
// The failback has --delete, so the next comparison shows whether it has recognized the copies of both builds.
func (d *recoveryData) failsBack(current string) {
	c, content := d.c, []byte("written at the second site")
	c.run(current, nil, "mirror", "pause", "to-s3")
	app := lines[user](c.t, d.site.run(current, nil, "user", "add", "app", "--rights", "*=rw", "--json"))[0]
	_, err := d.site.succeed(d.site.s3, app, "PUT", "/media-s3/failover", content)
	must(c.t, err)
	c.run(current, nil, "mirror", "failback", "to-s3", "--delete")
	must(c.t, same(c.run(current, nil, "get", "media/failover"), content))
	c.run(current, nil, "mirror", "resume", "to-s3")
	d.awaitMirrors(current)
}

// recoveryData is a coded bucket, snapshots, mirrors, a backup repository, roles and named keys.
type recoveryData struct {
	c          *cluster
	site       *cluster // site is the destination of the mirrors and of partial restores.
	repository string
	access     *accessData
	stages     []stage
	restored   int // restored counts the partial restores, each of which needs a new bucket.
}

// stage is the data that one build has added. Its object and its snapshot have the stage's name.
type stage struct {
	name    string
	content []byte // content is the content of the object, and of the file in the snapshot.
	backup  string // backup is the ID of the backup at the end of the stage.
	// hidden and marker are the IDs of a noncurrent version, and of the delete marker that hides that version.
	hidden, marker string
}

// deletedKey returns the key that has the stage's noncurrent version and delete marker.
func (s stage) deletedKey() string { return s.name + "-deleted" }

// hiddenContent returns the content of the noncurrent version, which is large enough to be coded.
func (s stage) hiddenContent() []byte { return append([]byte(s.name), s.content...) }

// listedVersion is a version or a delete marker in the JSON output of foci put, foci rm and foci ls --versions.
type listedVersion struct {
	ID           string `json:"version_id"`
	Latest       bool
	DeleteMarker bool `json:"delete_marker"`
}

// liveReport returns the content that replaces the file after the snapshot, so that only the snapshot holds the old blocks.
func (s stage) liveReport() []byte { return append([]byte(s.name), random(100<<10)...) }

// mirrors lists the mirrors of the bucket to a Foci cluster and to an S3 store, and the mirror of the file system.
var mirrors = []string{"to-foci", "to-s3", "files"}

// extend adds a stage with the commands of the given build, and waits for the mirrors.
func (d *recoveryData) extend(binary, name string) {
	c := d.c
	c.t.Logf("stage %s", name)
	s := stage{name: name, content: random(300<<10 + len(d.stages))} // Objects of up to 256 KiB are not coded.
	c.program(binary, s.content, "write-report", "home")
	c.run(binary, nil, "fs", "snapshot", "create", "home", name)
	c.program(binary, s.liveReport(), "write-report", "home")
	c.run(binary, s.content, "put", "media/"+name)
	deleted := "media/" + s.deletedKey()
	s.hidden = lines[listedVersion](c.t, c.run(binary, s.hiddenContent(), "put", deleted, "--json"))[0].ID
	s.marker = lines[listedVersion](c.t, c.run(binary, nil, "rm", deleted, "--json"))[0].ID

	report := lines[backup.Report](c.t, c.run(binary, nil, "backups", "create", d.repository, "--json"))[0]
	if n := len(d.stages); report.Parent != d.stages[n-1].backup || report.Written >= large {
		c.t.Errorf("the backup does not share the large object with backup %s: %+v", d.stages[n-1].backup, report)
	}
	s.backup = report.Backup
	d.stages = append(d.stages, s)
	d.awaitMirrors(binary)
}

// awaitMirrors waits until every mirror has copied the earlier writes.
func (d *recoveryData) awaitMirrors(binary string) {
	for _, name := range mirrors {
		d.c.run(binary, nil, "mirror", "wait", name, "--timeout", patience.String())
	}
}

// awaitShards waits until every backend holds only shards of the large objects.
func (c *cluster) awaitShards() {
	s, done := c.session()
	defer done()
	testwait.Until(c.t, patience, "the backends hold shards", func() error {
		nodes, err := peer.Nodes(c.t.Context(), s.Client())
		must(c.t, err)
		for _, n := range nodes {
			if n.Node == nil {
				return fmt.Errorf("node %s does not respond", n.Name)
			}
			if b := n.Node.Backends[0]; b.Shards == 0 || b.WaitingBytes > 0 || b.MissingShards > 0 {
				return fmt.Errorf("node %s has %d shards, lacks %d, and has yet to convert %d bytes", n.Name, b.Shards, b.MissingShards, b.WaitingBytes)
			}
		}
		return nil
	})
}

// decodes stops one node at a time, and reads the coded objects without that node.
func (d *recoveryData) decodes(binary string, nodes []*process.Member) {
	for _, n := range nodes {
		d.c.awaitShards()
		must(d.c.t, n.Stop(patience))
		d.c.hasMedia(binary, "media", d.stages)
		must(d.c.t, n.Start(binary, patience))
	}
}

// compare checks the data of all stages with the commands of the given build.
func (d *recoveryData) compare(binary string) {
	c, last := d.c, d.stages[len(d.stages)-1]
	c.hasMedia(binary, "media", d.stages)
	c.run(binary, nil, "bucket", "check", "media")

	for _, s := range d.stages {
		c.hasReport(binary, s.name, s.content)
	}
	c.hasReport(binary, "", last.liveReport())
	if got := c.run(binary, nil, "fs", "snapshot", "schedule", "home", "--json"); !bytes.Contains(got, []byte(`"monthly":3`)) {
		c.t.Errorf("the snapshot schedule is %s, want 3 monthly snapshots", got)
	}

	for _, name := range mirrors {
		c.run(binary, nil, "mirror", "verify", name, "--content")
	}
	for _, bucket := range []string{"media", "media-s3"} {
		must(c.t, same(d.site.run(binary, nil, "get", bucket+"/"+last.name), last.content))
	}
	d.site.hasReport(binary, "", last.liveReport())

	c.run(binary, nil, "backups", "verify", d.repository)
	d.restores(binary, d.stages)
	d.access.compare(c, binary)
}

// restores checks that the backup of the last of the given stages has the objects of all those stages.
func (d *recoveryData) restores(binary string, stages []stage) {
	d.restored++
	bucket := fmt.Sprint("restored-", d.restored)
	d.site.run(binary, nil, "restore", d.repository, "--backup", stages[len(stages)-1].backup, "--bucket", "media", "--as", bucket)
	d.site.hasMedia(binary, bucket, stages)
}

// hasMedia fails unless a bucket has the large object, and the objects, noncurrent versions and delete markers of the given stages.
func (c *cluster) hasMedia(binary, bucket string, stages []stage) {
	c.t.Helper()
	session, done := c.session()
	defer done()
	must(c.t, same(c.read(session, bucket+"/chunks", ""), random(large)))
	versions := lines[listedVersion](c.t, c.run(binary, nil, "ls", "--versions", bucket, "--json"))
	for _, s := range stages {
		must(c.t, same(c.read(session, bucket+"/"+s.name, ""), s.content))
		must(c.t, same(c.read(session, bucket+"/"+s.deletedKey(), s.hidden), s.hiddenContent()))
		if !slices.Contains(versions, listedVersion{ID: s.marker, Latest: true, DeleteMarker: true}) {
			c.t.Errorf("bucket %s lacks the current delete marker %s of stage %s: %+v", bucket, s.marker, s.name, versions)
		}
	}
}

// hasReport fails unless the file in a snapshot has the given content. An empty name selects the live file.
func (c *cluster) hasReport(binary, snapshot string, want []byte) {
	c.t.Helper()
	must(c.t, same(c.program(binary, nil, "read", "home", snapshot, "report"), want))
}
