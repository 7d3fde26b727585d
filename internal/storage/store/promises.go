package store

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
)

const (
	promisesFile     = "promises.json"
	maxPromisesBytes = 2 << 20 // twice what the limits of package wire allow
)

// promises are what the backend has promised to compare-and-set. What must survive a restart
// is in a file of its own, which is written once in seconds: a backend without compare-and-set
// has none, and its puts take no lock here.
type promises struct {
	any atomic.Bool // something was promised at some time

	mu        sync.Mutex // guards the fields below
	table     *promise.Table
	durable   promise.Durable
	unwritten bool // the file lacks something
}

// promisesText is the file.
type promisesText struct {
	Mark   int64          `json:"mark"`             // nanoseconds since 1970
	Ahead  []promisedText `json:"ahead"`            // by id
	Taken  foci.Version   `json:"taken,omitzero"`   // as in [promise.Estate]
	Doubts []byte         `json:"doubts,omitempty"` // as in a message
	summed
}

type promisedText struct {
	ID     []byte       `json:"id"`
	Ballot foci.Version `json:"ballot"`
	Taken  foci.Version `json:"taken,omitzero"`
}

// doubtsText are doubts in the file.
type doubtsText []wire.Doubt

// Append encodes.
func (d doubtsText) Append(b []byte) []byte { return wire.AppendDoubts(b, d) }

// Decode decodes.
func (d *doubtsText) Decode(r *codec.Reader) { *d = wire.DecodeDoubts(r) }

// readPromises reads the file, which is missing in most directories.
func (b *Backend) readPromises() error {
	p := &b.promises
	name := b.opts.FS.PathJoin(b.opts.Dir, promisesFile)
	var t promisesText
	var doubts doubtsText
	text, err := vfs.ReadFile(b.opts.FS, name, maxPromisesBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = nil
	case err == nil:
		p.any.Store(true)
		if err = decodeSummed(text, &t); err == nil && len(t.Doubts) > 0 {
			err = codec.Unmarshal(t.Doubts, &doubts)
		}
	}
	if err != nil {
		return &foci.Error{
			Kind: foci.ReadOnly, Op: "open backend", Where: name, Msg: "the file cannot be read", Err: err,
			Fix: "restore it, or replace the backend's directory by an empty one: without the file a compare-and-set may be lost",
		}
	}
	p.durable = promise.Durable{Mark: t.Mark, Ahead: map[foci.ID]promise.Ahead{}, Estate: promise.Estate{Taken: t.Taken, Doubts: doubts}}
	for _, a := range t.Ahead {
		p.durable.Ahead[foci.ID(a.ID)] = promise.Ahead{Ballot: a.Ballot, Taken: a.Taken}
	}
	p.table = promise.New(promise.Config{}, p.durable)
	return nil
}

// note makes durable what a promise needs; p.mu is held. When it fails the promise stands in
// memory, but no proposer is told of it, or of any other, before the file is written.
func (b *Backend) note(n *promise.Note) error {
	p := &b.promises
	if n.IsZero() && !p.unwritten {
		return nil
	}
	p.any.Store(true)
	p.durable.Apply(n)
	t := promisesText{Mark: p.durable.Mark, Taken: p.durable.Taken}
	for _, id := range slices.SortedFunc(maps.Keys(p.durable.Ahead), func(a, b foci.ID) int { return bytes.Compare(a[:], b[:]) }) {
		a := p.durable.Ahead[id]
		t.Ahead = append(t.Ahead, promisedText{id[:], a.Ballot, a.Taken})
	}
	if len(p.durable.Doubts) > 0 {
		t.Doubts = doubtsText(p.durable.Doubts).Append(nil)
	}
	err := vfs.WriteFile(b.opts.FS, b.opts.FS.PathJoin(b.opts.Dir, promisesFile), encodeSummed(&t))
	if p.unwritten = err != nil; err != nil {
		return foci.Errorf(foci.ReadOnly, "%s: %w", promisesFile, err)
	}
	return nil
}

// promised judges a record that the log does not have by what was promised.
func (b *Backend) promised(s *wire.Store) error {
	p := &b.promises
	if !p.any.Load() && !s.Record.Op.IsBallot() {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	n, err := p.table.Store(s, b.opts.Now())
	if err == nil && !n.IsZero() { // else nothing depends on the file, even if it lacks something
		err = b.note(&n)
	}
	return err
}

// evidence is what the backend knows of a record's time beyond its clock: no ballot was
// promised without evidence.
func (b *Backend) evidence(s *wire.Store) {
	p := &b.promises
	if !p.any.Load() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if t := p.table.Of(s.Record.ID).Time; version.Explains(t, s.Record.Version.Time) {
		s.Evidence.Held = max(s.Evidence.Held, t)
	}
}

// Promises is what the backend has promised for an object: it goes with its vote.
func (b *Backend) Promises(id foci.ID, v *record.Vote) (w wire.Promises) {
	p := &b.promises
	if p.any.Load() && v.BaseOp != record.OpChunk { // nothing is ever promised for one
		p.mu.Lock()
		defer p.mu.Unlock()
		w.Promised, w.Inherited = p.table.Of(id), p.table.Inherited(id)
	}
	return w
}
