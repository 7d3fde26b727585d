package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/regroup"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/check"
)

// Codes is the first seed of the runs in which the bucket is erasure coded, and is converted in both directions.
const Codes = 7 * Swaps

// MinSizes is added to the seed of a coded run to make the operator lower and raise the bucket's minimum size.
// In such a run, every second chunk is compressed.
const MinSizes = Swaps / 2

// Wide is added to the seed of a coded run to make the run use wide codes. It can be combined with [MinSizes].
const Wide = MinSizes / 2

// wideCodes lists the codes of the runs with [Wide], by their number of shards.
var wideCodes = []record.Code{{Data: 4, Parity: 1}, {Data: 5, Parity: 1}, {Data: 5, Parity: 2}, {Data: 6, Parity: 2}, {Data: 6, Parity: 3}, {Data: 8, Parity: 4}}

// drawWideCode usually picks the largest wide code for the given number of groups. It always has at least five shards.
func (c *cluster) drawWideCode(groups int) record.Code {
	fitting := 1
	for fitting < len(wideCodes) && wideCodes[fitting].Shards() <= groups {
		fitting++
	}
	if c.Chance(0.8) {
		return wideCodes[fitting-1]
	}
	return wideCodes[c.Rand.IntN(fitting)]
}

const (
	codesTime   = 3 * time.Second // codesTime is how long the faults of a coded run last.
	maxChunks   = 6
	minChunk    = record.MinCodedChunk + 1 // minChunk is the size of the smallest chunk that can be coded.
	chunkPrefix = "chunk "
)

// codedWorkload returns the workload of a coded run. The workload consists of chunks, and of two objects whose records
// are coded too. Every third run changes the objects by compare-and-set.
func codedWorkload(seed uint64) *workload {
	w := &workload{codes: true, keys: []string{"mixed", "brief"}, actions: map[string][]check.Action{
		"mixed": {check.Put, check.Append, check.Append, check.Get, check.Get},
		"brief": {check.Put, check.Put, check.Append, check.Remove, check.Remove, check.Get, check.Get},
	}}
	if seed%3 == 0 {
		w.swaps, w.keys, w.actions = true, []string{"ledger", "fleeting"}, swaps.actions
	}
	w.keys = append(w.keys, chunkKeys...)
	return w
}

var chunkKeys = func() (keys []string) {
	for i := range maxChunks {
		keys = append(keys, fmt.Sprint(chunkPrefix, i))
	}
	return keys
}()

// CodeCounts records how often each event of erasure coding occurred.
type CodeCounts struct {
	CodedWrites, FallbackWrites int // chunks acknowledged as shards; chunks of a coding bucket acknowledged as full copies
	Interrupted, Overtaken      int // writes that stored only some shards; such writes that were repeated during a move
	ChunksRead, Decoded         int // ranges of chunks that clients read; records that a node decoded for an ordinary fetch
	Shrinks, Expansions         int // full copies replaced by shards; shards replaced by full copies
	Rebuilt, Abandoned          int // stubs replaced by a shard or full copy; missing stubs marked as unwritten
	Postponed                   int // attempts to replace a shard or stub that had to wait
	GrewByShard                 int // shards that a joining group pulled instead of a full copy
	Flipped, Corrected          int // wrong shards written; wrong shards that a shrinking replica replaced
	ChunksFreed, Compacted      int // chunks freed; replaced records dropped
	Encoded, Replicated         int // conversions to a code; conversions back to full copies
	CodedMoves, CodedRefills    int // range moves and refills that finished in a coded bucket
	EarlyShrinks                int // full copies of a wide code that shrank although a position lacked the record
	Resized, SmallExpansions    int // changes of the minimum size; shards replaced by full copies because of such a change
}

// coding is the erasure coding in a layout, like layout.Erasure in production.
type coding struct {
	scheme *erasure.Scheme // scheme is nil if the bucket is replicated.
	since  foci.Epoch      // since is the epoch at which the scheme's state began.
	done   [topGroup + 1][ranges]bool
	// canceledKeep is the number of groups that a canceled change was going to keep, or 0. Some groups have already
	// left, so the bucket tolerates only as many failures as a bucket with canceledKeep groups. That limit applies
	// until the other groups have expanded their shards.
	canceledKeep int
}

// codeState holds what a run records about erasure coding.
type codeState struct {
	chunks    []*chunk
	originals map[recordKey][]byte // originals holds the payload of each record that a replica has received in full.
	needed    []recordKey          // needed lists the acknowledged records that must stay decodable.
	blocked   foci.ID              // blocked is the ID of the last record that made a coder wait.
	flips     bool                 // flips reports that writers produce wrong shards in this run.
	resizes   bool                 // resizes reports that the seed includes [MinSizes].
	isWide    bool                 // isWide reports that the seed includes [Wide].
	recodes   bool                 // recodes reports that the seed includes [Recodes].
	stopped   bool                 // stopped reports that the background work has ended.
	err       error                // err is the first violation.
}

type recordKey struct {
	id      foci.ID
	version foci.Version
}

func keyOf(r *record.Record) recordKey { return recordKey{r.ID, r.Version} }

// isCodable is [record.Entry.IsCodable] without the minimum size, so that the records of objects can be a few bytes long.
func isCodable(e *record.Entry) bool { return !e.Manifest && e.Size > 0 }

// scaled returns the entry with the size that the scheme should see. Simulated records are only a few bytes long, so
// they normally count as larger than any minimum size. In a run with [MinSizes], the records of objects get sizes
// around the values that [cluster.drawMinSize] draws.
func (c *cluster) scaled(e record.Entry) record.Entry {
	switch {
	case e.Size == 0:
	case c.coding.resizes && e.Op != record.OpChunk:
		e.Size = (1 + uint64(e.Hash[0])%5) * 64 << 10
	default:
		e.Size += record.MinCoded
	}
	return e
}

// drawMinSize gives a scheme a random minimum size. It draws nothing in a run without [MinSizes].
func (c *cluster) drawMinSize(s *erasure.Scheme) *erasure.Scheme {
	if !c.coding.resizes {
		return s
	}
	return s.WithMinSize([]uint32{record.MinCodable, record.MinCodable, 128 << 10, record.MinCoded}[c.Rand.IntN(4)])
}

// resize changes the minimum size of a bucket that is coding.
func (c *cluster) resize() {
	if s := c.layouts[c.epoch].coding.scheme; s.IsSteady() && !c.faultsEnded && c.Now >= c.keepersDownUntil {
		c.Code.Resized++
		c.setScheme(c.drawMinSize(s))
	}
}

// drawScheme picks a code and its groups. The groups often include all of the current groups.
func (c *cluster) drawScheme(current []foci.Group) *erasure.Scheme {
	all := []record.Code{{Data: 2, Parity: 1}, {Data: 2, Parity: 2}, {Data: 3, Parity: 2}, {Data: 3, Parity: 2}, {Data: 4, Parity: 2}, {Data: 4, Parity: 2}, {Data: 4, Parity: 3}}
	code, target := all[c.Rand.IntN(len(all))], []foci.Group(nil)
	if c.coding.isWide {
		code = c.drawWideCode(c.groups)
	}
	if c.Chance(0.8) {
		target = slices.Clone(current)
	}
	for _, i := range c.Rand.Perm(c.groups) {
		if g := foci.Group(i + 1); !slices.Contains(target, g) {
			target = append(target, g)
		}
	}
	s, _ := erasure.Start(code, current, target[:code.Shards()]) // the scheme is valid
	return c.drawMinSize(s)
}

// firstCoding makes most coded runs begin with a coded bucket.
func (c *cluster) firstCoding(l *layout) {
	c.coding.originals, c.coding.flips = map[recordKey][]byte{}, c.Chance(0.15)
	if c.coding.recodes || c.Chance(0.6) {
		s := c.drawScheme(nil)
		l.set, l.coding.scheme = s.Groups, &erasure.Scheme{Code: s.Code, Groups: s.Groups, State: erasure.Coding, MinSize: s.MinSize}
	}
}

// beginCodes starts the operator and the background work of a coded run.
func (c *cluster) beginCodes() {
	if c.healing == nil {
		c.After(c.UpTo(time.Second), c.administerCoding)
	}
	repairPause := []time.Duration{50 * time.Millisecond, 500 * time.Millisecond, 10 * time.Second}[c.Rand.IntN(3)]
	c.repeat(repairPause, c.repairSomeRecord)
	c.repeat(200*time.Millisecond, func() { c.involvedNode().compactReplaced() })
	c.repeat(50*time.Millisecond, c.advanceCoding)
	if c.coding.resizes && c.healing == nil { // In a healing run, only the production editors may change the layout.
		c.repeat(time.Second, c.resize)
	}
	for _, n := range c.nodes {
		n.startCoder()
	}
}

func (n *node) startCoder() {
	n.repeat([]time.Duration{50 * time.Millisecond, 300 * time.Millisecond, time.Second}[n.Rand.IntN(3)], n.convertDue)
}

// repeat calls f after random pauses until the run has converged. The pauses are short once the faults have ended.
func (c *cluster) repeat(maxPause time.Duration, f func()) {
	if c.faultsEnded {
		maxPause = 100 * time.Millisecond
	}
	c.Background(c.UpTo(maxPause), func() {
		if !c.coding.stopped {
			f()
			c.repeat(maxPause, f)
		}
	})
}

// administerCoding repeatedly changes the bucket's coding, moves a token range or destroys a disk.
func (c *cluster) administerCoding() {
	if c.faultsEnded {
		return
	}
	c.After(c.UpTo(300*time.Millisecond), c.administerCoding)
	l := c.layouts[c.epoch]
	switch k, s := c.Rand.IntN(20), l.coding.scheme; {
	case k < 3:
		n := c.involvedNode()
		c.crashFor(n, n.unsyncedKept(), c.UpTo(300*time.Millisecond))
	case c.Now < c.keepersDownUntil:
	case k < 5 && s != nil:
		c.beginMove(c.Rand.IntN(ranges), l.set[c.Rand.IntN(len(l.set))], c.Rand.IntN(len(c.nodes)), false)
	case l.regroup != nil:
		if k == 5 {
			c.cancelChange()
		}
	case c.coding.recodes:
		c.administerRecoding(s)
	case s == nil && k < 5:
		c.changeGroups(c.drawSet(), c.regrouping.dead)
	case s == nil && len(c.regrouping.dead) == 0:
		c.setScheme(c.drawScheme(l.set))
	case s.IsCoding() && k == 5:
		c.abandonGroup(l.set[c.Rand.IntN(len(l.set))])
	case s != nil && s.State == erasure.Expanding && k == 6 && slices.Equal(s.Groups, l.set):
		c.setScheme(&erasure.Scheme{Code: s.Code, Groups: s.Groups, State: erasure.Coding})
	case s.IsCoding() && k < 7, s != nil && s.State == erasure.Expanding && k == 5:
		c.setScheme(s.Stop(c.drawKeep()))
	}
}

// drawKeep picks some of the bucket's groups that are not dead.
func (c *cluster) drawKeep() []foci.Group {
	keep := slices.DeleteFunc(slices.Clone(c.members()), func(g foci.Group) bool { return slices.Contains(c.regrouping.dead, g) })
	c.Rand.Shuffle(len(keep), func(i, k int) { keep[i], keep[k] = keep[k], keep[i] })
	return keep[:min(len(keep), []int{1, 2, 3, 3, 3, 4, 5, maxGroups}[c.Rand.IntN(8)])]
}

// abandonGroup stops a group of a coded bucket, and turns the coding off so that the group can leave.
func (c *cluster) abandonGroup(g foci.Group) {
	l := c.layouts[c.epoch]
	if n := c.nodes[l.owners[0][g]]; len(l.moves) == 0 && c.lostDirectories() == 0 && c.toleratedLosses() > 0 && l.owners[1][g] == n.at && len(c.regrouping.dead) == 0 {
		c.regrouping.dead = []foci.Group{g}
		c.setScheme(l.coding.scheme.Stop(c.drawKeep()))
		c.killNode(n)
	}
}

// setScheme commits a new scheme, and begins the change of groups that the scheme needs. It does nothing if that change cannot begin.
func (c *cluster) setScheme(s *erasure.Scheme) {
	c.apply(func(next *layout, e foci.Epoch) bool {
		target := s.Remaining()
		if s != nil && s.State == erasure.Growing {
			target = s.Groups
		} else if s.HasTwoCodes() && slices.Equal(target, next.set) {
			target = s.Other.Groups
		}
		if target != nil {
			state, err := regroup.Start(next.set, target, c.regrouping.dead, nil)
			if err != nil || len(next.moves) > 0 || c.lostDirectories() > 0 {
				return false
			}
			next.regroup, next.regrouped = &groupChange{}, e
			c.enterStage(next, e, state)
		}
		if s == nil {
			c.Code.Replicated++
		} else if s.IsCoding() {
			c.Code.Encoded++
		}
		c.noteScheme(next.coding.scheme, s)
		next.coding = coding{scheme: s, since: e, canceledKeep: next.coding.canceledKeepFor(s)}
		next.changeAll(e)
		return true
	})
}

// canceledKeepFor returns the value of [coding.canceledKeep] under the next scheme.
func (c *coding) canceledKeepFor(next *erasure.Scheme) int {
	switch {
	case next == nil || next.State != erasure.Expanding:
		return 0
	case c.scheme.State == erasure.Leaving:
		return len(c.scheme.Keep)
	}
	return c.canceledKeep
}

// advanceCoding moves the coding on to its next state once the present state is complete.
func (c *cluster) advanceCoding() {
	l := c.layouts[c.epoch]
	if l.coding.scheme == nil || c.Now < c.keepersDownUntil || c.healing != nil {
		return
	}
	expanded := func(g foci.Group) bool { return !slices.Contains(l.coding.done[g][:], false) }
	if next := l.coding.scheme.Advance(l.set, l.regroup != nil, expanded); next != l.coding.scheme {
		c.setScheme(next)
	}
}

// repairSomeRecord runs anti-entropy on the first object or chunk on which two random owners differ.
func (c *cluster) repairSomeRecord() {
	i, k := c.Rand.IntN(len(c.members())), c.Rand.IntN(len(c.members()))
	keys := c.keys[:len(c.objectKeys())+len(c.coding.chunks)]
	for _, at := range c.Rand.Perm(len(keys)) {
		id := objectID(keys[at])
		owners := &c.layouts[c.epoch].owners[rangeOf(id)]
		a, b := c.nodes[owners[c.members()[i]]], c.nodes[owners[c.members()[k]]]
		if here, there := a.disk.replicaState(id), b.disk.replicaState(id); !here.Same(&there) && a.serves(rangeOf(id)) && b.serves(rangeOf(id)) {
			c.antiEntropy(id, i, k)
			return
		}
	}
}

// compactReplaced drops the records that the node has replaced, as if the history age had passed.
func (n *node) compactReplaced() {
	for _, key := range n.keys {
		l := n.disk.objects[objectID(key)]
		if l == nil || !n.up || l.Len() == len(l.From(l.ReplicaState().Base)) {
			continue
		}
		left := without(l, func(r *record.Record) bool { return r.Version.Less(l.ReplicaState().Base) })
		n.disk.objects[objectID(key)] = left
		n.Code.Compacted += l.Len() - left.Len()
	}
}
