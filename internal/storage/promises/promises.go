package promises

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/jsonsum"
	"github.com/foci-store/foci/internal/storage/vfs"
)

const (
	File             = "promises.json"
	maxPromisesBytes = 2 << 20 // twice what the limits of package wire allow
)

// Store holds the backend's compare-and-set promises. The part that must survive a restart
// is in promises.json, which is written at most once every few seconds. A backend that has
// never seen a compare-and-set has no such file, and its puts do not take mu.
type Store struct {
	fs   vfs.FS
	path string
	now  func() int64

	hasPromises atomic.Bool // the backend has made at least one promise

	mu        sync.Mutex // guards the fields below
	table     *promise.Table
	durable   promise.Durable
	unwritten bool // the last write of the file failed
	closed    bool
}

// promisesJSON is the content of promises.json.
type promisesJSON struct {
	Ceiling int64          `json:"mark"`             // nanoseconds since 1970
	Ahead   []promisedJSON `json:"ahead"`            // by id
	Taken   foci.Version   `json:"taken,omitzero"`   // as in [promise.Inheritance]
	Doubts  []byte         `json:"doubts,omitempty"` // encoded [wire.UnconfirmedRange] values: token ranges whose records may not have taken effect
	jsonsum.Field
}

type promisedJSON struct {
	ID     []byte       `json:"id"`
	Ballot foci.Version `json:"ballot"`
	Taken  foci.Version `json:"taken,omitzero"`
}

// encodedDoubts encodes and decodes promisesJSON.Doubts.
type encodedDoubts []wire.UnconfirmedRange

// Append appends the wire encoding of d to b.
func (d encodedDoubts) Append(b []byte) []byte { return wire.AppendUnconfirmed(b, d) }

// Decode reads the wire encoding from r.
func (d *encodedDoubts) Decode(r *codec.Reader) { *d = wire.DecodeUnconfirmed(r) }

// Load returns the promises of the backend in dir. It reads promises.json if that file exists.
func Load(fsys vfs.FS, dir string, now func() int64) (*Store, error) {
	p := &Store{fs: fsys, path: fsys.PathJoin(dir, File), now: now}
	var t promisesJSON
	var doubts encodedDoubts
	text, err := vfs.ReadFile(p.fs, p.path, maxPromisesBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = nil
	case err == nil:
		p.hasPromises.Store(true)
		if err = jsonsum.Decode(text, &t); err == nil && len(t.Doubts) > 0 {
			err = codec.Unmarshal(t.Doubts, &doubts)
		}
	}
	if err != nil {
		return nil, &foci.Error{
			Kind: foci.ReadOnly, Op: "open backend", Where: p.path, Msg: "the file cannot be read", Err: err,
			Fix: "restore the file, or replace the backend's directory with an empty one; do not just remove the file, because a compare-and-set could then be lost",
		}
	}
	p.durable = promise.Durable{Ceiling: t.Ceiling, Ahead: map[foci.ID]promise.Ahead{}, Inheritance: promise.Inheritance{Taken: t.Taken, Doubts: doubts}}
	for _, a := range t.Ahead {
		p.durable.Ahead[foci.ID(a.ID)] = promise.Ahead{Ballot: a.Ballot, Taken: a.Taken}
	}
	p.table = promise.New(promise.Config{}, p.durable)
	return p, nil
}

// persist makes a change to the promises durable. p.mu must be held. After a failure the
// promise stays in memory, but no promise is reported to a proposer until the file has been
// written.
func (p *Store) persist(n *promise.Update) error {
	if p.closed {
		return foci.Errorf(foci.Closed, "the backend is closed")
	}
	if n.IsZero() && !p.unwritten {
		return nil
	}
	p.hasPromises.Store(true)
	p.durable.Apply(n)
	t := promisesJSON{Ceiling: p.durable.Ceiling, Taken: p.durable.Taken}
	for _, id := range slices.SortedFunc(maps.Keys(p.durable.Ahead), func(a, b foci.ID) int { return bytes.Compare(a[:], b[:]) }) {
		a := p.durable.Ahead[id]
		t.Ahead = append(t.Ahead, promisedJSON{id[:], a.Ballot, a.Taken})
	}
	if len(p.durable.Doubts) > 0 {
		t.Doubts = encodedDoubts(p.durable.Doubts).Append(nil)
	}
	err := vfs.WriteFile(p.fs, p.path, jsonsum.Encode(&t))
	p.unwritten = err != nil
	if errors.Is(err, syscall.ENOSPC) { // The backend's own writes leave room for this file.
		return foci.Errorf(foci.ReadOnly, "%s: %w", File, foci.ErrNoReserve)
	}
	if err != nil {
		return foci.Errorf(foci.ReadOnly, "%s: %w", File, err)
	}
	return nil
}

// Close makes all further changes fail, because the node may open the directory again.
func (p *Store) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
}

// Prepare durably promises the ballot of m, unless a newer ballot has been promised or stored. In that case, Prepare
// returns the newer ballot. The newest argument is the newest version that the backend has stored or destroyed for the
// object.
func (p *Store) Prepare(m *wire.Prepare, sender share.Who, newest foci.Version) (outbid foci.Version, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n, outbid, err := p.table.Prepare(m, sender, newest, p.now())
	if err == nil {
		err = p.persist(&n)
	}
	return outbid, err
}

// Validate checks a new record against the promises.
func (p *Store) Validate(s *wire.Store) error {
	if !p.hasPromises.Load() && !s.Record.Op.IsBallot() {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	n, err := p.table.Store(s, p.now())
	if err == nil && !n.IsZero() { // if the promises did not change, the record does not need the file to be up to date
		err = p.persist(&n)
	}
	return err
}

// AddEvidence adds the time of the object's promised ballot to the clock evidence of s. The
// ballot's time can be trusted, because that time passed the same clock check when the ballot was
// promised.
func (p *Store) AddEvidence(s *wire.Store) {
	if !p.hasPromises.Load() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if t := p.table.Of(s.Record.ID).Time; version.Explains(t, s.Record.Version.Time) {
		s.Evidence.Held = max(s.Evidence.Held, t)
	}
}

// Of returns the promises for an object, which are sent along with its replica state v.
func (p *Store) Of(id foci.ID, v *record.ReplicaState) (w wire.Promises) {
	if p.hasPromises.Load() && v.BaseOp != record.OpChunk { // Chunks have no promises, so their requests need not wait for mu.
		p.mu.Lock()
		defer p.mu.Unlock()
		w = p.table.Report(id, v)
	}
	return w
}
