package quorum

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Gather fetches complete records of an object, each from a group that holds it.
type Gather struct {
	Stages
	cfg     Config
	id      foci.ID
	parts   []record.Entry
	holders map[foci.Version][]foci.Group
	recs    []record.Record
	single  bool // single means that each record is fetched separately.
	err     error
}

// NewGather returns a machine that fetches the records listed in parts, which must be in version
// order.
func NewGather(cfg Config, id foci.ID, parts []record.Entry, holders map[foci.Version][]foci.Group) *Gather {
	return &Gather{cfg: cfg, id: id, parts: parts, holders: holders}
}

// Start implements [Machine].
func (g *Gather) Start(now time.Duration) Out { return g.fetch(now) }

// Replan switches to a newer layout.
func (g *Gather) Replan(now time.Duration, p Plan) Out {
	if g.cfg.Plan.Epoch < p.Epoch {
		g.cfg.Plan = p
	}
	return g.Stages.Replan(now, p)
}

// Result returns the records once the machine is done. On an error it returns the records
// before the one that failed. The error is NotFound if no group has that record any more.
func (g *Gather) Result() ([]record.Record, error) { return g.recs, g.err }

// fetch requests as many of the remaining parts as fit in one response.
func (g *Gather) fetch(now time.Duration) Out {
	if len(g.recs) == len(g.parts) {
		return g.End()
	}
	next, last := g.parts[len(g.recs)].Version, g.parts[len(g.parts)-1].Version
	if g.single {
		last = next
	}
	cfg := g.cfg
	holders := g.holders[next]
	cfg.Plan.Groups = slices.Clone(cfg.Plan.Groups)
	slices.SortStableFunc(cfg.Plan.Groups, func(a, b foci.Group) int {
		return holds(holders, b) - holds(holders, a)
	})
	y := NewAny(cfg, wire.Fetch{ID: g.id, From: next, To: last, Limit: wire.MaxFetchEntries, MaxBytes: foci.MaxPayload})
	if want := &g.parts[len(g.recs)]; want.Op.IsVersioned() {
		y.Only(func(e *wire.FetchedEntry) bool { return e.Version != want.Version || e.Hash == want.Hash })
	}
	return g.Begin(now, y, func(now time.Duration) Out {
		m, body, err := y.Result()
		if err == nil {
			err = g.take(m, body)
		}
		if err != nil {
			g.err = err
			return g.End()
		}
		return g.fetch(now)
	})
}

// take consumes the wanted records at the start of a response. A group may lack an old record and respond with later
// records instead. Gather then switches to fetching one record at a time, so that a group without the record is
// skipped.
func (g *Gather) take(m *wire.FetchReply, body []byte) error {
	had := len(g.recs)
	for i := range m.Entries {
		e := &m.Entries[i]
		if e.Op.IsAnnotation() {
			continue
		}
		if len(g.recs) == len(g.parts) || e.Version != g.parts[len(g.recs)].Version || e.Bytes < e.Length {
			break
		}
		rec := record.Record{Entry: g.parts[len(g.recs)], ID: g.id, Name: m.Name, Meta: e.Meta, Payload: body[:e.Bytes]}
		rec.Encryption = e.Encryption // parts come from the index, which has no encryption labels
		if err := rec.Check(); err != nil {
			if len(g.recs) == had {
				return err
			}
			break // this record's metadata is not in the response
		}
		g.recs, body = append(g.recs, rec), body[e.Bytes:]
	}
	if len(g.recs) > had {
		return nil
	}
	if g.single {
		return foci.Errorf(foci.Protocol, "version %v was requested but not received", g.parts[had].Version)
	}
	g.single = true
	return nil
}

func holds(holders []foci.Group, g foci.Group) int {
	if slices.Contains(holders, g) {
		return 1
	}
	return 0
}
