package deploy

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/protocol/record"
)

// reserveMiB is the space that a node keeps free on each disk.
const reserveMiB = 64

// TestRoomComesTrue fills clusters until they refuse a write. Each word lists the usable sizes of one machine's disks in MiB.
func TestRoomComesTrue(t *testing.T) {
	if !withDisks(t) {
		return
	}
	for _, shape := range []string{"60,60,60,60", "150,150,150,30", "120,120,60,60,60,60", "100,100,100,100 20,20", "70,70 100,40 140"} {
		t.Run(shape, func(t *testing.T) {
			var first *host
			for i, machine := range strings.Fields(shape) {
				var drives []string
				for word := range strings.SplitSeq(machine, ",") {
					size, _ := strconv.Atoi(word)
					drives = append(drives, newDrive(t, size+reserveMiB))
				}
				if name := fmt.Sprint("m", i); first == nil {
					first = newHost(t, name, drives...)
					first.start([]string{"--name", name})
				} else {
					first.another(name, drives...).start(first.invitation(name, ""))
				}
				first.foci("layout placement --wait")
			}
			user := newShelf(first).through(first)
			promised, stored := first.room(), first.fill(user)
			t.Logf("status has promised %d MiB, and %d MiB fit", promised>>20, stored>>20)
			if stored < promised/10*9 || stored > promised/10*11 {
				t.Error("the promise is off by more than a tenth")
			}
		})
	}
}

func (h *host) room() int64 {
	out, _ := h.try("status --json") // A warning makes the command fail.
	var s doctor.Summary
	check(h.t, json.NewDecoder(strings.NewReader(out)).Decode(&s))
	if s.Capacity.Room == nil {
		h.t.Fatalf("the room is unknown: %s", out)
	}
	return s.Capacity.Room.Free
}

// fill stores objects until the cluster is full, and returns their size.
func (h *host) fill(user s3User) (stored int64) {
	// Objects land on random disks, so the time at which a disk with n objects fills up varies by a fraction of about
	// 1/√n. To keep n high, the objects are only a little larger than the minimum size for erasure coding.
	data := make([]byte, record.MinCoded*5/4)
	_, _ = rand.Read(data)
	put := func() bool {
		options := minio.PutObjectOptions{DisableContentSha256: true}
		_, err := user.PutObject(h.t.Context(), "docs", fmt.Sprint(stored), bytes.NewReader(data), int64(len(data)), options)
		if err != nil {
			check(h.t, contains(err.Error(), "full"))
		}
		return err == nil
	}
	for ; ; stored += int64(len(data)) {
		if put() {
			continue
		}
		// A nearly full disk compacts a segment, and refuses writes while it holds both the segment and the copy. The two
		// files take a tiny part of a real disk, but more than half of a disk in this test.
		h.foci("compact --wait")
		if !put() {
			return stored
		}
	}
}

func TestOtherFilesUseUpTheReserve(t *testing.T) {
	if !withDisks(t) {
		return
	}
	h := newHost(t, "a", newDrive(t, 100))
	h.start(nil)
	user := newShelf(h).through(h)
	if err := os.WriteFile(filepath.Join(h.disks[0], "film"), make([]byte, 100<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	_, err := user.PutObject(t.Context(), "docs", "k", strings.NewReader("x"), 1, minio.PutObjectOptions{})
	check(t, contains(fmt.Sprint(err), "Other files have filled the disk"))
	check(t, os.Remove(filepath.Join(h.disks[0], "film")))
	h.awaitStatus(healthy)
}
