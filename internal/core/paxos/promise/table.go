package promise

import (
	"container/list"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Config configures a [Table].
type Config struct {
	Limit int           // maximum promises in memory, divided among principals by package share; 0 = 65,536
	Keep  time.Duration // minimum age of a promise before it may be evicted; 0: 2 s
	Step  time.Duration // headroom added when [Durable.Ceiling] is raised; 0: 2 s
}

const (
	defaultLimit = 64 << 10
	defaultKeep  = 2 * time.Second
	defaultStep  = 2 * time.Second
	maxAhead     = 1 << 10 // maximum number of promises that are far ahead of the clock
)

// Durable is the part of a promise [Table] that survives a restart.
type Durable struct {
	Ceiling int64             // upper bound on all promises except those in Ahead
	Ahead   map[foci.ID]Ahead // promises far ahead of the clock
	Inheritance
}

// Ahead is a promise far ahead of the clock.
type Ahead struct {
	Ballot foci.Version
	Taken  foci.Version // Taken is like Inheritance.Taken, but applies to this object only.
}

// Inheritance describes the records that the backend inherited in range transfers.
type Inheritance struct {
	// Taken is the highest version that an inherited record can have. The backend does not acknowledge
	// a repeated write at or below this version if a newer ballot is promised, because an old owner
	// may have promised to refuse that write.
	Taken  foci.Version
	Doubts []wire.UnconfirmedRange
}

// Update is a change to the durable state. It must be durable before the promise is sent, and no
// later than the record that it belongs to. The zero Update changes nothing.
type Update struct {
	Ceiling     int64             // Ceiling is the new [Durable.Ceiling], or 0 if it is unchanged.
	Ahead       map[foci.ID]Ahead // Ahead holds the new promises that are far ahead of the clock.
	Inheritance *Inheritance      // Inheritance describes the inherited records, or is nil if they are unchanged.
	Cleared     *foci.ID          // Cleared is the object whose doubt has ended, or nil. If it is set, Inheritance must be set too.
}

// IsZero reports whether there is nothing to be made durable.
func (n *Update) IsZero() bool { return n.Ceiling == 0 && len(n.Ahead) == 0 && n.Inheritance == nil }

// Apply adds an update that has become durable.
func (d *Durable) Apply(n *Update) {
	d.Ceiling = max(d.Ceiling, n.Ceiling)
	if d.Ahead == nil {
		d.Ahead = map[foci.ID]Ahead{}
	}
	maps.Copy(d.Ahead, n.Ahead)
	if n.Cleared != nil {
		d.Doubts = without(d.Doubts, n.Cleared.Prefix())
	}
	if n.Inheritance != nil {
		d.Inheritance = Inheritance{n.Inheritance.Taken, join(slices.Concat(d.Doubts, n.Inheritance.Doubts), wire.MaxUnconfirmed)}
	}
	if len(d.Ahead) > wire.MaxAhead {
		d.Doubts = pruneAhead(d.Ahead, lastOf(d.Ceiling), d.Doubts)
	}
}

// Table holds the promises of one backend.
type Table struct {
	cfg     Config
	ceiling int64        // ceiling is the upper bound on promises that was last returned in an Update.
	floor   foci.Version // floor is the ballot that counts as promised for every object.
	byAge   *list.List   // byAge lists the promises, newest first.
	byID    map[foci.ID]*list.Element
	pool    *share.Pool // pool divides the promise limit among principals.
	ahead   map[foci.ID]Ahead
	Inheritance

	transfers uint64 // transfers is the result of [Table.Transfers].
}

// promised is a promise in the table.
type promised struct {
	id     foci.ID
	ballot foci.Version
	at     int64 // at is when the promise was made, by the replica's clock.
	by     *share.Part
}

// New returns the promise table for a starting backend.
func New(cfg Config, d Durable) *Table {
	if cfg.Limit == 0 {
		cfg.Limit = defaultLimit
	}
	if cfg.Keep == 0 {
		cfg.Keep = defaultKeep
	}
	if cfg.Step == 0 {
		cfg.Step = defaultStep
	}
	t := &Table{cfg: cfg, ceiling: d.Ceiling, byAge: list.New(), byID: map[foci.ID]*list.Element{}, pool: share.New(int64(cfg.Limit)), ahead: maps.Clone(d.Ahead), Inheritance: d.Inheritance}
	if d.Ceiling > 0 {
		t.floor = lastOf(d.Ceiling)
	}
	return t
}

// lastOf returns the highest version with timestamp t.
func lastOf(t int64) foci.Version { return foci.Version{Time: t, Nonce: ^uint64(0)} }

// Of returns the ballot promised for an object. Older records are refused.
func (t *Table) Of(id foci.ID) foci.Version {
	v := t.floor
	if e := t.byID[id]; e != nil {
		v = foci.Later(v, e.Value.(*promised).ballot)
	}
	if len(t.ahead) > 0 {
		v = foci.Later(v, t.ahead[id].Ballot)
	}
	return v
}

// raise lifts the ceiling (the durable upper bound on promises) to at least the given timestamp. It
// adds one step of headroom, but not beyond the timestamps that other replicas accept.
func (t *Table) raise(to, now int64) (n Update) {
	if t.ceiling < to {
		t.ceiling = max(to, min(to+int64(t.cfg.Step), now+int64(foci.MaxClockAhead)))
		n.Ceiling = t.ceiling
	}
	return n
}

// remember records the promise of a ballot that a peer requested. If remember fails, the table is
// unchanged.
func (t *Table) remember(id foci.ID, b foci.Version, requester share.Who, now int64) (n Update, err error) {
	if mutant.On(mutant.OnePhase) || b == t.Of(id) {
		return n, nil
	}
	if t.isAhead(b.Time, now) {
		return t.rememberAhead(id, b, now)
	}
	if e := t.byID[id]; e != nil {
		p := e.Value.(*promised)
		p.ballot, p.at = b, now
		t.byAge.MoveToFront(e)
		return t.raise(b.Time, now), nil
	}
	part := t.pool.Join(requester)
	defer t.pool.Leave(part)
	for !t.pool.Take(part, 1) {
		if err := t.evictOldest(now); err != nil {
			return n, err
		}
	}
	t.byID[id] = t.byAge.PushFront(&promised{id, b, now, part})
	return t.raise(b.Time, now), nil
}

// isAhead reports whether a promise at this timestamp is so far ahead of the clock that it must not raise the ceiling.
// The ceiling itself can be in the future if the clock once ran ahead. Every object then needs a ballot above that
// ceiling, so the ceiling may still grow by one step.
func (t *Table) isAhead(at, now int64) bool {
	return at > t.ceiling && at > now+int64(foci.MaxClockAhead) && at > t.floor.Time+int64(t.cfg.Step)
}

// evictOldest evicts the oldest promise, and applies its ballot to all objects instead. It fails with Busy if that
// promise is recent, because the backend would then reject plain puts that are in flight.
func (t *Table) evictOldest(now int64) error {
	e := t.byAge.Back()
	p := e.Value.(*promised)
	if age := time.Duration(now - p.at); age >= 0 && age < t.cfg.Keep {
		return &foci.Error{Kind: foci.Busy, Msg: "too many objects are being changed by compare-and-set", RetryAfter: t.cfg.Keep - age}
	}
	t.byAge.Remove(e)
	delete(t.byID, p.id)
	t.pool.Give(p.by, 1)
	if !mutant.On(mutant.PromiseForgotten) {
		t.floor = foci.Later(t.floor, p.ballot)
	}
	return nil
}

// rememberAhead promises a ballot far ahead of the clock.
func (t *Table) rememberAhead(id foci.ID, b foci.Version, now int64) (n Update, err error) {
	if _, has := t.ahead[id]; !has && !t.hasRoomAhead(maxAhead) {
		return n, foci.Errorf(foci.ClockAhead, "the object is %v ahead of this replica's clock, and compare-and-set already tracks too many such objects: synchronize the clocks", time.Duration(b.Time-now))
	}
	return t.addAhead(map[foci.ID]Ahead{id: {b, t.ahead[id].Taken}}), nil
}

// hasRoomAhead reports whether there is room for one more promise far ahead of the clock. If the limit is reached, it
// first drops the redundant promises, which are at or below the ballot that is promised for all objects.
func (t *Table) hasRoomAhead(limit int) bool {
	if len(t.ahead) >= limit {
		t.Doubts = pruneAhead(t.ahead, t.floor, t.Doubts)
	}
	return len(t.ahead) < limit
}

func (t *Table) addAhead(more map[foci.ID]Ahead) Update {
	if t.ahead == nil {
		t.ahead = map[foci.ID]Ahead{}
	}
	maps.Copy(t.ahead, more)
	return Update{Ahead: more}
}
