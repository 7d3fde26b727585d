package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// largeSize is the size of every object in TestCollectUnderKills. The last chunk is short.
var largeSize = testmain.Size[int64](1, 2)*foci.MaxPayload + 1000

const (
	// garbagePercent is the share of garbage that foci gc may leave in a segment.
	garbagePercent = 5
	// diskSlack allows for the index and small records. It is less than one chunk, so the test notices
	// a single leaked chunk after it has deleted everything.
	diskSlack = foci.MaxPayload * 3 / 4
)

// contentID identifies the content of one put. Zero stands for a missing object.
type contentID int

const contentHeader = "content %12d\n"

// bytes returns the content, which starts with its own ID.
func (id contentID) bytes() []byte {
	var seed [32]byte
	b := make([]byte, largeSize)
	n := copy(b, fmt.Sprintf(contentHeader, id))
	copy(seed[:], b)
	_, _ = rand.NewChaCha8(seed).Read(b[n:])
	return b
}

// TestCollectUnderKills puts, copies, moves, removes and collects large objects in a versioned and an
// unversioned bucket, while nodes and clients get SIGKILL. Afterwards, every acknowledged version
// must exist, every listed version must be intact, and the disks must hold only the live content.
func TestCollectUnderKills(t *testing.T) {
	t.Parallel()
	r := &killRun{t: t, cluster: process.StartCluster(t, binary, 3, "", patience)}
	writers := []*killWriter{r.writer("plain", false, 1), r.writer("versioned", true, 2)}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	for _, w := range writers {
		running.Go(func() {
			for ctx.Err() == nil {
				w.step()
			}
		})
	}
	running.Go(func() {
		for random := rand.New(rand.NewPCG(3, 0)); ctx.Err() == nil; {
			r.run(random, nil, "gc")
			pause(ctx, testmain.Size(500*time.Millisecond, 0))
		}
	})
	kills := testmain.Size(3, 90) // Each node is killed at least once.
	for i := range kills {
		node := r.cluster.Nodes[i%len(r.cluster.Nodes)]
		r.awaitWrites(8)
		node.Kill()
		r.awaitWrites(4)
		must(t, node.Start(binary, patience))
	}
	stop()
	running.Wait()
	t.Logf("%d writes were acknowledged; %d nodes and %d clients were killed", r.acknowledged.Load(), kills, r.killed.Load())
	if r.killed.Load() == 0 {
		t.Error("no client was killed")
	}

	c, err := client.Dial(t.Context(), client.Config{Remotes: r.cluster.Remotes(), Timeout: patience})
	must(t, err)
	defer c.Close()
	// Reading from all groups settles the writes that reached only one replica.
	s := c.Session(client.SessionOptions{Read: foci.All})
	live := writers[0].verify(s) + writers[1].verify(s)
	// The files may be larger than the logs, because a killed node leaves its last batches behind the end of a segment
	// until that segment is compacted.
	r.awaitDiskUse(live, func() (int64, error) { return r.longestLog(c) })
	if after := writers[0].verify(s) + writers[1].verify(s); after != live {
		t.Errorf("%d bytes were live before the collection, and %d after it", live, after)
	}
	for _, w := range writers {
		r.must("cp", "-", "foci://"+w.bucket+"/last") // Removing from an empty bucket would be an error.
		r.must("rm", "-r", "--versions", "--yes", w.bucket)
	}
	r.awaitDiskUse(0, r.largestDirectory)
}

// killRun is the state that the clients of TestCollectUnderKills share.
type killRun struct {
	t                    *testing.T
	cluster              *process.Cluster
	contents             atomic.Int64 // the highest contentID in use
	acknowledged, killed atomic.Int64
}

func (r *killRun) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(r.t.Context(), binary, args...)
	cmd.Env = append(cmd.Environ(), commandGOGC, "FOCI_REMOTE="+strings.Join(r.cluster.Remotes(), ","))
	return cmd
}

func (r *killRun) must(args ...string) {
	r.t.Helper()
	if out, err := r.command(args...).CombinedOutput(); err != nil {
		r.t.Fatalf("foci %q: %v\n%s", args, err, out)
	}
}

// run runs a command and reports whether it succeeded. One command in three gets SIGKILL at a random
// moment, unless it has ended by then.
func (r *killRun) run(random *rand.Rand, stdin []byte, args ...string) (stdout string, ok bool) {
	var out, errs strings.Builder
	cmd := r.command(args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(stdin), &out, &errs
	if err := cmd.Start(); err != nil {
		r.t.Error(err)
		return "", false
	}
	if random.IntN(3) == 0 {
		// The delays range from 4 to 512 ms, so that they interrupt both fast and slow commands.
		delay := time.Duration((1 + random.Float64()) * float64(4*time.Millisecond<<random.IntN(7)))
		defer time.AfterFunc(delay, func() { _ = cmd.Process.Kill() }).Stop()
	}
	err := cmd.Wait()
	if !cmd.ProcessState.Exited() {
		r.killed.Add(1)
	}
	r.t.Logf("foci %s: %v %.200s", strings.Join(args, " "), cmd.ProcessState, strings.Join(strings.Fields(errs.String()+out.String()), " "))
	return strings.TrimSpace(out.String()), err == nil
}

func (r *killRun) awaitWrites(n int64) {
	want := r.acknowledged.Load() + n
	testwait.True(r.t, patience, "more writes to be acknowledged", func() bool { return r.acknowledged.Load() >= want })
}

// awaitDiskUse collects garbage until measure returns little more than the live bytes.
func (r *killRun) awaitDiskUse(live int64, measure func() (int64, error)) {
	r.t.Helper()
	testwait.Until(r.t, patience, "disk use to return to the live size", func() error {
		if out, err := r.command("gc", "--abort-uploads", "0s").CombinedOutput(); err != nil {
			return fmt.Errorf("foci gc: %w\n%s", err, out)
		}
		used, err := measure()
		if err == nil && used > live*100/(100-garbagePercent)+diskSlack {
			usage, _ := r.command("usage", "--backends").CombinedOutput() // An error shows in the output.
			return fmt.Errorf("a node holds %d bytes, and %d bytes are live\n%s", used, live, usage)
		}
		return err
	})
}

// longestLog returns the size of the largest log that a node reports.
func (r *killRun) longestLog(c *client.Client) (size int64, err error) {
	nodes, err := peer.Nodes(r.t.Context(), c)
	for _, n := range nodes {
		if n.Node == nil || len(n.Node.Backends) != 1 {
			return 0, fmt.Errorf("node %s does not report its backend: %s", n.Name, n.Error)
		}
		size = max(size, int64(n.Node.Backends[0].LogBytes))
	}
	return size, err
}

// largestDirectory returns the size of the files of the node that uses the most space.
func (r *killRun) largestDirectory() (size int64, err error) {
	for _, node := range r.cluster.Nodes {
		size = max(size, diskUse(node.Dir))
	}
	return size, nil
}

// diskUse returns the size of the files below dir. It skips files that disappear meanwhile.
func diskUse(dir string) (size int64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			if info, err := d.Info(); err == nil {
				size += info.Size()
			}
		}
		return nil
	})
	return size
}

// possible is a set of contents, any of which an object may have.
type possible map[contentID]bool

// killWriter is the only writer of one bucket. A command that fails or is killed may still take
// effect, so the writer tracks every possible outcome.
type killWriter struct {
	*killRun
	bucket    string
	versioned bool
	random    *rand.Rand
	keys      []string
	current   map[string]possible // by key
	kept      []keptVersion       // the acknowledged puts whose deletion was never attempted
	removed   map[string]bool     // the keys that are probably missing, and so useless as a source
	deleted   map[string]bool     // the version IDs whose deletion was acknowledged
}

type keptVersion struct {
	key, id string
	content contentID
}

func (r *killRun) writer(bucket string, versioned bool, seed uint64) *killWriter {
	r.must("bucket", "create", bucket, "--age", "1s")
	if versioned {
		r.must("bucket", "set", bucket, "--versioning", "enabled")
	}
	w := &killWriter{
		killRun: r, bucket: bucket, versioned: versioned, random: rand.New(rand.NewPCG(seed, 0)),
		keys: []string{"a", "b", "c"}, current: map[string]possible{}, removed: map[string]bool{}, deleted: map[string]bool{},
	}
	for _, key := range w.keys {
		w.current[key], w.removed[key] = possible{0: true}, true
	}
	return w
}

// step runs one random command.
func (w *killWriter) step() {
	order := w.random.Perm(len(w.keys))
	key, other := w.keys[order[0]], w.keys[order[1]]
	name, otherName := "foci://"+w.bucket+"/"+key, "foci://"+w.bucket+"/"+other
	var ok bool
	choice := w.random.IntN(10)
	if w.removed[key] && choice < 6 {
		choice = 9
	}
	switch {
	case choice < 3:
		_, ok = w.run(w.random, nil, "cp", name, otherName)
		w.wrote(other, w.current[key], ok)
	case choice < 5:
		_, ok = w.run(w.random, nil, "mv", name, otherName)
		w.wrote(other, w.current[key], ok)
		w.wrote(key, possible{0: true}, ok)
	case choice < 6:
		_, ok = w.run(w.random, nil, "rm", name)
		w.wrote(key, possible{0: true}, ok)
	case choice < 9 && len(w.kept) > 2:
		i := w.random.IntN(len(w.kept))
		v := w.kept[i]
		w.kept = append(w.kept[:i], w.kept[i+1:]...)
		_, ok = w.run(w.random, nil, "rm", w.bucket+"/"+v.key, "--version", v.id)
		w.deleted[v.id] = ok
	default:
		var id string
		content := contentID(w.contents.Add(1))
		id, ok = w.run(w.random, content.bytes(), "put", name)
		w.wrote(key, possible{content: true}, ok)
		if ok && w.versioned {
			w.kept = append(w.kept, keptVersion{key, id, content})
		}
	}
	if ok {
		w.acknowledged.Add(1)
	}
}

// wrote records a write of one of the given contents. In a versioned bucket, earlier contents stay
// possible, because they remain as versions.
func (w *killWriter) wrote(key string, contents possible, acknowledged bool) {
	if acknowledged && !w.versioned {
		w.current[key] = possible{}
	}
	if acknowledged {
		w.removed[key] = len(contents) == 1 && contents[0]
	}
	maps.Copy(w.current[key], contents)
}

// verify reads every version in the bucket, and returns the total size of the distinct contents.
func (w *killWriter) verify(s *client.Session) (live int64) {
	w.t.Helper()
	ctx := w.t.Context()
	distinct, byID, exists := possible{}, map[string]contentID{}, map[string]bool{}
	for v, err := range s.ListVersions(ctx, w.bucket, client.ListVersionsOptions{}) {
		must(w.t, err)
		if w.deleted[string(v.ID)] {
			w.t.Errorf("version %s of %s/%s is listed after its deletion was acknowledged", v.ID, w.bucket, v.Key)
		}
		if v.DeleteMarker {
			continue
		}
		obj, err := s.Get(ctx, foci.Name{Bucket: w.bucket, Key: v.Key}, client.GetOptions{VersionID: v.ID})
		must(w.t, err)
		got, err := io.ReadAll(obj)
		obj.Close()
		must(w.t, err)
		var content contentID
		_, _ = fmt.Fscanf(bytes.NewReader(got), "content %d\n", &content) // A bad header fails the comparison.
		if !w.current[v.Key][content] || !bytes.Equal(got, content.bytes()) {
			w.t.Errorf("version %s of %s/%s has %d bytes that start with %.21q; want one of %v", v.ID, w.bucket, v.Key, len(got), got, w.current[v.Key])
		}
		distinct[content], byID[string(v.ID)], exists[v.Key] = true, content, true
	}
	for _, v := range w.kept {
		if byID[v.id] != v.content {
			w.t.Errorf("the acknowledged version %s of %s/%s has content %d; want %d", v.id, w.bucket, v.key, byID[v.id], v.content)
		}
	}
	for key, contents := range w.current {
		if !exists[key] && !contents[0] {
			w.t.Errorf("%s/%s is missing; want one of %v", w.bucket, key, contents)
		}
	}
	return int64(len(distinct)) * largeSize
}
