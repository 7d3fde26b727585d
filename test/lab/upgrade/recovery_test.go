package upgrade

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// keepsRecoveryData takes the data of feature level 3 through an upgrade, a rollback and a restore. Each stage adds data and
// checks the data of all stages, so each build also reads and extends what the other build has written. The exhaustive mode
// adds a second upgrade after a crash.
func keepsRecoveryData(t *testing.T, old release, current string) {
	d := startRecoveryData(t, old)
	c := d.c
	d.extend(old.binary, "release")
	c.awaitShards()

	d.roll(current, c.Nodes[:1]) // This node serves S3.
	d.extend(current, "mixed")
	if exhaustive() { // Other runs skip this comparison, because the next stage also reads this data with the current build.
		d.compare(current)
	}
	d.compare(old.binary)

	d.roll(current, c.Nodes[1:])
	d.site.restart(d.site.Nodes[0], current)
	if old.has <= recovery {
		d.refusesFailback(current)
	}
	d.extend(current, "upgraded")
	d.compare(current)

	d.roll(old.binary, c.Nodes)
	d.site.restart(d.site.Nodes[0], old.binary)
	d.extend(old.binary, "rolled-back")
	d.compare(old.binary)
	if exhaustive() { // Other runs skip this step, because keepsRecordedRecoveryData covers it with the same formats.
		d.finalizes(current)
	}
	d.restoresCluster(old.has, current)
}

// finalizes restarts all nodes from their logs, finalizes the upgrade, and adds a last stage. It then removes a snapshot,
// and promotes the mirror of the file system.
func (d *recoveryData) finalizes(current string) {
	c := d.c
	c.rebuildIndexes(current)
	d.site.rebuildIndexes(current)
	c.run(current, nil, "upgrade", "finalize")
	d.site.run(current, nil, "upgrade", "finalize")
	d.extend(current, "finalized")
	d.failsBack(current)
	d.compare(current)

	first, last := d.stages[0], d.stages[len(d.stages)-1]
	d.restores(current, d.stages[:1])
	c.run(current, nil, "fs", "snapshot", "rm", "home", first.name)
	c.run(current, nil, "fs", "check", "home")
	c.hasReport(current, d.stages[1].name, d.stages[1].content)
	d.site.run(current, nil, "fs", "promote", "home")
	d.site.hasReport(current, "", last.liveReport())
}

// restoresCluster kills both clusters, and restores the last backup into a new cluster.
func (d *recoveryData) restoresCluster(has features, current string) {
	c, last := d.c, d.stages[len(d.stages)-1]
	c.Kill()
	d.site.Kill()

	restored := c.startRestored(release{has: has, binary: current})
	restored.run(current, nil, "restore", d.repository)
	restored.hasMedia(current, "media", d.stages)
	restored.hasReport(current, "", last.liveReport())
	d.access.compare(restored, current)
}

// recoveryData is the data of feature level 3: a coded bucket, snapshots, mirrors, a backup repository, roles and named keys.
type recoveryData struct {
	c          *cluster
	site       *cluster // site is the destination of the mirrors and of partial restores.
	mirrorKey  []byte   // mirrorKey is the key pair of the site's S3 user.
	repository string
	access     *accessData
	stages     []stage
	restored   int // restored counts the partial restores, each of which needs a new bucket.
}

// stage is the data that one build has added. Its object, its snapshot and its named key all have the stage's name.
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

// mirrors holds the arguments of foci mirror add by the mirror's name.
var mirrors = map[string][]string{
	"to-foci": {"media", "site"},
	"to-s3":   {"media", "store/media-s3"},
	"files":   {"home", "site"},
}

// startRecoveryData starts two clusters of a release, and defines everything that the stages add data to.
func startRecoveryData(t *testing.T, old release) *recoveryData {
	c, site, binary := startRelease(t, old), startNodes(t, old, 1), old.binary
	d := &recoveryData{c: c, site: site, repository: filepath.Join(t.TempDir(), "repository"), access: storeAccess(c, binary)}
	c.run(binary, nil, "bucket", "create", "media", "--erasure", "2+1", "--yes")
	c.run(binary, nil, "bucket", "set", "media", "--versioning", "enabled")
	c.run(binary, nil, "fs", "create", "home", "--lease-ttl", "4s")
	c.run(binary, nil, "fs", "snapshot", "schedule", "home", "--monthly", "3")

	c.run(binary, nil, "destination", "add", "site", "foci", site.Remotes()[0], "--secret", site.credential)
	d.mirrorKey = site.run(binary, nil, "user", "add", "mirror")
	c.run(binary, d.mirrorKey, "destination", "add", "store", "s3", "http://"+site.s3, "--secret", "-")
	for name, args := range mirrors {
		c.run(binary, nil, slices.Concat([]string{"mirror", "add", "--name", name}, args)...)
	}
	return d
}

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
	if len(d.stages) == 0 {
		c.run(binary, random(large), "put", "media/chunks")
	}
	d.access.extend(c, binary, name)

	report := lines[backup.Report](c.t, c.run(binary, nil, "backup", "--incremental", d.repository, "--json"))[0]
	if n := len(d.stages); n > 0 && (report.Parent != d.stages[n-1].backup || report.Written >= large) {
		c.t.Errorf("the backup does not share the large object with backup %s: %+v", d.stages[n-1].backup, report)
	}
	s.backup = report.Backup
	d.stages = append(d.stages, s)
	d.awaitMirrors(binary)
}

// awaitMirrors waits until every mirror has copied the earlier writes.
func (d *recoveryData) awaitMirrors(binary string) {
	for name := range mirrors {
		d.c.run(binary, nil, "mirror", "wait", name, "--timeout", patience.String())
	}
}

// awaitShards waits until every backend holds only shards of the large objects.
func (c *cluster) awaitShards() {
	s, done := c.session()
	defer done()
	testwait.Until(c.t, patience, "the backends hold shards", func() error {
		nodes, err := s.Client().Nodes(c.t.Context())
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

// roll restarts nodes with the given build. While a node is down, that build must decode the shards of all stages.
func (d *recoveryData) roll(binary string, nodes []*process.Member) {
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

	for name := range mirrors {
		c.run(binary, nil, "mirror", "verify", name, "--content")
	}
	for _, bucket := range []string{"media", "media-s3"} {
		must(c.t, same(d.site.run(binary, nil, "get", bucket+"/"+last.name), last.content))
	}
	d.site.hasReport(binary, "", last.liveReport())

	c.run(binary, nil, "backup", "--verify", d.repository)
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
	read, done := c.reader(binary)
	defer done()
	must(c.t, same(read(bucket+"/chunks", ""), random(large)))
	versions := lines[listedVersion](c.t, c.run(binary, nil, "ls", "--versions", bucket, "--json"))
	for _, s := range stages {
		must(c.t, same(read(bucket+"/"+s.name, ""), s.content))
		must(c.t, same(read(bucket+"/"+s.deletedKey(), s.hidden), s.hiddenContent()))
		if !slices.Contains(versions, listedVersion{ID: s.marker, Latest: true, DeleteMarker: true}) {
			c.t.Errorf("bucket %s lacks the current delete marker %s of stage %s: %+v", bucket, s.marker, s.name, versions)
		}
	}
}

// hasReport fails unless the file in a snapshot has the given content. An empty name selects the live file.
func (c *cluster) hasReport(binary, snapshot string, want []byte) {
	c.t.Helper()
	must(c.t, same(c.program(binary, nil, "read-report", "home", snapshot), want))
}
