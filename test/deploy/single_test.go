package deploy

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// box runs foci container as a local process. Its settings move the listeners to free loopback ports.
type box struct {
	*logged
	t    *testing.T
	dir  string
	port int // port is the first of the ports for the mesh, the metrics, S3 and the console.
	// consent lets the node use its directory on a machine whose temporary files are in memory.
	consent []string
}

func newBox(t *testing.T) *box {
	needSystem(t)
	return &box{t: t, dir: t.TempDir(), port: testports.Reserve(t, 4), consent: []string{"FOCI_ALLOW_SYSTEM_DISK=true"}}
}

func (b *box) addr(offset int) string { return fmt.Sprint("127.0.0.1:", b.port+offset) }

// home is the environment of a command in the container.
func (b *box) home() []string { return []string{"HOME=" + b.dir} }

func (b *box) launch(env ...string) {
	cmd := exec.Command(binary, "container", "--dir", b.dir)
	cmd.Env = slices.Concat(b.home(), b.consent, env)
	b.logged = startLogged(b.t, cmd, filepath.Join(b.t.TempDir(), "log"))
	p := b.logged
	b.t.Cleanup(func() {
		if b.t.Failed() {
			b.t.Logf("the log of %s:\n%s", b.addr(0), lastLines(p.output(), 30))
		}
	})
}

func (b *box) settings() string {
	return fmt.Sprintf("FOCI_SETTINGS=metrics = %q\ns3.listen = %q\nconsole.listen = %q\nrepair.rate = '1GiB'\n[[address]]\naddr = %q", b.addr(1), b.addr(2), b.addr(3), b.addr(0))
}

// start starts the node, and waits until its S3 port is open.
func (b *box) start(env ...string) {
	b.t.Helper()
	b.launch(append(env, b.settings())...)
	testwait.True(b.t, patience, "S3 responds", func() bool { return status(http.DefaultClient, "http://"+b.addr(2)) != 0 })
}

func (b *box) user(accessKey, secretKey string) s3User {
	return newS3User(b.t, b.addr(2), accessKey, secretKey, nil)
}

func (b *box) exec(args ...string) string {
	b.t.Helper()
	out, err := runFoci(b.home(), args...)
	check(b.t, err)
	return out
}

func TestSingleContainer(t *testing.T) {
	t.Parallel()
	b, secretFile := newBox(t), filepath.Join(t.TempDir(), "secret")
	write(t, secretFile, "\ufefffirst-secret\r\n")
	first := []string{"FOCI_ACCESS_KEY=admin", "FOCI_SECRET_KEY_FILE=" + secretFile, "FOCI_BUCKETS=docs"}
	began := time.Now()
	b.start(first...)
	_, err := b.user("admin", "first-secret").ListBuckets(t.Context()) // The first request must succeed without a retry.
	check(t, err)
	t.Logf("the first S3 request succeeded %v after the start", time.Since(began))
	check(t, b.user("admin", "first-secret").putBatch("first"))
	until(t, "the console responds", func() error {
		return contains(fmt.Sprint(status(http.DefaultClient, "http://"+b.addr(3)+"/login")), "200")
	})
	second := newBox(t)
	second.dir = b.dir
	second.launch(append(first, second.settings())...)
	second.wait(t, false)
	check(t, contains(second.output(), "in use by another node"))

	t.Log("A restart after a crash keeps the administrator's secret.")
	write(t, filepath.Join(b.dir, "own"), "own-secret")
	b.exec("user", "rotate-secret", "admin", "--only", "--secret", filepath.Join(b.dir, "own"))
	b.kill()
	b.start(first...)
	check(t, b.user("admin", "own-secret").hasBatches("first"))
	check(t, b.user("admin", "first-secret").isRefused())
	b.stop(t)

	t.Log("Another access key replaces the user.")
	b.start("FOCI_ACCESS_KEY=owner", "FOCI_SECRET_KEY=owner-secret")
	check(t, b.user("owner", "owner-secret").hasBatches("first"))
	check(t, b.user("admin", "own-secret").isRefused())
	b.stop(t)
	if strings.Contains(b.output(), "owner-secret") {
		t.Error("the log shows the secret")
	}
}

// The image's default command serves a volume with a foci.toml as foci serve does.
func TestContainerWithOwnConfig(t *testing.T) {
	t.Parallel()
	b := newBox(t)
	b.consent = nil
	layout(t, b.dir, "a", b.addr(0))
	write(t, filepath.Join(b.dir, "foci.toml"), "name = 'a'\nkey = 'cluster.key'\n")
	b.launch()
	b.awaitLine(t, "serves at "+b.addr(0))
	_, err := runFoci(nil, "node", "ls", "-R", b.addr(0), "--credential", filepath.Join(b.dir, "admin.credential"))
	check(t, err)
	b.stop(t)
	if _, err := os.Stat(filepath.Join(b.dir, "container.toml")); err == nil {
		t.Error("the command has generated a configuration")
	}
	b.launch("FOCI_ACCESS_KEY=admin")
	b.wait(t, false)
	check(t, contains(b.output(), "FOCI_ACCESS_KEY has no effect"))
}

func TestContainerLimit(t *testing.T) {
	t.Parallel()
	b := newBox(t)
	disk := func() topology.LayoutBackend {
		l, err := showLayout(func(args ...string) (string, error) { return runFoci(b.home(), args...) })
		check(t, err)
		return l.Backends[0]
	}
	for _, c := range []struct {
		variable string
		want     int64
	}{{"1GB", 1e9}, {"2GB", 2e9}, {"", 0}} {
		b.start("FOCI_ACCESS_KEY=admin", "FOCI_SECRET_KEY=admin-secret", "FOCI_DISK_LIMIT="+c.variable)
		until(t, "the limit is applied", func() error {
			var state struct{ Limit int64 }
			check(t, json.Unmarshal([]byte(read(t, filepath.Join(b.dir, "volume.json"))), &state))
			if got := disk().Limit; got != c.want || state.Limit != c.want {
				return fmt.Errorf("the layout has the limit %d and the volume has %d, want %d", got, state.Limit, c.want)
			}
			return nil
		})
		b.stop(t)
	}
}

func TestContainerGrowsToThree(t *testing.T) {
	t.Parallel()
	t.Run("automatic", func(t *testing.T) { growToThree(t, automatic, "FOCI_DISK_LIMIT=1GB", "FOCI_GROUP=2") })
	t.Run("manual", func(t *testing.T) { growToThree(t, manual, "FOCI_GROUP=1", "FOCI_DISK_LIMIT=1GB") })
}

// Only the joining containers name their groups.
func TestContainersJoinWithGroups(t *testing.T) {
	t.Parallel()
	for _, groups := range [][]string{{"2", "3"}, {"", "3"}} {
		t.Run(strings.Join(groups, ","), func(t *testing.T) {
			first := newBox(t)
			first.start("FOCI_ACCESS_KEY=admin", "FOCI_SECRET_KEY=admin-secret", "FOCI_BUCKETS=docs", "FOCI_NODE_NAME=foci1")
			check(t, first.user("admin", "admin-secret").putBatch("alone"))
			var last *box
			for i, g := range groups {
				last = newBox(t)
				last.start(fmt.Sprint("FOCI_NODE_NAME=foci", i+2), "FOCI_GROUP="+g, "FOCI_JOIN="+first.addr(0), "FOCI_CLUSTER_KEY_FILE="+filepath.Join(first.dir, "cluster.key"))
			}
			awaitLayout(t, first.home(), "[1 2 3] foci1:1 foci2:2 foci3:3")
			first.kill()
			check(t, last.user("admin", "admin-secret").hasBatches("alone"))
		})
	}
}

// growToThree gives the first node the variable first. A joining node must refuse the variable unfit.
func growToThree(t *testing.T, placed shape, first, unfit string) {
	t.Parallel()
	nodes := []*box{newBox(t), newBox(t), newBox(t)}
	keys := []string{"FOCI_ACCESS_KEY=admin", "FOCI_SECRET_KEY=admin-secret", "FOCI_BUCKETS=docs", first}
	nodes[0].start(append(keys, "FOCI_NODE_NAME=foci1")...)
	check(t, nodes[0].user("admin", "admin-secret").putBatch("alone"))
	nodes[0].stop(t)
	nodes[0].port = testports.Reserve(t, 4) // The layout keeps the first address, which the other nodes cannot reach.
	nodes[0].start(keys...)
	clusterKey := strings.TrimSpace(lastLines(read(t, filepath.Join(nodes[0].dir, "cluster.key")), 2))
	join := func(i int) []string {
		return []string{fmt.Sprint("FOCI_NODE_NAME=foci", i+1), "FOCI_CLUSTER_KEY=" + clusterKey, "FOCI_JOIN=" + nodes[0].addr(0) + "," + nodes[1].addr(0) + "," + nodes[2].addr(0)}
	}
	nodes[1].launch(append(join(1), unfit, nodes[1].settings())...)
	nodes[1].wait(t, false)
	check(t, contains(nodes[1].output(), "foci layout placement"))
	grown := placed("[1 2 3] foci1:1 foci2:2 foci3:3")
	nodes[1].start(join(1)...)
	nodes[2].start(join(2)...)
	awaitLayout(t, nodes[0].home(), grown)

	t.Log("The objects and the user survive the loss of the first node, which then returns with an empty volume.")
	nodes[0].kill()
	survivor := nodes[1].user("admin", "admin-secret")
	check(t, survivor.hasBatches("alone"))
	check(t, survivor.putBatch("degraded"))
	nodes[0].dir = t.TempDir()
	nodes[0].start(append(keys, join(0)...)...)
	until(t, "the node is refilled", func() error {
		return contains(fmt.Sprint(status(http.DefaultClient, "http://"+nodes[0].addr(1)+"/readyz")), "200")
	})
	awaitLayout(t, nodes[0].home(), grown)
	nodes[2].kill()
	check(t, nodes[0].user("admin", "admin-secret").hasBatches("alone", "degraded"))
}

func TestCompose(t *testing.T) {
	needSystem(t)
	config := func(env []string, files ...string) (object, error) {
		cmd := exec.Command(need(t, "docker-compose"), slices.Concat([]string{"--env-file", os.DevNull}, files, []string{"config", "--format", "json"})...)
		cmd.Dir, cmd.Env = "../../deploy/compose", append(env, "HOME="+t.TempDir())
		var project object
		out, err := cmd.Output()
		if err == nil {
			err = json.Unmarshal(out, &project)
		}
		return fields(project, "services"), err
	}
	if _, err := config(nil); err == nil {
		t.Error("the Compose file has a default key pair")
	}
	keys := []string{"FOCI_ACCESS_KEY=admin", "FOCI_SECRET_KEY=admin-secret"}
	one, err := config(keys)
	check(t, err)
	three, err := config(append(keys, "FOCI_CLUSTER_KEY=key"), "-f", "compose.yaml", "-f", "three.yaml")
	check(t, err)
	if len(one) != 1 || len(three) != 3 {
		t.Fatalf("the files have %d and %d services", len(one), len(three))
	}
	help := run(t, binary, "help", "container")
	for name, service := range three {
		for variable := range fields(service, "environment") {
			check(t, contains(help, "  "+variable+" "))
		}
		got := fmt.Sprint(at(service, "hostname"), " ", at(service, "environment", "FOCI_NODE_NAME"), " ", at(service, "environment", "FOCI_JOIN"), " ",
			at(service, "volumes", 0, "source"), ":", at(service, "volumes", 0, "target"))
		if want := fmt.Sprintf("%[1]s %[1]s foci1,foci2,foci3 %[1]s:/var/lib/foci", name); got != want {
			t.Errorf("service %s has %q, want %q", name, got, want)
		}
	}
}
