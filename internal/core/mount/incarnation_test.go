package mount

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// backUp returns the objects of a file system that has no mounts.
func (w *world) backUp() map[string]stored { return maps.Clone(w.objects) }

// restore removes the file system, and stores the objects of a backup under new versions.
func (w *world) restore(backup map[string]stored) {
	for _, key := range w.keys("") {
		w.put(key, nil)
	}
	for _, key := range slices.Sorted(maps.Keys(backup)) {
		w.put(key, backup[key].data)
	}
}

// store creates a file through a mount of its own.
func (w *world) store(name, content string) {
	h := w.mount()
	h.must(releasing(h.create(name, content)))
	h.must((*Call).Shutdown)
}

func TestReadOnlyMountNeverMixesIncarnations(t *testing.T) {
	// The old mount has used its horizon, and the young mount has not.
	for _, age := range []time.Duration{0, 2 * maxClockError} {
		w := newWorld(t)
		empty := w.backUp()
		w.store("f", "old content")
		w.now += age
		reader := w.mountWith(Config{ReadOnly: true})
		reader.expect("f", "old content", nil)
		w.restore(empty)
		w.store("f", "new content") // The inode and its block have the same numbers.
		reader.expect("f", "", ESTALE)
	}
}

func TestBlockOfAnotherIncarnationIsRefused(t *testing.T) {
	for _, readOnly := range []bool{false, true} {
		w := newWorld(t)
		w.store("f", oneBlock)
		backup, key := w.backUp(), w.keys(fsformat.BlockPrefix)[0]
		vouch := func(c *Call) error { return c.Vouch(w.objects[key].version) }
		w.now += 2 * maxClockError
		h := w.mountWith(Config{ReadOnly: readOnly})
		w.run(20 * step)
		check(t, "an old block, without a request", h.try(0, vouch), nil)
		if !readOnly {
			w.now += w.super.TTL // A removal waits until the mount has been silent for a TTL.
		}
		w.restore(backup)
		check[error](t, "a restored block", h.do(vouch), ESTALE)
	}
}

func TestNewVersionOfTheSuperblockStopsNoMount(t *testing.T) {
	for _, moved := range []bool{false, true} {
		w := newWorld(t)
		w.store("f", oneBlock)
		if moved { // Without the rename page, only the age of the block proves that nothing was restored.
			w.now += 2 * maxClockError
		}
		reader, writer := w.mountWith(Config{ReadOnly: true, SuperVersion: w.objects[fsformat.SuperKey].version}), w.mount()
		reader.expect("f", oneBlock, nil)
		for _, format2 := range []bool{false, true} { // The first write is a confirmation, and the second an upgrade.
			super := w.super
			super.Format2 = format2
			w.put(fsformat.SuperKey, super.Encode())
			if moved {
				w.put(renamePage.Key(), w.objects[renamePage.Key()].data)
			}
			w.now += 2 * w.super.TTL
			w.run(2 * w.super.TTL)
			reader.expect("f", oneBlock, nil)
			writer.expect("f", oneBlock, nil)
		}
	}
}

// All objects get new versions, so only the origin distinguishes a restore from a rewrite by the nodes.
func TestOriginOverridesTheVersions(t *testing.T) {
	for _, origin := range []Origin{{"first", true}, {"a version", false}} {
		w := newWorld(t)
		w.origin = origin
		w.store("f", oneBlock)
		reader := w.mountWith(Config{ReadOnly: true, Origin: origin.Name})
		reader.expect("f", oneBlock, nil)
		w.restore(w.backUp())
		w.run(2 * w.super.TTL)
		reader.expect("f", oneBlock, nil)

		w.origin = Origin{"second", true} // The unchanged versions do not outweigh the new origin.
		w.run(2 * w.super.TTL)
		reader.expect("f", "", ESTALE)
	}
}

func TestAbortedRemovalStopsNoMount(t *testing.T) {
	w := newWorld(t)
	w.store("f", oneBlock)
	writer := w.mount()
	readers := []*host{w.mountWith(Config{ReadOnly: true}), w.mountWith(Config{MaxStale: time.Hour})}
	w.run(w.super.TTL / 2)
	w.put(fsformat.SuperKey, nil)
	w.run(3 * w.super.TTL / 2)
	w.put(fsformat.SuperKey, w.super.Encode())
	w.run(w.super.TTL)
	for _, h := range append(readers, writer) {
		h.expect("f", oneBlock, nil)
	}

	w.put(fsformat.SuperKey, nil) // This removal is interrupted, and never puts the superblock back.
	w.run(4 * w.super.TTL)
	for _, h := range readers {
		h.expect("f", "", ESTALE)
	}
}

func TestHealthyWritableMountMakesNoChecks(t *testing.T) {
	w := newWorld(t)
	w.store("f", oneBlock)
	h := w.mount()
	h.hold = func(r Request) bool {
		if r.Kind == Get && (r.Key == fsformat.SuperKey || r.Key == h.session.id.Key()) {
			t.Errorf("the mount reads %s", r.Key)
		}
		return false
	}
	h.expect("f", oneBlock, nil)
	h.must(syncing(h.create("g", oneBlock)))
	h.must(unlinking("f"))
	h.must(func(c *Call) error { return c.Vouch(foci.Version{}) })
	w.run(3 * w.super.TTL)
}

// The mount is cut off for longer than its leases last, but no other mount ends its session.
func TestWritableMountKeepsItsChangesAfterAnOutage(t *testing.T) {
	w := newWorld(t)
	h := w.mount()
	f := h.create("f", oneBlock)
	h.refuse = func(Request) Status { return Unavailable }
	w.run(5 * w.super.TTL)
	for _, key := range w.keys("") { // The nodes confirm every object.
		w.put(key, w.objects[key].data)
	}
	w.put(fsformat.SuperKey, nil) // A removal is about to be aborted.
	h.refuse = nil
	h.must(syncing(f))
	w.put(fsformat.SuperKey, w.super.Encode())
	w.mount().expect("f", oneBlock, nil)
}

func TestRestoreBeforeTheFirstCheckStopsTheMount(t *testing.T) {
	w := newWorld(t)
	version := w.objects[fsformat.SuperKey].version
	w.restore(w.backUp())
	w.mountWith(Config{ReadOnly: true, SuperVersion: version}).expect("f", "", ESTALE)
}

// The mount was deleting a block when it was cut off. The restored file system needs that block again.
func TestCutOffMountLeavesARestoredFileSystemAlone(t *testing.T) {
	w := newWorld(t)
	w.store("f", oneBlock)
	backup, h := w.backUp(), w.mount()
	cutOff := false
	h.refuse = func(r Request) Status {
		if cutOff = cutOff || r.Kind == Remove && strings.HasPrefix(r.Key, fsformat.BlockPrefix); cutOff {
			return Unavailable
		}
		return OK
	}
	h.must(unlinking("f"))
	w.run(time.Minute)
	check(t, "the deletion has begun", cutOff, true)
	w.restore(backup)
	restored := w.backUp()
	h.refuse, h.hold = nil, func(r Request) bool { return r.Kind == Swap } // The heartbeat is slow.
	w.run(w.super.TTL)
	check(t, "the objects are unchanged", maps.EqualFunc(w.objects, restored, func(a, b stored) bool { return a.version == b.version }), true)
	check[error](t, "a call", h.do(func(c *Call) error { return c.Vouch(foci.Version{}) }), ESTALE)
}

func TestMountStartsNoSessionInARestoredFileSystem(t *testing.T) {
	w := newWorld(t)
	backup, h, other := w.backUp(), w.mount(), w.mount()
	h.paused = true
	w.run(10 * w.super.TTL)
	other.must((*Call).Shutdown)
	h.paused, h.hold = false, func(r Request) bool { return r.Key == fsformat.CounterKey }
	w.run(w.super.TTL)
	check(t, "lost sessions", h.Stats().SessionsLost, 1)
	w.restore(backup)
	h.hold = nil
	check[error](t, "the next session", h.do((*Call).Ready), ESTALE)
}
