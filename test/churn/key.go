package churn

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/segment"
)

// part is the content of one put or append. Its bytes are generated from the seed.
type part struct {
	seed uint64
	size int
}

func (p part) bytes() []byte {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], p.seed)
	b := make([]byte, p.size)
	_, _ = rand.NewChaCha8(seed).Read(b)
	return b
}

// state is one possible state of an object: a list of parts, or absent.
type state struct {
	parts   []part
	present bool
	written bool // the object was written or removed; if absent, it has a tombstone
}

// key is one object.
type key struct {
	name     foci.Name
	possible []state // possible states; more than one after a change with an unknown outcome
}

func newKey(n foci.Name) *key { return &key{name: n, possible: []state{{}}} }

func (k *key) certain() bool { return len(k.possible) == 1 }

func (s state) after(op record.Op, p part) state {
	switch op {
	case record.OpAppend:
		return state{parts: append(slices.Clone(s.parts), p), present: true, written: true}
	case record.OpRemove:
		return state{written: true}
	default:
		return state{parts: []part{p}, present: true, written: true}
	}
}

// alive returns the object's live log bytes, ignoring changes with an unknown outcome.
func (k *key) alive() (n int64) {
	s := k.possible[0]
	if s.written && !s.present {
		return k.space(0)
	}
	for _, p := range s.parts {
		n += k.space(p.size)
	}
	return n
}

// space returns the log bytes of a record of this object with size bytes of content.
func (k *key) space(size int) int64 {
	r := segment.Record{Kind: segment.Object}
	r.Op, r.Name, r.Payload = record.OpPut, k.name, zeros[:size]
	return r.Space()
}

var zeros [foci.MaxPayload]byte

// change writes to an object and updates its possible states.
func (w *worker) change(ctx context.Context, k *key, op record.Op, p part) (err error) {
	s, content := w.load.opts.Session, bytes.NewReader(p.bytes())
	switch op {
	case record.OpAppend:
		_, err = s.Append(ctx, k.name, content, int64(p.size))
	case record.OpRemove:
		_, err = s.Remove(ctx, k.name)
	default:
		_, err = s.Put(ctx, k.name, content, int64(p.size), client.PutOptions{})
	}
	before, after := k.alive(), k.possible[0].after(op, p)
	switch {
	case err == nil:
		k.possible = []state{after}
		w.load.written.Add(k.space(p.size))
		w.load.alive.Add(k.alive() - before)
	case foci.KindOf(err) == foci.OutcomeUnknown:
		k.possible = append(k.possible, after)
		w.load.unknown.Add(1)
	}
	return err
}

// read reads an object and records an error in the load if the content is impossible.
func (w *worker) read(ctx context.Context, k *key) error {
	o, err := w.load.opts.Session.Get(ctx, k.name, client.GetOptions{})
	if foci.KindOf(err) == foci.NotFound {
		for _, s := range k.possible {
			if !s.present {
				return nil
			}
		}
		w.load.recordWrong(fmt.Errorf("%v was written but is not found: %w", k.name, err))
		return err
	}
	if err != nil {
		return err
	}
	defer o.Close()
	got, err := io.ReadAll(o)
	if err != nil {
		return err
	}
	for _, s := range k.possible {
		if s.present && s.is(got) {
			return nil
		}
	}
	err = fmt.Errorf("%v: read %d bytes that match none of the object's %d possible contents", k.name, len(got), len(k.possible))
	w.load.recordWrong(err)
	return err
}

// is reports whether content matches the state.
func (s state) is(content []byte) bool {
	for _, p := range s.parts {
		if len(content) < p.size || !bytes.Equal(content[:p.size], p.bytes()) {
			return false
		}
		content = content[p.size:]
	}
	return len(content) == 0
}
