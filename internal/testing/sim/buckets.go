package sim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	production "github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// All other kinds of run have one bucket and simulate every message. A run of [RunBuckets] has several buckets, which
// are created, written, removed and created again while the default redundancy changes. Only the production editors
// change its layout. To keep the run simple, its requests are atomic, and a backend does all its work for a stage of a
// change in one step. Backends and clients learn of layouts late.

const (
	bucketGroups = 6   // bucketGroups is the number of groups, each of which has one backend.
	bucketSteps  = 400 // bucketSteps is the number of events in a run.
)

// The last name is so long that its reference records are in a bucket that has only a hash of the name.
var bucketNames = []string{"one", "two", "three", "four", strings.Repeat("long", 15)}

// BucketCounts counts the situations in runs of [RunBuckets].
type BucketCounts struct {
	Acked, Collected                   int // acknowledged writes; destroyed tombstones
	Conversions, OwnChanges            int // changes that began for the default; changes that began for one bucket
	Joined, Renewals, Pinned, Dropped  int // entries that became followers; renewals; implicit entries; dropped entries
	Created, Undone, Removed           int // creations; creations that found objects; removals
	CreatedAmid, RemovedAmid, PutsAmid int // creations, removals and writes of followers while the default was being converted
}

// heldRecord is the newest record of an object on one backend.
type heldRecord struct {
	version   int
	isRemoval bool
	epoch     foci.Epoch
	shard     record.Shard
}

// bucketBackend is the only backend of a group.
type bucketBackend struct {
	id      foci.BackendID
	group   foci.Group
	layout  *production.Snapshot
	records map[string]heldRecord // records holds each bucket's only object, by the name of the bucket.
}

// bucketRun is one run of [RunBuckets].
type bucketRun struct {
	*rand.Rand
	counts   *BucketCounts
	layout   *production.Snapshot // layout is the newest layout.
	client   *production.Snapshot // client is the layout of the writer.
	backends []*bucketBackend     // backends is indexed by the group minus one.
	version  int                  // version is the highest version of any object.
	acked    map[string]heldRecord
	floors   map[string]int // floors holds, for each object, the version of its last tombstone that was destroyed.
	search   *nameSearch    // search is the running search of a renewal or a drop, or nil.
	log      []string
	err      error // err is the first violation.
}

// RunBuckets simulates one seed, and adds to counts. It returns the first violation.
func RunBuckets(seed uint64, counts *BucketCounts) error {
	r := &bucketRun{Rand: rand.New(rand.NewPCG(seed, 0x6275636b)), counts: counts, acked: map[string]heldRecord{}, floors: map[string]int{}}
	r.start()
	events := []func(){
		r.write, r.write, r.write, r.collect, r.collect, r.learn, r.work, r.work, r.work, r.work, r.work,
		r.decideCreation, r.advanceSearch, r.advanceSearch, r.advanceSearch, r.changeBucket, r.changePlacement,
	}
	for i := 0; i < bucketSteps && r.err == nil; i++ {
		events[r.IntN(len(events))]()
	}
	if r.err != nil {
		return fmt.Errorf("seed %d: %w, after:\n%s", seed, r.err, strings.Join(r.log, "\n"))
	}
	return nil
}

// start draws the first layout. A layout that has a default code but no shared default entry stands for the layout of
// an earlier release.
func (r *bucketRun) start() {
	l := &production.Layout{Cluster: "buckets"}
	l.Epoch, l.DefaultGroups = 1, []foci.Group{1, 2, 3}
	for g := range byte(bucketGroups) {
		b := &bucketBackend{id: foci.BackendID{g + 1}, group: foci.Group(g + 1), records: map[string]heldRecord{}}
		node := production.Node{ID: foci.NodeID{g + 1}, Name: fmt.Sprint("node-", g)}
		addr, _ := route.ParseAddress(node.Name + ":1025") // the address is valid
		node.Addrs = []route.Address{addr}
		r.backends, l.Nodes = append(r.backends, b), append(l.Nodes, node)
		l.Backends = append(l.Backends, production.Backend{ID: b.id, Node: node.ID, Group: b.group, Weight: production.DefaultWeight, Points: []production.Point{1}})
	}
	if r.IntN(2) == 0 {
		l.DefaultErasure = new(r.drawCode())
	}
	r.layout = mustSnapshot(l)
	r.client = r.layout
	for _, b := range r.backends {
		b.layout = r.layout
	}
}

func mustSnapshot(l *production.Layout) *production.Snapshot {
	s, err := production.NewSnapshot(l)
	if err != nil {
		panic(err) // Every editor validates its result.
	}
	return s
}

func (r *bucketRun) drawName() string { return bucketNames[r.IntN(len(bucketNames))] }

// drawGroups prefers the lowest groups, so that placements are often equal or nested.
func (r *bucketRun) drawGroups(n int) (groups []foci.Group) {
	order := []int{0, 1, 2, 3, 4, 5}
	if r.IntN(3) == 0 {
		order = r.Perm(bucketGroups)
	}
	for _, i := range order[:n] {
		groups = append(groups, foci.Group(i+1))
	}
	slices.Sort(groups)
	return groups
}

func (r *bucketRun) drawCode() production.Placement {
	code := healingCodes[r.IntN(len(healingCodes))]
	return production.Placement{Code: code, Groups: r.drawGroups(code.Shards())}
}

func (r *bucketRun) note(format string, args ...any) {
	r.log = append(r.log, fmt.Sprintf("epoch %d: ", r.layout.Epoch)+fmt.Sprintf(format, args...))
}

func (r *bucketRun) fail(format string, args ...any) {
	if r.err == nil {
		r.err = fmt.Errorf(format, args...)
	}
}

// adopt gives a backend a layout, unless it has a newer one. The backend drops records as in production.
func (b *bucketBackend) adopt(l *production.Snapshot) {
	previous := b.layout
	if l.Epoch <= previous.Epoch {
		return
	}
	b.layout = l
	maps.DeleteFunc(b.records, func(bucket string, held heldRecord) bool {
		isFormer := l.Buckets[bucket].Since > previous.Epoch
		isSwept := l.Regrouped > previous.Regrouped && held.epoch < l.Regrouped && !l.Retains(b.group, bucket)
		return isFormer || isSwept
	})
}

// reach returns the backends of some groups. It first makes them adopt the newest layout, as a request under that
// layout would.
func (r *bucketRun) reach(groups []foci.Group) (all []*bucketBackend) {
	for _, g := range groups {
		r.backends[g-1].adopt(r.layout)
		all = append(all, r.backends[g-1])
	}
	return all
}

// learn tells one process of the newest layout.
func (r *bucketRun) learn() {
	if i := r.IntN(bucketGroups + 2); i < bucketGroups {
		r.backends[i].adopt(r.layout)
	} else {
		r.client = r.layout
	}
}

// write puts or removes a bucket's object. A put also writes a reference record, which must stay readable for as long
// as the object exists.
func (r *bucketRun) write() {
	bucket := r.drawName()
	r.version++
	w := heldRecord{version: r.version, isRemoval: r.IntN(5) < 3}
	if held, exists := r.acked[bucket]; w.isRemoval && (!exists || held.isRemoval) {
		return
	}
	if !r.store(bucket, w) {
		return
	}
	r.counts.Acked++
	if r.layout.IsFollower(bucket) && r.layout.IsChanging(bucket) {
		r.counts.PutsAmid++
	}
	delete(r.acked, rights.ReferencesOf(bucket))
	if !w.isRemoval {
		r.store(rights.ReferencesOf(bucket), w)
	}
	r.check()
}

// store sends a record to the groups in the client's layout, and reports whether a quorum has stored it.
func (r *bucketRun) store(bucket string, w heldRecord) bool {
	l := r.client
	if _, isServed := l.PlannedBy(bucket); !isServed {
		r.client = r.layout
		return false
	}
	var stored []*bucketBackend
	groups := l.GroupsOf(bucket)
	for _, g := range groups {
		b := r.backends[g-1]
		if r.IntN(6) == 0 { // The request is lost.
			continue
		}
		if b.adopt(l); l.Epoch < b.layout.LastSwitch() {
			r.client = b.layout
			continue
		}
		stored = append(stored, b)
	}
	w.epoch = l.Epoch
	for _, b := range stored {
		if s := l.SchemeOf(bucket); s.IsCoding() && len(stored) == len(groups) && !w.isRemoval {
			w.shard = s.ShardOf(b.group)
		}
		b.records[bucket] = w
	}
	isAcked := len(stored) >= foci.Quorum.Need(len(groups))
	r.note("write %+v to %.9s in %d of %v: %t", w, bucket, len(stored), groups, isAcked)
	if isAcked {
		r.acked[bucket] = w
	}
	return isAcked
}

// collect removes a bucket's object unless it is acknowledged, and destroys the tombstone on the bucket's groups.
func (r *bucketRun) collect() {
	bucket := r.drawName()
	_, isServed := r.layout.PlannedBy(bucket)
	if held, exists := r.acked[bucket]; exists && !held.isRemoval || !isServed || r.layout.RegroupOf(bucket) != nil {
		return
	}
	for _, name := range []string{bucket, rights.ReferencesOf(bucket)} {
		for _, b := range r.reach(r.layout.GroupsOf(name)) {
			delete(b.records, name)
		}
	}
	if held, exists := r.acked[bucket]; exists {
		r.note("collect %.9s", bucket)
		r.counts.Collected++
		r.floors[bucket] = held.version
		delete(r.acked, bucket)
	}
}

// newestOf returns the newest record of a bucket's object on some backends, and whether a reader can get its content.
func (r *bucketRun) newestOf(bucket string, groups []foci.Group) (newest heldRecord, holders int, isReadable bool) {
	for _, g := range groups {
		if held := r.backends[g-1].records[bucket]; held.version > newest.version {
			newest = held
		}
	}
	holders, isReadable = r.census(bucket, groups, newest.version)
	return newest, holders, isReadable
}

// census counts the groups that hold a version or a newer one, and reports whether a reader can get the content of the version.
// A reader of a replicated bucket needs a full copy.
func (r *bucketRun) census(bucket string, groups []foci.Group, version int) (holders int, isReadable bool) {
	s, shards := r.layout.SchemeOf(bucket), map[record.Code]int{}
	for _, g := range groups {
		held := r.backends[g-1].records[bucket]
		if held.version < version {
			continue
		}
		holders++
		isPlaced := s != nil && (held.shard == s.ShardOf(g) || s.IsRecoding() && held.shard == s.Reverse().ShardOf(g))
		if isPlaced && held.shard.Form == record.FormShard {
			shards[held.shard.Code]++
			isReadable = isReadable || shards[held.shard.Code] >= int(held.shard.Code.Data)
		}
		isReadable = isReadable || held.shard.IsFull() || held.version > version
	}
	return holders, isReadable
}

// check verifies that every quorum finds each acknowledged write, and that no deleted object has returned.
func (r *bucketRun) check() {
	for _, bucket := range slices.Sorted(maps.Keys(r.acked)) {
		groups := r.layout.GroupsOf(bucket)
		holders, isReadable := r.census(bucket, groups, r.acked[bucket].version)
		if holders <= len(groups)-foci.Quorum.Need(len(groups)) || !isReadable {
			r.fail("lost write: %d of the groups %v hold the object of %s; readable: %t", holders, groups, bucket, isReadable)
		}
	}
	for _, bucket := range bucketNames {
		for _, g := range r.layout.GroupsOf(bucket) {
			if held, exists := r.backends[g-1].records[bucket]; exists && !held.isRemoval && held.version < r.floors[bucket] {
				r.fail("deleted object: group %d serves version %d of %s again", g, held.version, bucket)
			}
		}
	}
}
