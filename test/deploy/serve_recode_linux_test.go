package deploy

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// recodeDiskMiB is the usable size of each disk. A fifth of it is a little more than the headroom of a conversion.
const recodeDiskMiB = 230

// noise supplies the content of objects and files.
var noise = sync.OnceValue(func() []byte {
	all := make([]byte, 16<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(all)
	return all
})

// store adds or replaces an object, whose content differs from that of all other objects.
func (s *shelf) store(h *host, key string, size int, o minio.PutObjectOptions) error {
	body := noise()[rand.IntN(len(noise())-size):][:size]
	o.DisableContentSha256 = true
	_, err := s.through(h).PutObject(s.t.Context(), "docs", key, bytes.NewReader(body), int64(size), o)
	s.objects[key] = body
	return err
}

// fillTo stores objects of mixed sizes until the first disk is 80% full.
func (s *shelf) fillTo(h *host) {
	for i := 0; ; i++ {
		var st unix.Statfs_t
		check(s.t, unix.Statfs(h.disks[0], &st))
		if int64(st.Blocks-st.Bfree)*st.Bsize >= recodeDiskMiB<<20*80/100 {
			return
		}
		size := []int{0, 5000, 100 << 10, 256<<10 + 1, 1 << 20, 4<<20 + 1, 9 << 20}[i%7]
		check(s.t, s.store(h, fmt.Sprint("fill-", len(s.objects)), size, minio.PutObjectOptions{}))
	}
}

// underLoad runs work while a client writes and reads objects. Every request must succeed.
func (s *shelf) underLoad(h *host, work func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() {
		for i := 0; wait.For(ctx, 200*time.Millisecond); i++ {
			size := 100 // A slow run must not fill the disks.
			if i < 60 && i%4 == 0 {
				size = 300 << 10
			}
			err := s.store(h, fmt.Sprint("load-", i%8), size, minio.PutObjectOptions{})
			for key, want := range s.objects { // The first key of a map is random.
				if got, readErr := s.get(h, key); err != nil || !bytes.Equal(got, want) {
					s.t.Errorf("a put has returned %v, and a get of %s has returned %d of %d bytes and %v", err, key, len(got), len(want), readErr)
					return
				}
				break
			}
		}
	})
	work()
}

// versions lists the IDs and ETags of the versions with a prefix.
func (s *shelf) versions(h *host, prefix string) (all []string) {
	for o := range s.through(h).ListObjects(s.t.Context(), "docs", minio.ListObjectsOptions{Prefix: prefix, WithVersions: true}) {
		check(s.t, o.Err)
		all = append(all, o.Key+" "+o.VersionID+" "+o.ETag)
	}
	return all
}

// background starts a command, which ends with the test at the latest.
func (h *host) background(args ...string) *logged {
	cmd := exec.Command(binary, args...)
	cmd.Env = append(h.env(), "PATH="+os.Getenv("PATH"))
	return startLogged(h.t, cmd, filepath.Join(h.t.TempDir(), "log"))
}

// useFiles mounts the file system home, compares the files of earlier calls, and adds one file.
func (h *host) useFiles(earlier int) {
	dir := h.t.TempDir()
	mount := h.background("mount", "home", dir)
	defer mount.stop(h.t)
	until(h.t, "the file system is mounted", func() error { return contains(read(h.t, "/proc/self/mounts"), dir) })
	content := func(i int) string { return string(noise()[i:][:3<<20]) }
	for i := range earlier {
		if read(h.t, filepath.Join(dir, fmt.Sprint(i))) != content(i) {
			h.t.Errorf("file %d differs", i)
		}
	}
	write(h.t, filepath.Join(dir, fmt.Sprint(earlier)), content(earlier))
}

// restartAt kills the node, and starts it with another limit for the rate of moves and conversions.
func (h *host) restartAt(rate string) {
	h.kill()
	settings := regexp.MustCompile(`repair.rate = .*`).ReplaceAllString(read(h.t, h.path("settings.toml")), "repair.rate = '"+rate+"'")
	write(h.t, h.path("settings.toml"), settings)
	h.start(nil)
}

// awaitRecoding waits until the bucket docs has converted at least the given bytes, and still has records of the old code.
// The bucket may convert together with all buckets that have the default redundancy.
func (h *host) awaitRecoding(least int64) {
	until(h.t, "the bucket has both codes", func() error {
		var l topology.LayoutStatus
		check(h.t, json.Unmarshal([]byte(h.foci("layout show --json")), &l))
		var done, left int64
		for _, c := range l.Conversions {
			for _, w := range c.Backends {
				if (c.Bucket == "docs" || c.Bucket == bucketlayout.DefaultBucket) && c.Stage == "recode" {
					done, left = done+w.Bytes, left+w.WaitingBytes
				}
			}
		}
		if done < least || left == 0 {
			return fmt.Errorf("the changes are %+v and %+v", l.GroupChange, l.Conversions)
		}
		return nil
	})
}

// awaitShards waits until every backend has stored its shards, and takes writes.
func (h *host) awaitShards() {
	until(h.t, "the backends have stored their shards", func() error {
		var node peer.NodeStatus
		check(h.t, json.Unmarshal([]byte(h.foci("node ls --json")), &node))
		for _, b := range node.Node.Backends {
			if b.WaitingBytes > 0 || b.MissingShards > 0 || b.ReadOnly != "" {
				return fmt.Errorf("a backend reports %+v", b)
			}
		}
		return nil
	})
}

// growAtRest restarts the node with more disks and slow moves, and lets coding and compaction finish. Compaction can briefly
// use all free space, and foci redundancy refuses to start while a disk reports that it is full.
func (h *host) growAtRest(disks int) {
	for len(h.disks) < disks {
		h.addDisk(newDrive(h.t, recodeDiskMiB+reserveMiB))
	}
	h.awaitShards()
	h.restartAt("2MiB")
	h.awaitStatus(fmt.Sprintf("%d of %[1]d disks", disks))
	until(h.t, "every backend has compacted its log", func() error { // A backend that is still opening is left out.
		_, err := h.try("compact --wait")
		return err
	})
	h.awaitShards()
}

func newCodedHost(t *testing.T, code string, disks int) *host {
	h := newHost(t, "a")
	for range disks {
		h.addDisk(newDrive(t, recodeDiskMiB+reserveMiB))
	}
	h.masterKey = filepath.Join(t.TempDir(), "master.key")
	h.foci("master-key create --master-key-file " + h.masterKey)
	h.start([]string{"--redundancy", code})
	return h
}

func TestRecodeFullDisks(t *testing.T) {
	if _, err := os.Stat("/dev/fuse"); err != nil {
		t.Skip("the test needs FUSE")
	}
	if !withDisks(t) {
		return
	}
	t.Run("2+2 to 4+2", func(t *testing.T) { recodeFullDisks(t, newCodedHost(t, "2+2", 4), "4+2", 6) })
	if testmain.Size(false, true) {
		t.Run("4+2 to 8+2", func(t *testing.T) { recodeFullDisks(t, newCodedHost(t, "4+2", 6), "8+2", 10) })
	}
}

// addLocked stores a noncurrent version under compliance retention, and returns a function that checks the version.
func addLocked(t *testing.T, h *host, data *shelf) (checkLocked func()) {
	check(t, data.store(h, "fill-locked", 1<<20, minio.PutObjectOptions{Mode: minio.Compliance, RetainUntilDate: time.Now().Add(time.Hour), SendContentMd5: true}))
	locked, err := data.through(h).StatObject(t.Context(), "docs", "fill-locked", minio.StatObjectOptions{})
	check(t, err)
	lockedContent := data.objects["fill-locked"]
	h.putFile("docs/fill-locked", 5<<20) // This version is compressed.
	data.objects["fill-locked"] = bytes.Repeat([]byte{'x'}, 5<<20)
	return func() {
		err := data.through(h).RemoveObject(t.Context(), "docs", "fill-locked", minio.RemoveObjectOptions{VersionID: locked.VersionID})
		if minio.ToErrorResponse(err).Code != "AccessDenied" || h.foci("get docs/fill-locked --version "+locked.VersionID) != string(lockedContent) {
			t.Errorf("the locked version has changed, or its removal has returned %v", err)
		}
	}
}

func recodeFullDisks(t *testing.T, h *host, code string, disks int) {
	data := newShelf(h)
	h.foci("bucket set docs --encrypt --compress --object-lock --yes")
	h.foci("fs create home")
	h.useFiles(0)
	checkLocked := addLocked(t, h, data)
	data.fillTo(h)
	versions := data.versions(h, "fill-")

	t.Log("The conversion starts on the full disks, and is slow.")
	h.growAtRest(disks)
	command := h.background("redundancy", code, "--yes")
	data.underLoad(h, func() {
		until(t, "the command has set the default", func() error {
			select {
			case <-command.ended:
				t.Fatalf("the command has ended: %s", command.output())
			default:
			}
			return contains(h.foci("layout erasure"), code)
		})
		h.awaitRecoding(24 << 20)
	})
	h.useFiles(1)
	h.foci("bucket check docs")

	t.Log("The node is killed, and a disk is destroyed. The conversion continues on the new disk without a command.")
	command.kill()
	h.unplug(1)
	h.restartAt("1GiB")
	check(t, contains(h.foci("bucket stat --json docs"), `"state":"recoding"`))
	data.compare(h)
	h.plug(1, newDrive(t, recodeDiskMiB+reserveMiB))
	data.underLoad(h, func() { h.awaitSpace("docs", float64(disks)/float64(disks-2)+0.15) })
	h.foci("layout groups --wait")
	h.foci("layout placement --wait")
	h.awaitStatus(healthy, "code "+code, "repairs none running")

	t.Log("Every record survives the loss of two old disks.")
	h.foci("repair run --wait")
	h.unplug(0)
	h.unplug(2)
	h.awaitStatus(fmt.Sprintf("%d of %d disks", disks-2, disks))
	data.compare(h)
	h.useFiles(2)
	if now := data.versions(h, "fill-"); !slices.Equal(now, versions) {
		t.Errorf("the versions have changed from %q to %q", versions, now)
	}
	checkLocked()
}

func freeOn(t *testing.T, dir string) int64 {
	var st unix.Statfs_t
	check(t, unix.Statfs(dir, &st))
	return int64(st.Bavail) * st.Bsize
}

func TestRecodeIsReversedHalfway(t *testing.T) {
	if !withDisks(t) {
		return
	}
	h := newCodedHost(t, "2+2", 6)
	data := newShelf(h)
	for i := range 40 {
		check(t, data.store(h, fmt.Sprint("large-", i), 3<<20, minio.PutObjectOptions{}))
	}
	diskBytes := func() int64 {
		var stat struct{ Redundancy bucketlayout.Redundancy }
		check(t, json.Unmarshal([]byte(h.foci("bucket stat --json docs")), &stat))
		return stat.Redundancy.DiskBytes
	}
	h.awaitSpace("docs", 2.03)
	before := diskBytes()
	h.restartAt("1MiB")
	h.awaitStatus("6 of 6 disks")
	write(t, h.path("wanted.yaml"), "buckets:\n  docs:\n    erasure: 4+2\n")
	h.foci("apply --yes -f " + h.path("wanted.yaml"))
	h.awaitRecoding(3 << 20)

	t.Log("Another file fills a disk. The conversion waits, and leaves the rest of the disk to the clients.")
	filler, err := os.Create(filepath.Join(h.disks[0], "filler"))
	check(t, err)
	until(t, "the conversion waits", func() error {
		// The file also takes the space that compaction frees, which would otherwise end the wait.
		_, err := filler.Write(make([]byte, max(0, freeOn(t, h.disks[0])-(reserveMiB+28)<<20)))
		check(t, err)
		return contains(h.foci("layout show --json"), "waits for free space")
	})
	check(t, data.store(h, "beside", 1<<20, minio.PutObjectOptions{}))
	check(t, filler.Close())
	check(t, os.Remove(filler.Name()))
	h.restartAt("4MiB")
	h.awaitRecoding(40 << 20)
	h.restartAt("1MiB")

	h.foci("bucket set docs --erasure 2+2 --yes")
	check(t, contains(h.foci("bucket stat --json docs"), `"code":"2+2","state":"recoding"`))
	h.foci("backups create --plain " + filepath.Join(t.TempDir(), "backup"))
	h.restartAt("1GiB")
	h.foci("bucket set docs --erasure 2+2 --wait")
	if after := diskBytes(); after > before+2<<20+64<<10 { // One object was added.
		t.Errorf("the bucket takes %d bytes instead of %d", after, before)
	}
	h.awaitStatus(healthy, "repairs none running")
	check(t, contains(h.foci("bucket stat --json docs"), `"code":"2+2","state":"coding"`))
	data.compare(h)
}
