package deploy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// addSizes stores one object of each size.
func (s *shelf) addSizes(h *host, sizes ...int) {
	s.t.Helper()
	for _, size := range sizes {
		key, body := fmt.Sprint("sized-", len(s.objects)), make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{byte(len(s.objects))}).Read(body)
		_, err := s.through(h).PutObject(s.t.Context(), "docs", key, bytes.NewReader(body), int64(size), minio.PutObjectOptions{})
		check(s.t, err)
		s.objects[key] = body
	}
}

// awaitSpace waits until a bucket takes at most the given number of bytes on disk for each byte of content.
func (h *host) awaitSpace(bucket string, perByte float64) {
	h.t.Helper()
	until(h.t, fmt.Sprint("bucket ", bucket, " takes at most ", perByte, " bytes per byte"), func() error {
		var stat struct{ Redundancy bucketlayout.Redundancy }
		out, err := h.try("bucket stat --json " + bucket)
		if err == nil {
			err = json.Unmarshal([]byte(out), &stat)
		}
		if got := stat.Redundancy.DiskPerByte; err == nil && (got == 0 || got > perByte) {
			return fmt.Errorf("the bucket reports %+v", stat.Redundancy)
		}
		return err
	})
}

// putFile stores an object with foci put, which creates a missing bucket.
func (h *host) putFile(name string, size int) {
	h.t.Helper()
	path := filepath.Join(h.t.TempDir(), "content")
	write(h.t, path, string(bytes.Repeat([]byte{'x'}, size)))
	h.foci("put " + name + " " + path)
}

func TestWideCodeOnTwelveDisks(t *testing.T) {
	if !withDisks(t) {
		return
	}
	allSizes := []int{0, 1, 16 << 10, 16<<10 + 1, 100 << 10, 256<<10 + 1, 4<<20 + 1, 9 << 20}
	a := newHost(t, "a")
	for range 12 {
		a.addDisk(newDrive(t, 400))
	}
	a.start([]string{"--name", "a", "--redundancy", "8+4"}, "code 8+4 on 12 disks", "keeps serving  through the failure of 4 disks")
	data := newShelf(a)
	a.foci("bucket set docs --versioning enabled")
	data.addSizes(a, allSizes...)
	a.putFile("photos/first", 100<<10)
	a.awaitSpace("photos", 1.7)

	t.Log("Writes during an outage do not give every disk a full copy.")
	a.unplug(0)
	a.awaitStatus("11 of 12 disks")
	data.addSizes(a, allSizes...)
	a.putFile("outage/record", 100<<10)
	a.putFile("outage/chunk", 1<<20)
	a.awaitSpace("outage", 8) // Five copies and six shards take 5.75. A late disk causes a further copy.

	t.Log("Four disks are lost, and are replaced.")
	for i := 1; i < 4; i++ {
		a.unplug(i)
	}
	a.awaitStatus("8 of 12 disks")
	data.compare(a)
	for i := range 4 {
		a.plug(i, newDrive(t, 400))
	}
	a.awaitStatus(healthy, "12 of 12 disks", "repairs none running")
	a.foci("repair run --wait")
	a.awaitSpace("outage", 1.7)
	a.awaitSpace("photos", 1.7)
	a.foci("bucket check docs")

	t.Log("The new disks hold their shards, so four other disks may fail.")
	for i := 8; i < 12; i++ {
		a.unplug(i)
	}
	a.awaitStatus("8 of 12 disks")
	data.compare(a)
	restoreElsewhere(t, a, data)
}

// restoreElsewhere restores a backup of the bucket docs on a new server with the same disks and the default code.
func restoreElsewhere(t *testing.T, from *host, data *shelf) {
	backup := filepath.Join(t.TempDir(), "backup")
	from.foci("backups create --plain " + backup)
	from.kill()
	b := newHost(t, "b")
	for range from.disks {
		b.addDisk(newDrive(t, 400))
	}
	b.start([]string{"--name", "b"})
	b.foci("restore " + backup)
	b.foci("confirm-restore --yes --original-gone")
	check(t, contains(b.foci("bucket stat docs"), "8+4"))
	b.awaitSpace("photos", 1.7)
	for key, want := range data.objects {
		if got := b.foci("get docs/" + key); got != string(want) {
			t.Errorf("the restored object %s differs", key)
		}
	}
}

func TestWideCodeOnFiveMachines(t *testing.T) {
	if !testmain.Size(false, true) {
		t.Skip("the test takes minutes; set FOCI_FULL=1")
	}
	if !withDisks(t) {
		return
	}
	a := newHost(t, "a", newDrive(t, 400), newDrive(t, 400))
	a.start([]string{"--name", "a"})
	hosts, joins := []*host{a}, [][]string{nil}
	for _, name := range []string{"b", "c", "d", "e"} {
		h, join := a.another(name, newDrive(t, 400), newDrive(t, 400)), a.invitation(name, "")
		h.start(join)
		hosts, joins = append(hosts, h), append(joins, join)
	}
	a.awaitStatus("10 of 10 disks")
	a.foci("layout placement --wait")
	data := newShelf(a)
	check(t, contains(a.foci("redundancy"), "8+2"))
	a.foci("layout erasure 8+2 --yes")
	a.foci("layout placement --wait")
	check(t, contains(a.foci("bucket stat docs"), "3 (fixed)"))
	a.foci("bucket set docs --erasure 8+2 --yes --wait")
	a.foci("layout placement --wait")
	for i, h := range hosts {
		other := hosts[(i+1)%len(hosts)]
		other.awaitSpareMachine("repairs none running")
		h.kill()
		data.addSizes(other, 100<<10, 5<<20)
		data.compare(other)
		h.start(joins[i])
		h.awaitStatus("10 of 10 disks")
		h.foci("repair run --wait")
	}
	data.compare(a)
}
