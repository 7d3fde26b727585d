package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/feed"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
)

// feedOracle holds the facts against which a mirror is checked.
type feedOracle struct {
	startedAt time.Duration // startedAt is when the feed started.
	acks      map[ackKey][]foci.Group
	early     map[recordKey][]foci.Group // early holds the groups that acknowledged a record before the feed started.
	acked     []ackedRecord              // acked lists the records that a quorum has acknowledged, oldest first.
	isAcked   map[recordKey]bool
	imported  map[foci.Version]bool
	reported  map[recordKey]bool
	compacted map[recordKey]bool          // compacted holds the records that a log has dropped.
	sentAt    map[recordKey]time.Duration // sentAt holds the time at which a replica first received each record.
	lastGap   time.Duration
	err       error
}

type ackKey struct {
	recordKey
	epoch foci.Epoch
}

type ackedRecord struct {
	*record.Record
	at time.Duration
}

func newMirror() *mirror {
	return &mirror{feedOracle: feedOracle{
		acks: map[ackKey][]foci.Group{}, isAcked: map[recordKey]bool{}, reported: map[recordKey]bool{}, compacted: map[recordKey]bool{},
		imported: map[foci.Version]bool{}, sentAt: map[recordKey]time.Duration{}, early: map[recordKey][]foci.Group{},
	}}
}

// noteSent notes that a replica has received a record.
func (c *cluster) noteSent(r *record.Record) {
	if o, key := c.following, (recordKey{r.ID, r.Version}); o != nil && o.sentAt[key] == 0 {
		o.sentAt[key] = c.Now
	}
}

// noteAck counts a replica's acknowledgement of a record that changes its object.
func (c *cluster) noteAck(m *wire.Store) {
	o, r := c.following, &m.Record
	if o == nil || r.Op.IsFact() && m.Repair {
		return
	}
	// An imported record takes effect with its Keep fact. Any other record takes effect without that fact.
	if h, _ := record.VersionHeaderOf(r.Meta); r.Op.IsVersioned() && h.Imported {
		o.imported[r.Version] = true
		return
	}
	if k, _ := record.KeepOf(r.Meta); r.Op == record.OpKeep && !o.imported[k.At] {
		return
	}
	key := ackKey{recordKey{r.ID, r.Version}, m.Epoch}
	if o.isAcked[key.recordKey] || slices.Contains(o.acks[key], m.Group) || slices.Contains(o.early[key.recordKey], m.Group) {
		return
	}
	if o.acks[key] = append(o.acks[key], m.Group); len(o.acks[key]) > len(c.layouts[m.Epoch].set)/2 {
		o.acked, o.isAcked[key.recordKey] = append(o.acked, ackedRecord{r, c.Now}), true
	}
}

// noteStart notes that the feed has started. For a write that is in progress, only the groups that receive it later
// count towards its quorum. Until those groups form a quorum, the reported lag need not cover the write, as
// TestWriteInProgressAtTheStart in package feed shows.
func (o *feedOracle) noteStart(now time.Duration) {
	o.startedAt = now
	for key, groups := range o.acks {
		o.early[key.recordKey] = append(o.early[key.recordKey], groups...)
	}
	clear(o.acks)
}

// quorumView holds the logs of an object on the owners that could take part in a quorum at one moment.
type quorumView struct {
	at        time.Duration
	quorum    int
	logs      []*object.Log
	destroyed foci.Version
}

func (c *cluster) viewOf(key string) *quorumView {
	id, l := objectID(key), c.layouts[c.epoch]
	v := &quorumView{at: c.Now, quorum: len(l.set)/2 + 1, destroyed: c.destroyedUpTo[id]}
	for _, n := range c.owners(rangeOf(id)) {
		if !n.directoryLost() && !l.isMerging(n.at, rangeOf(id)) {
			v.logs = append(v.logs, without(n.disk.log(id), func(*record.Record) bool { return false }))
		}
	}
	return v
}

// sees reports whether every read that began at the time of the view has seen the record or a later state.
func (v *quorumView) sees(r *ackedRecord) bool {
	if r.at <= v.at || !v.destroyed.Less(r.Version) {
		return true
	}
	lacking := 0
	for _, l := range v.logs {
		if _, holds := l.Get(r.Version); !holds && !implies(l, r.Record) {
			lacking++
		}
	}
	return lacking < v.quorum
}

// implies reports whether adding the record to the log would not change the object.
func implies(l *object.Log, r *record.Record) bool {
	if !r.Op.IsFact() {
		return r.Version.Less(l.ReplicaState().Base)
	}
	more := without(l, func(*record.Record) bool { return false })
	_, _ = more.Add(*r)
	return versionset.Of(more.From(foci.Version{})).Sum() == versionset.Of(l.From(foci.Version{})).Sum()
}

func (o *feedOracle) fail(key, format string, args ...any) {
	if o.err == nil {
		o.err = &check.Broken{Promise: "Cf", Key: key, What: fmt.Sprintf(format, args...)}
	}
}

// ackedBefore returns the records that were acknowledged before a time on the mirror's clock.
func (o *feedOracle) ackedBefore(t time.Time) []ackedRecord {
	until := time.Duration(t.UnixNano()-wallStart) / mirrorSpeedup
	n, _ := slices.BinarySearchFunc(o.acked, until, func(r ackedRecord, t time.Duration) int { return int(r.at - t) })
	return o.acked[:n]
}

// checkLag checks that the destination has every change that was acknowledged before the time that the runner reports.
func (r *mirrorRunner) checkLag(through time.Time) {
	if through.IsZero() {
		return
	}
	covered := r.ackedBefore(through)
	for i := range covered {
		if a, m := &covered[i], r.destination[covered[i].Name.Key]; m == nil || !m.view.sees(a) {
			r.fail(a.Name.Key, "at %v, the reported lag covers the %v %v that was acknowledged at %v, but the destination may lack it", r.Now, a.Op, a.Version, a.at)
		}
	}
	r.Feed.Vouchsafed = max(r.Feed.Vouchsafed, len(covered))
}

// noteBatch checks that the feed reports each version as a separate change, unless compaction has dropped the version.
func (r *mirrorRunner) noteBatch(b *feed.Batch) {
	for _, c := range b.Changes {
		r.reported[recordKey{objectID(c.Key), c.Record}] = true
	}
	if r.Feed.Reported += len(b.Changes); b.Gap {
		r.Feed.Gaps, r.lastGap = r.Feed.Gaps+1, r.Now
	}
	for _, a := range r.ackedBefore(time.Unix(0, b.Through)) {
		key := recordKey{a.ID, a.Version}
		if a.Op.HoldsVersion() && r.sentAt[key] > max(r.startedAt, r.lastGap) && !r.reported[key] && !r.compacted[key] && r.isHeld(a.Record) {
			r.fail(a.Name.Key, "at %v, the feed has passed the version %v that was acknowledged at %v without a report", r.Now, a.Version, a.at)
		}
	}
}

// isHeld reports whether a quorum of the owners still holds the record.
func (c *cluster) isHeld(r *record.Record) bool {
	holders := 0
	for _, n := range c.owners(rangeOf(r.ID)) {
		if n.disk.holds(r) {
			holders++
		}
	}
	return holders > len(c.members())/2
}

// verifyMirror lets the mirror catch up, and compares the destination with the source. A read may store a confirmation of
// the content, so the comparison counts only once the logs have stopped growing.
func (c *cluster) verifyMirror() error {
	const rounds = 5
	m := c.following
	m.refusedKey, m.downUntil = "", 0
	for range rounds {
		before := c.logLength()
		if err := c.catchUp(); err != nil {
			return err
		}
		var differ feedOracle
		for _, key := range c.keys {
			c.clients[0].readKey(key, func(source *mirrored, err error) {
				if have := m.destination[key]; err != nil || have == nil || !have.equals(source) {
					differ.fail(key, "the destination has %+v, and the source has %+v (%v)", have, source, err)
				}
			})
		}
		if err := c.drain(); err != nil {
			return err
		}
		if differ.err == nil || c.logLength() == before {
			return differ.err
		}
	}
	return livenessError("the logs still grow after %d comparisons with the mirror", rounds)
}

func (c *cluster) logLength() (sum wire.LogPosition) {
	for _, n := range c.nodes {
		sum += n.disk.order.end
	}
	return sum
}

// catchUp runs the mirror until it reports that it has delivered all changes up to the time of this call.
func (c *cluster) catchUp() error {
	m := c.following
	m.catchingUp = true
	c.clients[0].runMirror(true)
	since, until, limit := c.mirrorTime(), c.Now+2*maxDrain, c.Ran+maxSteps
	caughtUp := func() bool { return m.runner.window != nil && m.runner.window.Through().After(since) }
	c.Run(func() bool { return m.err == nil && !caughtUp() && c.Now < until && c.Ran < limit })
	if m.catchingUp = false; m.err == nil && !caughtUp() {
		return livenessError("the mirror has not caught up: %+v", m.runner.follower.Cursor())
	}
	return m.err
}
