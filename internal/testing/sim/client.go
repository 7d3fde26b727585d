package sim

import (
	"fmt"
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

// workload is what the clients of a run do.
type workload struct {
	keys    []string
	actions map[string][]check.Action // on each key; the probability of each is its share here
	swaps   bool                      // there are changes by compare-and-set
	fenced  bool                      // some of them with fencing tokens
	strict  bool                      // all objects are changed by compare-and-set alone, once they were
}

// Swaps is the first seed of the runs in which clients change objects by compare-and-set.
const Swaps = 1 << 32

// Fences is the first seed of the runs in which changes have fencing tokens.
const Fences = 2 * Swaps

// Voids is the first seed of the runs in which clients take versions away from objects that are
// changed by compare-and-set.
const Voids = 3 * Swaps

func workloadOf(seed uint64) *workload {
	w := plain
	switch {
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

// swaps are three keys for compare-and-set beside other changes: one without appends, one
// that is appended to, and one that is removed so often that its tombstones are destroyed.
var swaps = workload{swaps: true, keys: []string{"cell", "ledger", "fleeting"}, actions: map[string][]check.Action{
	"cell":     {check.Swap, check.Swap, check.Swap, check.Swap, check.Put, check.Remove, check.Get, check.Get, check.Get},
	"ledger":   {check.Swap, check.Swap, check.Swap, check.Put, check.Append, check.Append, check.Append, check.Remove, check.Get, check.Get, check.Get},
	"fleeting": {check.Swap, check.Swap, check.Put, check.Remove, check.Remove, check.Remove, check.Get, check.Get},
}}

// plain are the keys that the clients share in other runs: one that is put, got and removed, one
// that is only appended to and got, one for everything, one that is removed so
// often that its tombstones are destroyed, one that is used with level One too and so
// outside P1, and one whose versions are taken away and read.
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

func objectID(key string) foci.ID { return foci.ObjectID(foci.Name{Bucket: bucket, Key: key}) }

// client is one caller, doing one operation after another. Now and then it
// leaves in the middle of one and comes back as a new process.
type client struct {
	*cluster
	at      engine.Endpoint
	host    *node // that it is a part of; nil: a process of its own
	number  int
	clock   time.Duration
	ahead   time.Duration       // added to the error of its clock until it is corrected
	epoch   foci.Epoch          // of the layout that it knows
	running int                 // operations
	own     map[string]own      // by key; gone with its process, as what follows
	turns   map[string][]func() // swaps of a key that wait for one that runs
	token   uint64              // under which it believes to hold the lock
	proc    *simmesh.Process
	shell   *shell
}

func newClient(c *cluster, number int, host *node) *client {
	cl := &client{cluster: c, at: engine.Endpoint(100 + number), host: host, number: number, clock: c.skew(), epoch: 1}
	if host != nil {
		cl.at, cl.proc = host.at, host.proc
	} else {
		cl.proc = c.mesh.Add(cl.at, false)
	}
	cl.shell = newShell(cl)
	return cl
}

// mayNotWriteBack reports whether replicas deny the client's repairs, as those of
// a principal with the right to read alone.
func (c *client) mayNotWriteBack(m codec.Message) bool {
	s, ok := m.(*wire.Store)
	return ok && s.Repair && c.host == nil && c.number%3 == 2
}

func (c *client) wall() int64 { return wallStart + int64(c.Now+c.clock+c.ahead) }

// config is for one operation that begins now.
func (c *client) config(level foci.Level) quorum.Config {
	patience := 3 * time.Second
	if c.Chance(0.1) && !c.over {
		patience = c.Between(10*time.Millisecond, time.Second)
	}
	return quorum.Config{
		Plan: c.plan(), Level: level, Hedge: c.Between(0, 30*time.Millisecond), Deadline: c.Now + patience,
		Clock: c.wall, Nonce: c.nonce,
		LeastAwaited: 1, // contents are short here
	}
}

func (c *client) nonce() uint64 {
	if c.mutant == SharedVersions || c.mutant == NoContentHash {
		return 1
	}
	return c.Rand.Uint64() | 1
}

// plan lists the groups in an order of the client's own.
func (c *client) plan() quorum.Plan {
	p := quorum.Plan{Epoch: c.epoch}
	for _, g := range c.Rand.Perm(c.groups) {
		p.Groups = append(p.Groups, foci.Group(g+1))
	}
	return p
}

// learn takes the newest layout.
func (c *client) learn() { c.adopt(c.cluster.epoch) }

// adopt takes a layout, unless the client has a newer one.
func (c *client) adopt(e foci.Epoch) {
	if c.epoch < e {
		c.epoch = e
		c.shell.do(c.shell.machine.RouteChanged(nil, c.Now))
	}
}

// next does one random operation, or a burst of appends, and then goes on
// after a pause.
func (c *client) next() {
	if c.over {
		return
	}
	key := c.keys[c.Rand.IntN(len(c.keys))]
	if c.ambush.leaves(key) {
		c.After(10*time.Millisecond, c.proc.During(c.next))
		return
	}
	action := c.actions[key][c.Rand.IntN(len(c.actions[key]))]
	if own := c.mine(); own != "" {
		key, action = own, check.Swap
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
		c.After(c.Between(0, 40*time.Millisecond), c.proc.During(c.next))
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

// leave ends the process at any point of its work and starts another.
func (c *client) leave() {
	c.Leaves++
	c.running, c.own, c.turns = 0, nil, nil
	c.shell.leave()
	c.shell = newShell(c)
	c.proc.Start()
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
		c.inTurn(key, func() { c.swap(i, level, then) })
		return
	}
	if c.guards(a, key) {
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
	cfg := c.config(level)
	w := quorum.NewWrite(cfg, rec)
	c.run(w, cfg.Deadline, func() {
		if w.Outbid() && c.swaps {
			c.settleWrite(i, rec, w.Version(), &cfg, then)
			return
		}
		v, err := w.Result()
		c.finish(i, v, err)
		then()
	})
}

// finish records how an operation ended.
func (c *client) finish(i int, v foci.Version, err error) {
	o := &c.history[i]
	o.Version, o.Return = v, int64(c.Now)
	switch {
	case err == nil:
		o.Outcome = check.Acknowledged
		c.Acked++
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
