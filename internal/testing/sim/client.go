package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
	"github.com/foci-store/foci/internal/testing/sim/engine"
	"github.com/foci-store/foci/internal/testing/sim/simmesh"
)

// workload describes the operations that the clients of a run perform.
type workload struct {
	keys      []string
	actions   map[string][]check.Action // by key; repeating an action makes it more likely
	swaps     bool                      // clients use compare-and-set
	fenced    bool                      // some changes carry fencing tokens
	versioned bool                      // the bucket's versioning is enabled during the run
	inserts   bool                      // clients store versions under given IDs
	shares    bool                      // objects share uploads
	journal   bool                      // clients write and seal the slots of a journal
	codes     bool                      // the bucket is erasure coded for some of the run
	lists     bool                      // clients list the keys
	strict    bool                      // after its first compare-and-set, an object accepts no plain changes
}

// Swaps is the first seed of the runs in which clients change objects by compare-and-set.
const Swaps = 1 << 32

// Fences is the first seed of the runs in which changes have fencing tokens.
const Fences = 2 * Swaps

// Voids is the first seed of the runs in which clients void versions of objects that are
// changed by compare-and-set.
const Voids = 3 * Swaps

func workloadOf(seed uint64) *workload {
	w := plain
	switch {
	case seed >= Codes:
		return codedWorkload(seed)
	case seed >= Slots:
		return &slots
	case seed >= Copies:
		return &copies
	case seed >= Inserts:
		w = versioned
		w.inserts = true
		return &w
	case seed >= Versions:
		return &versioned
	case seed >= Voids:
		return &voided
	case seed >= Fences:
		w = fences
	case seed >= Swaps:
		w = swaps
	}
	w.strict = w.swaps && seed%Swaps%3 == 2
	return &w
}

// swaps mixes compare-and-set with plain changes on three keys. "cell" has no appends,
// "ledger" has appends, and "fleeting" is removed so often that its tombstones are destroyed.
var swaps = workload{swaps: true, keys: []string{"cell", "ledger", "fleeting"}, actions: map[string][]check.Action{
	"cell":     {check.Swap, check.Swap, check.Swap, check.Swap, check.Put, check.Remove, check.Get, check.Get, check.Get},
	"ledger":   {check.Swap, check.Swap, check.Swap, check.Put, check.Append, check.Append, check.Append, check.Remove, check.Get, check.Get, check.Get},
	"fleeting": {check.Swap, check.Swap, check.Put, check.Remove, check.Remove, check.Remove, check.Get, check.Get},
}}

// plain is the workload without compare-and-set. "register" has no appends, "journal" has only
// appends and gets, and "mixed" has both. "brief" is removed so often that its tombstones are
// destroyed. "loose" is also used at level One, so it is not linearizable. "versions"
// exercises voids and reads of specific versions.
var plain = workload{keys: []string{"register", "journal", "mixed", "brief", "loose", "versions"}, actions: map[string][]check.Action{
	"register": {check.Put, check.Put, check.Remove, check.Get, check.Get, check.Get, check.Void},
	"journal":  {check.Append, check.Append, check.Get, check.Get},
	"mixed":    {check.Put, check.Append, check.Append, check.Append, check.Remove, check.Get, check.Get, check.Get, check.Void},
	"brief":    {check.Put, check.Append, check.Remove, check.Remove, check.Get, check.Get, check.Void},
	"loose":    {check.Put, check.Put, check.Append, check.Remove, check.Get, check.Get},
	"versions": {
		check.Put, check.Put, check.Append, check.Append, check.Remove, check.Get, check.Get,
		check.Void, check.Void, check.Void, check.GetVersion, check.GetVersion, check.GetVersion,
	},
}}

const bucket = "sim"

// objectIDs holds the IDs of the workloads' keys, because the checks would spend much of their time on hashing.
var objectIDs = func() map[string]foci.ID {
	ids := map[string]foci.ID{}
	for _, key := range slices.Concat(plain.keys, swaps.keys, versioned.keys, copies.keys, listed.keys) {
		ids[key] = foci.ObjectID(nameOf(key))
	}
	for i, key := range chunkKeys {
		ids[key] = chunkID(i)
	}
	return ids
}()

func objectID(key string) foci.ID {
	if id, ok := objectIDs[key]; ok {
		return id
	}
	return foci.ObjectID(nameOf(key))
}

// client is a caller that runs operations in sequence. Occasionally its process dies during an
// operation and restarts.
type client struct {
	*cluster
	at         engine.Endpoint
	host       *node // node that embeds the client; nil for a standalone process
	number     int
	clock      time.Duration
	ahead      time.Duration         // extra clock offset, until the clock is corrected
	epoch      foci.Epoch            // epoch of the newest layout that the client knows
	running    int                   // number of operations in progress
	lastSwaps  map[string]swapResult // result of the last swap of each key; lost on restart, like swapQueues
	swapQueues map[string][]func()   // by key: swaps queued behind the running swap
	token      uint64                // fencing token with which the client believes it holds the lock
	onlyGroups []foci.Group          // the quorum that reads must use; nil means any quorum
	proc       *simmesh.Process
	shell      *shell
}

func newClient(c *cluster, number int, host *node) *client {
	cl := &client{cluster: c, at: engine.Endpoint(maxBackends + number), host: host, number: number, clock: c.skew(), epoch: 1}
	if host != nil {
		cl.at, cl.proc = host.at, host.proc
	} else {
		cl.proc = c.mesh.Add(cl.at, false)
	}
	cl.shell = newShell(cl)
	return cl
}

// isDeniedRepair reports whether m is a repair that replicas deny because the client
// simulates a read-only principal.
func (c *client) isDeniedRepair(m codec.Message) bool {
	s, ok := m.(*wire.Store)
	return ok && s.Repair && c.host == nil && c.number%3 == 2
}

func (c *client) wall() int64 { return wallStart + int64(c.Now+c.clock+c.ahead) }

// config returns the configuration for an operation that starts at the current time.
func (c *client) config(level foci.Level) quorum.Config {
	timeout := 3 * time.Second
	if c.Chance(0.1) && !c.faultsEnded {
		timeout = c.Between(10*time.Millisecond, time.Second)
	}
	return quorum.Config{
		Plan: c.plan(), Level: level, Hedge: c.Between(0, 30*time.Millisecond), Deadline: c.Now + timeout,
		Clock: c.wall, Nonce: c.nonce,
		LeastAwaited: 1, // simulated content is only a few bytes long
	}
}

func (c *client) nonce() uint64 {
	if c.mutant == SharedVersions || c.mutant == NoContentHash {
		return 1
	}
	return c.Rand.Uint64() | 1
}

// plan lists the groups in random order.
func (c *client) plan() quorum.Plan {
	l := c.layouts[c.epoch]
	p := quorum.Plan{Epoch: c.epoch, Versioning: l.versioning, Migrating: l.migrating, Erasure: l.coding.scheme}
	for _, i := range c.Rand.Perm(len(l.set)) {
		p.Groups = append(p.Groups, l.set[i])
	}
	p.Merging = l.inStep() && c.mutant != ForcedListed
	if c.mutant != HeldByHalf {
		p.Unsettled = l.unsettled()
	}
	return p
}

// adoptNewest adopts the newest layout.
func (c *client) adoptNewest() { c.adopt(c.cluster.epoch) }

// adopt switches to the layout of epoch e, unless the client already has a newer layout.
func (c *client) adopt(e foci.Epoch) {
	if c.epoch < e {
		c.epoch = e
		c.shell.do(c.shell.machine.RouteChanged(nil, c.Now))
	}
}

// next runs one random operation or a burst of appends, and schedules itself again after a pause.
func (c *client) next() {
	if c.faultsEnded || c.journal {
		return
	}
	if c.regroups && c.Chance(0.1) { // if the quorums of the client's layout need a dead group, no replica would tell the client that its layout is stale
		c.adoptNewest()
	}
	if c.shares {
		c.actOnCopies()
		return
	}
	if c.lists && c.Chance(0.4) {
		c.running = 1
		c.listKeys(func(error) { c.ended() })
		return
	}
	if c.codes && c.actOnChunks() {
		return
	}
	key := c.keys[c.Rand.IntN(len(c.objectKeys()))]
	if c.ambush.reserves(key) {
		c.After(10*time.Millisecond, c.proc.During(c.next))
		return
	}
	if c.actOnVersions(key) {
		return
	}
	action := c.actions[key][c.Rand.IntN(len(c.actions[key]))]
	if swapped := c.recentlySwappedKey(); swapped != "" {
		key, action = swapped, check.Swap
	}
	n := 1
	if action == check.Append && key == "journal" && c.Chance(0.05) {
		n = 2 + c.Rand.IntN(20)
	}
	if action == check.Swap && c.Chance(0.2) {
		n = 2 + c.Rand.IntN(3)
	}
	c.running = n
	for range n {
		c.act(action, key, c.level(key), c.ended)
	}
}

func (c *client) ended() {
	if c.running--; c.running == 0 {
		pause := 40 * time.Millisecond
		if c.regroups { // the operations must last for several changes
			pause *= 3
		}
		if c.healing != nil && !c.codes { // the operations must last for several rebuilds
			pause *= 3
		}
		if c.codes { // the background work makes up most of a coded run
			pause *= 4
		}
		c.After(c.Between(0, pause), c.proc.During(c.next))
	}
}

func (c *client) level(key string) foci.Level {
	switch {
	case key == "loose":
		return []foci.Level{foci.Quorum, foci.One, foci.One, foci.All}[c.Rand.IntN(4)]
	case c.Chance(0.03):
		return foci.All
	}
	return foci.Quorum
}

// restartProcess kills the client's process, even in the middle of an operation, and starts a new process.
func (c *client) restartProcess() {
	c.Leaves++
	c.running, c.lastSwaps, c.swapQueues = 0, nil, nil
	c.shell.kill()
	c.shell = newShell(c)
	c.proc.Start()
	if m := c.following; m != nil && m.runner != nil && m.runner.client == c {
		c.runMirror(true)
	}
	c.After(c.Between(0, 100*time.Millisecond), c.proc.During(c.next))
}

// act runs one operation and records its outcome.
func (c *client) act(a check.Action, key string, level foci.Level, then func()) {
	i := len(c.history)
	c.history = append(c.history, check.Op{
		Client: c.number, Key: key, Action: a, Level: level, Call: int64(c.Now), Outcome: check.Unknown, Value: fmt.Sprintf("%d.", i),
	})
	if a != check.Put && a != check.Append && a != check.Swap {
		c.history[i].Value = ""
	}
	switch a {
	case check.Get:
		c.get(i, level, then)
		return
	case check.GetVersion, check.Void:
		c.ofVersion(i, level, then)
		return
	case check.Swap:
		c.queueSwap(key, func() { c.swap(i, level, then) })
		return
	}
	if c.usesFence(a, key) {
		c.fence(i, level, then)
		return
	}
	rec := record.Record{ID: objectID(key), Name: foci.Name{Bucket: bucket, Key: key}}
	switch a {
	case check.Put:
		rec.Op = record.OpPut
	case check.Append:
		rec.Op = record.OpAppend
	case check.Remove:
		rec.Op = record.OpRemove
	}
	rec.Payload = []byte(c.history[i].Value)
	rec.Size = uint64(len(rec.Payload))
	rec.Seal()
	cfg := c.writeConfig(i, level)
	if cfg.Plan.Versioning != record.VersioningOff && (c.faultsEnded || c.Chance(0.9)) { // replicas must refuse the other writes
		c.retryWithPaxos(i, rec, foci.Version{}, &cfg, then)
		return
	}
	w := quorum.NewWrite(cfg, rec)
	c.run(w, cfg.Deadline, func() {
		if w.Outbid() && c.swaps {
			c.retryWithPaxos(i, rec, w.Version(), &cfg, then)
			return
		}
		v, err := w.Result()
		c.wrote(i, record.VersionHeader{})
		c.finish(i, v, err)
		then()
	})
}

// finish records how an operation ended.
func (c *client) finish(i int, v foci.Version, err error) {
	o := &c.history[i]
	o.Version, o.Return = v, int64(c.Now)
	c.checkQuotaError(err)
	switch {
	case err == nil:
		o.Outcome = check.Acknowledged
		if c.Acked++; c.codes {
			c.needRecord(o)
		}
		if invariant.On && o.Level != foci.One && o.Action != check.Get && o.Action != check.GetVersion && !o.Refused {
			c.checkWrite(o)
		}
	case foci.KindOf(err) == foci.OutcomeUnknown:
		o.Outcome = check.Unknown
	default:
		o.Outcome = check.Failed
		o.TestNote = foci.KindOf(err).String()
	}
}
