package mount

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// command starts a session like that of a snapshot command, a backup or a mirror.
func (w *world) command() *host { return w.mountWith(Config{Path: "(command)", Patient: true}) }

func (w *world) snapshots() []fsformat.Snapshot {
	c, _ := fsformat.DecodeCatalog(w.objects[fsformat.CatalogKey].data)
	return c.Visible()
}

// silentMount returns the only mount of a file system. The mount is paused, with one synced and one unflushed file.
func silentMount(t *testing.T) (h *host, unflushed *Handle) {
	h = newWorld(t).mount()
	h.must((*Call).Upgrade)
	h.must(syncing(h.create("synced", longText)))
	unflushed = h.create("unflushed", longText)
	h.paused = true
	return h, unflushed
}

// slowBlocks makes each of the host's blocks take the given time.
func (h *host) slowBlocks(d time.Duration) {
	sent := map[uint64]time.Duration{}
	h.hold = func(r Request) bool {
		if _, known := sent[r.ID]; !known {
			sent[r.ID] = h.w.now
		}
		return r.Kind == Put && strings.HasPrefix(r.Key, fsformat.BlockPrefix) && h.w.now < sent[r.ID]+d
	}
}

// longestChange changes a directory of the host until done reports true, and returns the longest time that a change took.
func (h *host) longestChange(dir Ino, done func() bool) (longest time.Duration) {
	h.w.t.Helper()
	for deadline := h.w.now + 5*time.Minute; !done(); h.w.run(50 * time.Millisecond) {
		began := h.w.now
		check(h.w.t, "the changes end in time", began < deadline, true)
		h.must(func(c *Call) error { return c.SetXattr(dir, "user.at", fmt.Append(nil, began), 0) })
		longest = max(longest, h.w.now-began)
	}
	return longest
}

const briefPause = firstPause + 200*time.Millisecond

func TestSnapshotWaitsForASilentMount(t *testing.T) {
	t.Parallel()
	silent, f := silentMount(t)
	w, s := silent.w, new(SnapshotResult)
	check(t, "the snapshot", w.command().try(25*w.super.TTL, creating(SnapshotRequest{}, s)), ErrWait)
	w.wantSettled(0)
	silent.paused = false
	w.run(2 * w.super.TTL)
	w.wantSettled(1)
	silent.must(syncing(f))
	check(t, "lost sessions", silent.Stats().SessionsLost, 0)
	w.mountWith(Config{Snapshot: s.Generation}).expect("unflushed", longText, nil)
}

func TestSnapshotRecoversAMountAtTheSilenceLimit(t *testing.T) {
	t.Parallel()
	for _, before := range []time.Duration{0, 20 * time.Second, time.Minute} {
		dead, _ := silentMount(t)
		w, s := dead.w, new(SnapshotResult)
		w.run(before)
		w.command().must(creating(SnapshotRequest{}, s))
		if want := max(SilenceLimit(w.super.TTL), before+w.super.TTL); w.now < want || w.now > want+2*w.super.TTL || s.Paused > briefPause {
			t.Errorf("after %v of silence, the snapshot ended at %v, want %v; the pause was %v", before, w.now, want, s.Paused)
		}
		view := w.mountWith(Config{Snapshot: s.Generation})
		view.expect("synced", longText, nil)
		view.expect("unflushed", "", ENOENT)
	}
}

func TestDeadCommandDelaysASnapshotByOneTTL(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	dead := w.command()
	dead.must((*Call).Upgrade)
	dead.paused = true
	check(t, "the snapshot", w.command().try(3*w.super.TTL, creating(SnapshotRequest{}, new(SnapshotResult))), nil)
}

// The trash lists a file whose page the silent mount has leased.
func TestPatientJanitorSkipsASilentMount(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	earlier := w.mount()
	earlier.save("deleted", longText)
	earlier.save("kept", longText)
	earlier.must(unlinking("deleted"))
	earlier.must((*Call).Shutdown)
	silent := w.mount()
	f, _ := silent.open("kept")
	silent.must(writing(f, 0, "x"))
	silent.paused = true
	command := w.command()
	w.run(2 * w.super.Grace)
	check(t, "freeing snapshots", command.try(2*w.super.TTL, (*Call).FreeSnapshots), nil)
	silent.paused = false
	silent.must(syncing(f))
}

func TestFreezeSparesTheOtherMounts(t *testing.T) {
	t.Parallel()
	for name, disturb := range map[string]func(*host){
		"dead":     func(h *host) { h.paused = true },
		"slow":     func(h *host) { h.slowBlocks(20 * time.Second) },
		"no space": func(h *host) { h.fill(NoSpace) },
	} {
		bystander := upgradedMount(t)
		w, dir := bystander.w, bystander.mkdir(fsformat.Root, "own")
		other, backup := w.mount(), w.command()
		f := other.create("f", longText)
		other.must(syncing(f))
		disturb(other)
		other.must(writing(f, 0, bigText))
		ended, err := false, error(nil)
		backup.spawn(func(t *task) {
			if err = t.call(backup.Machine, (*Call).Freeze); err == nil {
				err = t.call(backup.Machine, (*Call).EndFreeze)
			}
			ended = true
		})
		longest := bystander.longestChange(dir, func() bool {
			if w.now > 30*time.Second {
				other.refuse = nil
			}
			return ended
		})
		if err != nil || longest > briefPause {
			t.Errorf("%s: the freeze gives %v, and a change on another mount took %v", name, err, longest)
		}
	}
}

// A mount that writes faster than its network must stop, or no freeze would ever find its changes stored.
func TestSnapshotOfAMountThatIsAlwaysBehind(t *testing.T) {
	t.Parallel()
	slow, s := upgradedMount(t), new(SnapshotResult)
	w, f := slow.w, slow.create("f", longText)
	slow.slowBlocks(3 * time.Second)
	slow.must(writing(f, 0, longText))
	check(t, "the snapshot", w.command().try(0, creating(SnapshotRequest{}, s)), ErrWait)
	want := ""
	for n := 0; len(w.snapshots()) == 0 && w.now < time.Minute; n++ {
		text := fmt.Sprintf("%016d", n) // The text fills one block.
		if slow.try(0, writing(f, 0, text)) == nil && slow.catalog.current.Generation == 1 {
			want = text + longText[len(text):]
		}
		w.run(100 * time.Millisecond)
	}
	w.wantSettled(1)
	check(t, "the pause is brief", s.Paused <= briefPause, true)
	w.mountWith(Config{Snapshot: s.Generation}).expect("f", want, nil)
}
