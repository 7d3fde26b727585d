package store

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/hints"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// crashRun is a workload and the crashes that were taken of it.
type crashRun struct {
	t       *testing.T
	rng     *rand.Rand // of the workload, which does not depend on the crashes
	opts    Options
	disk    *vfs.Crashable
	ssd     *vfs.Crashable // ssd may hold the index, and crashes independently of disk.
	roots   []string       // roots lists the places of the index. Each start uses the next place.
	b       *Backend
	chunks  int // sent
	compact sync.WaitGroup

	mu      sync.Mutex // before runs on the goroutines of the backend
	crashes *rand.Rand
	every   int // operations on files between two crashes, about
	hist    crashHistory
	points  []*crashPoint
	stopped bool

	// lostPower: the start after a power loss has not ended. What the note of the log's
	// length does not cover is not protected until then.
	lostPower bool
}

// recordCrashes runs a workload group by group: each group is queued at once,
// so that it is committed as one, and the crashes fall between and within the
// file operations that commit it.
func recordCrashes(t *testing.T, seed uint64) []*crashPoint {
	rng := rand.New(rand.NewPCG(seed, 7))
	w := &crashRun{
		t: t, rng: rng, opts: crashOptions(rng), crashes: rand.New(rand.NewPCG(seed, 8)),
		every: []int{3, 6, 20, 60}[rng.IntN(4)], hist: crashHistory{hints: map[hints.Hint][]hintChange{}},
	}
	w.hist.versions = w.opts.HistoryVersions
	w.ssd, w.roots = vfs.NewCrashable(), [][]string{{""}, {"", "/ssd/a", "/ssd/a", "/ssd/b"}}[seed%2]
	w.start(w.first())
	for range groupsPerWorkload {
		switch w.rng.IntN(24) {
		case 0: // an orderly restart
			w.close()
			w.start(w.disk)
		case 1, 2: // a crash, after which the workload goes on
			how := vfs.Crash{Keep: keepChoices[w.rng.IntN(len(keepChoices))], Unit: vfs.Page, Source: w.rng.Uint64()}
			w.mu.Lock()
			disk, ssd := w.clone(how)
			w.mu.Unlock()
			w.close()
			w.mu.Lock()
			w.ssd = ssd
			w.mu.Unlock()
			w.start(disk)
		}
		if w.rng.IntN(4) == 0 {
			w.compact.Go(w.compactAll)
		}
		if w.rng.IntN(8) == 0 {
			if err := w.b.Integrity().RequestScrub(); err != nil {
				t.Fatal(err)
			}
		}
		w.group(w.b)
		w.mu.Lock()
		w.hist.end = ended(w.b)
		w.mu.Unlock()
		w.maybe(w.disk, 3)
	}
	w.compact.Wait()
	w.stop()
	w.close()
	return w.points
}

// crashOptions are those of a workload: segments and tables of rows are small.
func crashOptions(rng *rand.Rand) Options {
	o := testOptions(nil)
	o.SegmentBytes = minSegmentBytes << rng.IntN(5)
	if rng.IntN(2) == 0 {
		o.MemTableBytes = 6 << 10 // the index is written out every now and then
	}
	o.WritesSummaries, o.AcceptsGaps = true, true
	o.CompactGarbage, o.CompactRate = 5+rng.IntN(60), -1
	o.HistoryVersions, o.HistoryAge = rng.IntN(3), -1
	o.ScrubEvery, o.ScrubRate, o.scrubDelay = -1, 1<<40, time.Nanosecond
	return o
}

// first is the disk on which the workload begins: an empty one, or one with a directory
// of format 1, which is migrated.
func (w *crashRun) first() *vfs.Crashable {
	if w.rng.IntN(8) > 0 {
		return vfs.NewCrashable()
	}
	h := &w.hist
	h.sent = format1Records()
	for range h.sent {
		h.acked = append(h.acked, true)
	}
	h.epoch, h.asked = format1Epoch, format1Epoch
	h.watermark, h.raise = record.Watermark{}.Raise(format1Watermark).Raise(foci.Version{}), 2
	h.hints[hints.Hint{Group: 2, ID: h.sent[0].ID}] = []hintChange{{keep: true, acked: true}}
	w.chunks = 2
	return format1(w.t, []string{"closed", "killed"}[w.rng.IntN(2)])
}

// start opens the backend on a disk.
func (w *crashRun) start(disk *vfs.Crashable) {
	w.mu.Lock()
	w.lostPower, w.disk = disk != w.disk, disk
	w.roots = append(w.roots[1:], w.roots[0])
	w.mu.Unlock()
	w.opts.FS = vfs.WithErrors(disk, func(op vfs.Op) error { return w.before(disk, op) })
	w.opts.Index = IndexPlace{Root: w.roots[0], FS: vfs.WithErrors(w.ssd, func(op vfs.Op) error { return w.before(disk, op) })}
	w.b = open(w.t, w.opts)
	if w.b.reader.NotReady() != nil || w.b.Directory().IsIncomplete() {
		w.t.Fatalf("a crash was taken for damage: %v", w.b.reader.NotReady())
	}
	w.mu.Lock()
	w.lostPower = false
	w.mu.Unlock()
}

func (w *crashRun) close() {
	scrub := w.b.Integrity().ScrubStatus()
	wantSound(w.t, &scrub)
	stats := w.b.Compaction().Stats()
	if err := w.b.Close(); err != nil {
		w.t.Fatal(err)
	}
	crashRemoved.Add(stats.Removed)
	crashDropped.Add(stats.Dropped)
	w.compact.Wait()
}

// What compaction has done in all workloads: segments removed, records dropped.
var crashRemoved, crashDropped atomic.Uint64

func (w *crashRun) compactAll() {
	if err := w.b.Compaction().Run(); err != nil && foci.KindOf(err) != foci.Closed {
		w.t.Errorf("compaction: %v", err)
	}
}

var keepChoices = []int{0, 10, 50, 50, 90, 100}

// crash clones the disk as a crash at this moment would leave it.
func (w *crashRun) crash() {
	how := vfs.Crash{
		Keep: keepChoices[w.crashes.IntN(len(keepChoices))], Unit: vfs.Page, Source: w.crashes.Uint64(),
	}
	if w.crashes.IntN(2) == 0 {
		how.Unit = vfs.Sector
	}
	// What was promised is taken first: what is promised meanwhile is on the
	// disk, but need not be.
	p := &crashPoint{promise: w.hist.clone(), how: how, lose: w.crashes.IntN(4) == 0, again: w.crashes.IntN(4) == 0}
	if how.Keep == 100 && !w.lostPower { // a kill: the kernel still writes everything
		p.damage, p.at = 1+w.crashes.IntN(4), w.crashes.Uint64()
	}
	p.scrub = w.crashes.IntN(8) == 0
	p.fs, p.ssd = w.clone(how)
	p.root = w.roots[0]
	w.points = append(w.points, p)
}

// clone returns both devices after a crash, in which they lose different shares of their unsynced data. The caller holds
// w.mu, which stops all writers.
func (w *crashRun) clone(how vfs.Crash) (disk, ssd *vfs.Crashable) {
	other := how
	other.Keep = keepChoices[how.Source%uint64(len(keepChoices))]
	return w.disk.Clone(how), w.ssd.Clone(other)
}

// before is called before every operation on a file of a disk.
func (w *crashRun) before(disk *vfs.Crashable, op vfs.Op) error {
	switch {
	case op.Kind.ReadOrWrite() != errorfs.OpIsWrite || op.Kind == errorfs.OpFileClose:
	case strings.Contains(op.Path, datadir.SegmentsDir):
		w.maybe(disk, w.every)
	default: // the index
		w.maybe(disk, 4*w.every)
	}
	return nil
}

// maybe takes a crash of a disk, unless the workload has another one by now, one time
// out of n.
func (w *crashRun) maybe(disk *vfs.Crashable, n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.stopped && disk == w.disk && len(w.points) < pointsPerWorkload && w.crashes.IntN(n) == 0 {
		w.crash()
	}
}

func (w *crashRun) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true
}

// group queues some records at once and waits for them; now and then a second
// group is queued while the first is under way.
func (w *crashRun) group(b *Backend) {
	w.mu.Lock()
	var items []commit.Item
	var wg sync.WaitGroup
	before := len(w.hist.sent)
	for range 1 + w.rng.IntN(6) {
		wg.Add(1)
		items = append(items, w.item(&wg))
	}
	split := len(items)
	if w.rng.IntN(2) == 0 {
		split = w.rng.IntN(len(items) + 1)
	}
	w.mu.Unlock()
	for _, part := range [][]commit.Item{items[:split], items[split:]} {
		if err := b.queue.Put(part...); err != nil {
			w.t.Fatal(err)
		}
	}
	if before > 0 && w.rng.IntN(3) == 0 {
		w.hint(b, &wg, before)
	}
	ended := make(chan struct{})
	go func() { wg.Wait(); close(ended) }()
	select {
	case <-ended:
	case <-time.After(storetest.Patience):
		w.t.Fatal("no acknowledgement")
	}
}

// hint gives a hint for an object of the groups before, or delivers one. The order of
// the calls is that of the log.
func (w *crashRun) hint(b *Backend, wg *sync.WaitGroup, before int) {
	k := hints.Hint{Group: foci.Group(w.rng.IntN(2)), ID: w.hist.sent[w.rng.IntN(before)].ID}
	if w.rng.IntN(3) == 0 {
		w.changeHint(k, false)
		if _, end := b.Hints().BeginDelivery(k); end != nil {
			end(true)
		}
		return
	}
	n := w.changeHint(k, true)
	wg.Add(1)
	note := w.acknowledge(wg, func() { w.hist.hints[k][n].acked = true })
	b.Hints().Add(k, foci.Version{}, share.Who{Member: true}, func(err error) { note(false, err) })
}

// changeHint notes that a hint is about to be kept or dropped.
func (w *crashRun) changeHint(k hints.Hint, keep bool) (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hist.hints[k] = append(w.hist.hints[k], hintChange{keep: keep})
	return len(w.hist.hints[k]) - 1
}

// acknowledge is a callback that calls note, with w.mu held, when something is stored.
func (w *crashRun) acknowledge(wg *sync.WaitGroup, note func()) func(bool, error) {
	return func(_ bool, err error) {
		defer wg.Done()
		w.mu.Lock()
		defer w.mu.Unlock()
		if err != nil {
			w.t.Errorf("not stored: %v", err)
			return
		}
		note()
	}
}

// item draws what to store; w.mu is held.
func (w *crashRun) item(wg *sync.WaitGroup) commit.Item {
	switch w.rng.IntN(20) {
	case 0:
		w.hist.asked++
		e := w.hist.asked
		it := commit.EpochItem(e, func(uint64) foci.Epoch { return e })
		it.Done = w.acknowledge(wg, func() { w.hist.epoch = max(w.hist.epoch, e) })
		return it
	case 1:
		w.hist.raise++
		v := foci.Version{Time: 1, Nonce: w.rng.Uint64N(100) + 1}
		return commit.Item{Rec: segment.WatermarkRecord(0, ^uint64(0), v), Done: w.acknowledge(wg, func() { w.hist.watermark = w.hist.watermark.Raise(v) })}
	}
	i := len(w.hist.sent)
	if i > 0 && w.rng.IntN(8) == 0 { // the same once more
		i = w.rng.IntN(i)
	} else {
		w.hist.sent = append(w.hist.sent, w.record(i))
		w.hist.acked = append(w.hist.acked, false)
	}
	s := &wire.Store{Target: wire.Target{Epoch: w.hist.asked}, Record: w.hist.sent[i], Seen: storetest.Now}
	return commit.Item{Store: s, Done: w.acknowledge(wg, func() { w.hist.acked[i] = true })}
}

func (w *crashRun) record(i int) record.Record {
	sizes := []int{0, 1, 40, 300, 511, 512, 1000, 4096, 9000, 70_000}
	payload := make([]byte, sizes[w.rng.IntN(len(sizes)-w.rng.IntN(3))])
	for k := range payload {
		payload[k] = byte(w.rng.Uint32())
	}
	at := int64(1000 + 100*i - w.rng.IntN(1000)) // somewhat out of order, never twice
	at += int64(i % 100)
	key := fmt.Sprint("k", w.rng.IntN(5))
	switch w.rng.IntN(10) {
	case 0:
		return storetest.Record(record.OpRemove, key, at*1000+int64(i), nil, nil)
	case 1:
		if w.chunks > 0 && w.rng.IntN(2) == 0 { // free one
			return storetest.Chunk(byte(w.rng.IntN(w.chunks)), 0, at*1000+int64(i), nil)
		}
		w.chunks++
		return storetest.Chunk(byte(w.chunks-1), 0, at*1000+int64(i), payload)
	case 2, 3, 4:
		r := storetest.Record(record.OpPut, key, at*1000+int64(i), payload, []byte("meta"))
		r.Manifest = w.rng.IntN(6) == 0
		r.Seal()
		return r
	case 8, 9:
		return w.void(key, at*1000+int64(i), payload)
	default:
		return storetest.Record(record.OpAppend, key, at*1000+int64(i), payload, nil)
	}
}

// void takes away a version that was sent.
func (w *crashRun) void(key string, at int64, payload []byte) record.Record {
	op := []record.Op{record.OpVoid, record.OpRestore, record.OpRetract}[w.rng.IntN(3)]
	if op != record.OpRestore {
		payload = nil
	}
	gone := record.Void{Version: foci.Version{Time: at}, Above: w.rng.IntN(2) == 0}
	for i := range w.hist.sent {
		if r := &w.hist.sent[i]; r.Name.Key == key && w.rng.IntN(3) == 0 {
			gone.Version = r.Version
		}
	}
	return storetest.Record(op, key, at, payload, gone.Append(nil))
}
