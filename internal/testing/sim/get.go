package sim

import (
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
)

// get resolves the object and then reads its content as a client does. If the object
// changes or is destroyed in between, get starts again.
func (c *client) get(i int, level foci.Level, then func()) {
	cfg := c.readConfig(level)
	id := objectID(c.history[i].Key)
	r := quorum.NewRead(cfg, id, uint32(c.Rand.IntN(2)*wire.MaxInline))
	c.run(r, cfg.Deadline, func() {
		found, err := r.Result()
		g := &pendingGet{client: c, op: i, level: level, found: found, then: then}
		if err != nil || found.ReplicaState.Count == 0 {
			g.end(nil, "", err)
			return
		}
		c.download(id, &found, g.end)
	})
}

// pendingGet is a get whose content is being read.
type pendingGet struct {
	*client
	op    int
	level foci.Level
	found quorum.Found
	base  *wire.FetchedEntry
	read  []string
	then  func()
}

// end records the result of the download. The base argument is nil if the object has no base record.
func (g *pendingGet) end(base *wire.FetchedEntry, content string, err error) {
	switch {
	case changed(err):
		g.get(g.op, g.level, g.then)
	case err != nil:
		g.history[g.op].Outcome = check.Failed
		g.history[g.op].TestNote = foci.KindOf(err).String()
		g.then()
	default:
		g.base, g.read = base, g.split(base, content)
		g.history[g.op].Read = g.read
		g.cacheContent()
		g.finish(g.op, g.found.ReplicaState.Newest, nil)
		g.then()
		if g.readUnfinishedWrite() && g.Chance(0.15) && !g.faultsEnded {
			g.After(0, g.blackout) // a value that a get returned must survive
		}
	}
}

// cacheContent remembers the content for the next swap.
func (g *pendingGet) cacheContent() {
	var base *record.Entry
	var meta []byte
	if g.base != nil {
		base, meta = &g.base.Entry, g.base.Meta
	}
	if s, err := paxos.StateOf(&g.found.ReplicaState, base, meta); err == nil {
		c := content{state: s, read: g.read}
		if g.found.ReplicaState.Count == 1 && g.base != nil {
			c.version = g.base.Version
		}
		g.states[g.history[g.op].Key] = c
	}
}

// readUnfinishedWrite reports whether the newest value that the get read was written by an
// operation that has not returned yet.
func (g *pendingGet) readUnfinishedWrite() bool {
	i, err := strconv.Atoi(strings.TrimSuffix(g.read[len(g.read)-1], "."))
	return err == nil && g.history[i].Return == 0
}
