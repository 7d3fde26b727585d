package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/feed"
	"github.com/foci-store/foci/internal/core/jobwindow"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Feeds is added to the seed of a workload below [Copies] to mirror the bucket with the change feed. It can be combined
// with [Regroups].
const Feeds = 2 * Forwards

// FeedCounts records how often each event of a mirror occurred.
type FeedCounts struct {
	Rounds, Reported, Gaps int // rounds of the feed; changes that it reported; gaps that it reported
	Recopied               int // records that compaction copied
	Mirrored, Rejected     int // states that the destination stored; states that it rejected
	Takeovers, Overwritten int // restarts of the runner; late writes of a former runner
	Vouchsafed             int // acknowledged records that a reported lag covered
}

// mirrorSpeedup is the factor by which the mirror's clock runs faster than virtual time.
const mirrorSpeedup = 10

// mirrorGrace is how long a former runner may still write to the destination.
const mirrorGrace = 200 * time.Millisecond

// mirror is the part of a mirror job that outlives its runners.
type mirror struct {
	pageSize    int
	saved       jobwindow.Position
	records     []jobwindow.Record[wire.Changed]
	destination map[string]*mirrored
	downUntil   time.Duration
	refusedKey  string // refusedKey is a key that the destination rejects.
	runner      *mirrorRunner
	catchingUp  bool // catchingUp reports that the runner continues although the faults have ended.
	feedOracle
}

// mirrored is the state of a key at the destination.
type mirrored struct {
	state    record.ReplicaState
	versions []foci.Version // versions lists the records of the noncurrent versions.
	view     *quorumView    // view is the cluster's state when the runner began to read the key.
}

// mirrorRunner runs the mirror in one incarnation of a client.
type mirrorRunner struct {
	*client
	*mirror
	follower  *feed.Follower
	window    *jobwindow.Window[wire.Changed]
	reading   bool
	idleUntil time.Duration // The runner does not read the feed before this time.
}

func (c *cluster) mirrorTime() time.Time { return time.Unix(0, wallStart+int64(c.Now)*mirrorSpeedup) }

// beginMirror creates the mirror, often after the first writes.
func (c *cluster) beginMirror() {
	m := c.following
	m.pageSize, m.destination = []int{3, 8, 40, 400}[c.Rand.IntN(4)], map[string]*mirrored{}
	c.After(max(0, c.Between(-time.Second, time.Second)), func() { c.clients[2*c.Rand.IntN(2)].runMirror(false) })
	c.After(0, c.disturbMirror)
}

// disturbMirror compacts a log, and sometimes injects a fault of the mirror.
func (c *cluster) disturbMirror() {
	if c.faultsEnded {
		return
	}
	if n := c.nodes[c.Rand.IntN(len(c.nodes))]; n.up {
		n.compactLog()
	}
	switch m := c.following; c.Rand.IntN(120) {
	case 0:
		m.downUntil = c.Now + c.UpTo(time.Second)
	case 1:
		m.refusedKey = []string{"", c.keys[c.Rand.IntN(len(c.keys))]}[c.Rand.IntN(2)]
	case 2:
		if m.runner != nil {
			m.runner.idleUntil = c.Now + c.UpTo(2*time.Second)
		}
	case 3:
		if m.runner != nil {
			m.runner.client.runMirror(true)
		}
	}
	c.After(c.UpTo(30*time.Millisecond), c.disturbMirror)
}

// runMirror starts a runner from the saved position. The previous runner, if any, has lost its lock.
func (c *client) runMirror(takeover bool) {
	r := &mirrorRunner{client: c, mirror: c.following, follower: feed.Start(feed.Filter{Bucket: bucket})}
	if r.runner = r; r.saved.Cursor != "" {
		var cursor feed.Cursor
		if err := codec.Unmarshal([]byte(r.saved.Cursor), &cursor); err != nil {
			panic(err)
		}
		r.follower = feed.Resume(feed.Filter{Bucket: bucket}, &cursor)
		r.openWindow(takeover)
	}
	r.tick()
}

func (r *mirrorRunner) openWindow(takeover bool) {
	var graceEnd time.Time
	if takeover {
		graceEnd = r.mirrorTime().Add(mirrorGrace * mirrorSpeedup)
		r.Feed.Takeovers++
	}
	cfg := jobwindow.Config[wire.Changed]{
		Concurrency: 3, MaxTask: 8, MaxPending: 100, MaxRecordBytes: 1 << 12,
		Order: func(a, b wire.Changed) int { return a.At.Compare(b.At) },
	}
	r.window = jobwindow.New(cfg, r.saved, r.records, graceEnd, r.mirrorTime())
}

func (r *mirrorRunner) cursor() string {
	c := r.follower.Cursor()
	return string(c.Append(nil))
}

// tick starts the work that is due, saves the position from time to time, and schedules itself again.
func (r *mirrorRunner) tick() {
	if r.runner != r || r.faultsEnded && !r.catchingUp {
		return
	}
	if !r.reading && r.Now >= r.idleUntil && (r.window == nil || r.window.CanRead()) {
		r.readFeed()
	}
	if r.window != nil {
		r.deliver()
		if r.checkLag(r.window.Through()); r.Chance(0.3) {
			r.saved, _ = r.window.Checkpoint()
			r.records = r.window.Records()
		}
	}
	r.After(r.Between(20*time.Millisecond, 100*time.Millisecond), r.tick)
}

func (r *mirrorRunner) readFeed() {
	if r.Chance(0.2) { // A real client watches the layout.
		r.adoptNewest()
	}
	cfg := r.config(foci.Quorum)
	cfg.Clock = func() int64 { return r.mirrorTime().UnixNano() }
	round := r.follower.Round(cfg, feedLayout{r.cluster, r.client.epoch})
	r.reading = true
	r.run(round, cfg.Deadline, func() {
		b, err := round.Result()
		if r.reading = false; r.runner != r || err != nil || !r.follower.Started() {
			return
		}
		if r.Feed.Rounds++; r.window == nil {
			r.noteStart(r.Now)
			r.saved = jobwindow.Position{Cursor: r.cursor(), CursorTime: time.Unix(0, b.Through), Comparison: jobwindow.Comparison{Reason: "start", Since: time.Unix(0, 1)}}
			r.openWindow(false)
			return
		}
		r.take(&b)
		if b.More && r.window.CanRead() && r.Now >= r.idleUntil {
			r.After(0, func() {
				if r.runner == r && !r.reading && (!r.faultsEnded || r.catchingUp) {
					r.readFeed()
				}
			})
		}
	})
}

func (r *mirrorRunner) take(b *feed.Batch) {
	batch := jobwindow.Batch[wire.Changed]{Cursor: r.cursor(), Through: time.Unix(0, b.Through), Gap: b.Gap}
	for _, c := range b.Changes {
		batch.Changes = append(batch.Changes, jobwindow.Change[wire.Changed]{Key: c.Key, Change: c})
	}
	r.noteBatch(b)
	r.window.Read(batch, r.mirrorTime())
	r.deliver()
}

// deliver starts the comparison, which checks every key, and the tasks that are due.
func (r *mirrorRunner) deliver() {
	if _, begins := r.window.BeginComparison(r.mirrorTime()); begins {
		for _, key := range r.keys {
			r.window.Check(key)
		}
		r.window.Compared()
	}
	for {
		task, ok := r.window.Next(r.mirrorTime())
		if !ok {
			return
		}
		r.readKey(task.Key, func(m *mirrored, err error) { r.write(task.Key, m, err) })
	}
}

// write sends the state of a key to the destination. The write takes effect even if another runner has taken over meanwhile.
func (r *mirrorRunner) write(key string, m *mirrored, err error) {
	if r.runner != r {
		return
	}
	r.After(r.UpTo([]time.Duration{10 * time.Millisecond, mirrorGrace}[r.Rand.IntN(2)]), func() {
		result := jobwindow.Result{Outcome: jobwindow.Delivered}
		switch {
		case err != nil || r.Now < r.downUntil:
			result = jobwindow.Result{Outcome: jobwindow.Failed, Reason: "down"}
		case key == r.refusedKey:
			result = jobwindow.Result{Outcome: jobwindow.Refused, Reason: "refused"}
			r.Feed.Rejected++
		default:
			r.destination[key] = m
			r.Feed.Mirrored++
		}
		if r.runner != r {
			r.Feed.Overwritten++
			return
		}
		r.window.Finish(key, result, r.mirrorTime())
	})
}

// readKey reads the current state of a key and its noncurrent versions from a quorum.
func (c *client) readKey(key string, done func(*mirrored, error)) {
	m, cfg := &mirrored{view: c.viewOf(key)}, c.config(foci.Quorum)
	var scan func(current *versioning.Current, before foci.Version)
	scan = func(current *versioning.Current, before foci.Version) {
		cfg := c.config(foci.Quorum)
		runMachine(c, &cfg, versioning.NewScan(cfg, nameOf(key), versioning.Range{Before: before}), func(page versioning.Page, err error) {
			for i := range page.Versions {
				if v := &page.Versions[i]; current.IsNoncurrent(v) {
					m.versions = append(m.versions, v.Header.ID, v.Entry.Version)
				}
			}
			if err != nil || page.Next.IsZero() {
				done(m, err)
				return
			}
			scan(current, page.Next)
		})
	}
	if c.versioned {
		runMachine(c, &cfg, versioning.NewCurrent(cfg, nameOf(key)), func(current versioning.Current, err error) {
			if m.state = current.State; err != nil || current.ID.IsZero() {
				done(m, err)
				return
			}
			scan(&current, foci.Version{})
		})
		return
	}
	c.resolve(key, &cfg, func(found quorum.Found, err error) {
		m.state = found.ReplicaState
		done(m, err)
	})
}

func (c *client) resolve(key string, cfg *quorum.Config, done func(quorum.Found, error)) {
	read := quorum.NewRead(*cfg, objectID(key), 0)
	c.run(read, cfg.Deadline, func() { done(read.Result()) })
}

func (m *mirrored) equals(other *mirrored) bool {
	if !m.state.Exists() && !other.state.Exists() {
		return slices.Equal(m.versions, other.versions)
	}
	return m.state.Same(&other.state) && slices.Equal(m.versions, other.versions)
}
