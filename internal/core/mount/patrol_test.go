package mount

import (
	"fmt"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// countSessionReads returns a counter of the hosts' subsequent reads of session objects.
func countSessionReads(hosts ...*host) *int {
	reads := new(int)
	for _, h := range hosts {
		h.hold = func(r Request) bool {
			if _, ok := fsformat.ParseSessionKey(r.Key); ok && r.Kind == Get {
				*reads++
			}
			return false
		}
	}
	return reads
}

// The trash object of an unlinked file stays due for as long as the file is open.
func TestOnlyTheOldestMountChecksTheOwnersOfTrash(t *testing.T) {
	w := newWorld(t)
	for i := range 8 {
		h, name := w.mountWith(Config{CheckpointInterval: time.Second}), fmt.Sprint(i)
		h.create(name, "content that needs a block")
		h.must(unlinking(name))
	}
	w.run(2 * w.super.Grace)
	check(t, "trash objects", len(w.keys(fsformat.TrashPrefix)), 8)
	reads := countSessionReads(w.hosts[4])
	w.run(3 * w.super.TTL)
	if *reads > 2 {
		t.Errorf("a younger mount read %d sessions in one round, want at most 2", *reads)
	}

	survivor := w.mountWith(Config{CheckpointInterval: time.Second})
	w.run(4 * w.super.TTL)
	for _, h := range w.hosts {
		h.paused = h != survivor
	}
	w.run(12 * w.super.TTL)
	check(t, "blocks after the owners have died", len(w.keys(fsformat.BlockPrefix)), 0)
}

func TestPollingTheInodeCountReadsFewSessions(t *testing.T) {
	w := crowdedWorld(t, true)
	const mounts = 10
	for range mounts {
		w.mount()
	}
	reader := w.mountWith(Config{ReadOnly: true})
	reads := countSessionReads(reader)
	for range mounts {
		_, err := result(reader, func(c *Call) (int64, error) { return c.Inodes(time.Second) })
		check(t, "error", err, nil)
		w.run(time.Second + step)
	}
	check(t, "reads of sessions", *reads, mounts)
}
