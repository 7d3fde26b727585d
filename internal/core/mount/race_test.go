package mount

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

func TestSuspendedMountReportsNoDamage(t *testing.T) {
	w := newWorld(t)
	a, b := w.mount(), w.mount()
	a.must(releasing(a.create("f", longText)))
	b.expect("f", longText, nil)
	a.mkdir(fsformat.Root, "d") // a now leases the directory, but not the file's page
	a.paused = true
	b.must(unlinking("f"))
	b.must(func(c *Call) error { return c.Reclaim(true) })

	a.paused, a.session.beatSent = false, w.now // the clock has not counted the pause
	a.hold = func(r Request) bool { return strings.HasPrefix(r.Key, fsformat.SessionPrefix) }
	check(t, "unlink before the heartbeat", a.try(w.super.TTL/4, unlinking("f")), ErrWait)
	a.hold = nil
	check(t, "unlink in the next session", a.do(unlinking("f")), error(ENOENT))
}

func TestOpenFileInTheTrashCausesNoWrites(t *testing.T) {
	w := newWorld(t)
	a := w.mount()
	f := a.create("f", longText)
	a.must(unlinking("f"))
	a.SetSpace(SpaceReport{Full: ENOSPC})
	w.run(w.super.TTL)
	slots := a.Stats().SlotsWritten
	w.run(2 * w.super.Grace)
	check(t, "slots written", a.Stats().SlotsWritten, slots)
	a.must(releasing(f))
	w.run(3 * w.super.TTL)
	check(t, "blocks left", len(w.keys(fsformat.BlockPrefix)), 0)
}

// TestReadRacesWithTruncation changes a sparse file before each read of its map page, and truncates it in one of
// those rounds. The reader must never see the removed part as zeros.
func TestReadRacesWithTruncation(t *testing.T) {
	head, tail := strings.Repeat("x", 32), strings.Repeat("y", 28)
	content := head + "\x00\x00\x00\x00" + tail
	readsMap := func(r timedRequest) bool { return r.Kind == Get && strings.HasPrefix(r.Key, "p/m/") }
	for _, readOnly := range []bool{false, true} {
		for lastRound := range 16 {
			w := newWorld(t)
			a, b := w.mount(), w.mountWith(Config{ReadOnly: readOnly})
			f := a.create("f", head)
			a.must(writing(f, 36, tail))
			a.must(syncing(f))
			reader, err := b.open("f")
			check(t, "open", err, nil)
			round, buf := 0, make([]byte, 100)
			b.must(func(c *Call) error {
				if slices.ContainsFunc(b.requests, readsMap) && round <= lastRound {
					change := writing(f, 36, "y")
					if round++; round > lastRound {
						change = func(c *Call) error { _, err := c.SetAttr(f.Ino(), f, AttrChange{Size: new(int64(40))}); return err }
					}
					b.paused = true
					a.try(50*time.Millisecond, change)
					a.must(syncing(f))
					b.paused = false
				}
				n, pieces, err := c.Read(reader, 0, buf)
				for _, p := range pieces {
					copy(buf[p.FileOff:], w.objects[p.Block.Key()].data[p.BlockOff:][:p.Len])
				}
				if !strings.HasPrefix(content, string(buf[:n])) {
					t.Errorf("read-only %v, truncated in round %d: read %q", readOnly, lastRound, buf[:n])
				}
				return err
			})
		}
	}
}
