package powercut

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/test/process"
)

// largeSize has more chunks than an upload keeps in flight without borrowing.
const largeSize = 22 << 20

// serverCode is the default code of a single server, which has one of its serverDisks data disks for each shard.
var serverCode, serverDisks = func() (string, int) {
	if process.IsWide() {
		return "5+2", 7
	}
	return "2+2", 4
}()

// serverBucketFlags replaces [bucketFlags] on a single server. The other buckets have the default code.
var serverBucketFlags = map[string]string{"replicated": "--replicas 3", "encrypted": "--encrypt", "single": "--replicas 1"}

// newServerSite returns the site of a single server, and its blank disks.
func newServerSite(t *testing.T, fileSystem string) (*site, state) {
	s := &site{FileSystem: fileSystem, Dir: t.TempDir(), Port: testports.Reserve(t, nodeCount+1), Files: map[string][]byte{}, IsServer: true}
	blank, err := fileSystems[fileSystem].blank()
	must(t, err)
	must(t, execute(binary, "master-key", "create", "--master-key-file", s.path("master.key")))
	s.Files["master.key"], err = os.ReadFile(s.path("master.key"))
	must(t, err)
	disks := map[string]image{diskName(systemDisk, 0): blank}
	for i := range serverDisks {
		disks[diskName(dataDisk, i)] = blank
	}
	return s, state{Disks: disks}
}

// serverArgs returns the further arguments of foci serve. The server uses the ports of the nodes that the site lacks.
func (s *site) serverArgs() []string {
	args := []string{"--addr", fmt.Sprint("127.0.0.1:", s.Port), "--console", fmt.Sprint("127.0.0.1:", s.Port+1), "--metrics", s.metrics()}
	if process.IsWide() {
		args = append(args, "--redundancy", serverCode)
	}
	for i := range serverDisks {
		args = append(args, s.path(diskName(dataDisk, i)))
	}
	return args
}

func (s *site) metrics() string { return fmt.Sprint("127.0.0.1:", s.Port+2) }

// createServer starts the server for the first time, and copies its credential from the system disk.
func (c *cluster) createServer() {
	must(c.t, c.startNode(0))
	credential, err := exec.Command("cat", c.path(diskName(systemDisk, 0), "node", "admin.credential")).Output()
	must(c.t, err)
	c.Files["admin.credential"] = credential
	c.writeFiles()
}

// overwriter returns a worker that replaces one large object.
func (c *cluster) overwriter(rng *rand.Rand, bucket string) worker {
	w := &objectWriter{cluster: c, rng: fork(rng)}
	return func(ctx context.Context) error {
		key, content := bucket+"/"+during+"large", randomBytes(w.rng, largeSize)
		_, err := w.change(ctx, http.MethodPut, key, content, key, valueOf(content))
		return err
	}
}

func (c *cluster) requireCode() {
	r, err := bucketlayout.RedundancyOf(c.t.Context(), c.client.Session(client.SessionOptions{}), "coded")
	if err != nil || r.Code != serverCode {
		c.t.Fatalf("the default redundancy is %+v, want the code %s: %v", r, serverCode, err)
	}
}

// recordServer is like [recordObjects], and also overwrites a large object.
func recordServer(c *cluster, rng *rand.Rand) {
	c.createWithObjects(rng)
	c.requireCode()
	large := []worker{c.overwriter(rng, "coded")}
	c.work(large, 1)
	c.begin()
	small := c.objectWriters(rng, during, 1)
	c.workDuring(small, func() { c.work(large, 1) })
	c.workAndCompact(small)
}

// recordOverwrites makes no small writes, so the backends of each disk write their chunks in rounds.
func recordOverwrites(c *cluster, rng *rand.Rand) {
	c.create()
	c.createBuckets()
	c.requireCode()
	large := []worker{c.overwriter(rng, "coded"), c.overwriter(rng, "encrypted")}
	c.work(large, 1)
	c.begin()
	c.work(large, 1)
}

// hasSettled reports whether the scenario has stored the settled objects.
func (m model) hasSettled() bool {
	for item := range m {
		if strings.Contains(item, settled) {
			return true
		}
	}
	return false
}
