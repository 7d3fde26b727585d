package keyring

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/foci-store/foci"
)

// Ring holds a node's unwrapped data keys. The zero value has no keys, and so does a nil *Ring.
// Lookups take no lock.
//
// A lookup fails with the kind NotReady and the cause [ErrMissing].
type Ring struct {
	mu   sync.Mutex // serializes the setters
	view atomic.Pointer[view]
}

// view is an immutable state of a Ring.
type view struct {
	masters *Masters
	wrapped []DataKey
	byID    map[ID]*entry
	current map[string]*entry
}

type entry struct {
	id   ID
	name string
	key  Key
	err  error // why the key could not be unwrapped
}

func newView(m *Masters, wrapped []DataKey) *view {
	v := &view{masters: m, wrapped: wrapped, byID: make(map[ID]*entry), current: make(map[string]*entry)}
	for i := range wrapped {
		d := &wrapped[i]
		e := &entry{id: d.ID, name: d.Name}
		e.key, e.err = m.Unwrap(d)
		v.byID[d.ID] = e
		if !d.Retired {
			v.current[d.Name] = e
		}
	}
	return v
}

var emptyView view

func (r *Ring) load() *view {
	if r != nil {
		if v := r.view.Load(); v != nil {
			return v
		}
	}
	return &emptyView
}

// NewRing returns a ring with the given master keys and data keys.
func NewRing(m *Masters, wrapped ...DataKey) *Ring {
	r := new(Ring)
	r.view.Store(newView(m, wrapped))
	return r
}

// SetDataKeys replaces the data keys with those of a new layout. The caller must not modify the slice.
func (r *Ring) SetDataKeys(wrapped []DataKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.view.Store(newView(r.load().masters, wrapped))
}

// SetMasters replaces the master keys. It fails, and changes nothing, if m cannot unwrap a data key that the ring can
// currently unwrap. A mistake in the file therefore does not make a running node lose a key.
func (r *Ring) SetMasters(m *Masters) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.load()
	next := newView(m, old.wrapped)
	for _, d := range old.wrapped {
		if old.byID[d.ID].err == nil && next.byID[d.ID].err != nil {
			return &foci.Error{
				Kind: foci.Invalid, Msg: fmt.Sprintf("the master key file lacks key %q with fingerprint %v, which the stored data needs", d.Name, d.Master),
				Fix: "put the key back before the node restarts; remove an old generation only after foci master-key rotate has succeeded",
			}
		}
	}
	r.view.Store(next)
	return nil
}

// Masters returns the master keys, which may be nil.
func (r *Ring) Masters() *Masters { return r.load().masters }

// Current returns the data key that encrypts new records under the named master key.
func (r *Ring) Current(name string) (ID, Key, error) {
	e := r.load().current[name]
	if e == nil {
		return ID{}, Key{}, missing(fmt.Sprintf("the node's layout has no data key for master key %q", foci.Clip(name)), "try again; foci master-key ls lists the keys")
	}
	return e.id, e.key, e.err
}

// ByID returns the data key with the given ID.
func (r *Ring) ByID(id ID) (Key, error) {
	e := r.load().byID[id]
	if e == nil {
		return Key{}, missing(fmt.Sprintf("the node's layout has no data key %v", id), "try again when the node has the newest layout")
	}
	return e.key, e.err
}

// Name returns the name of the master key that wraps a data key. It works even if that master key is missing. It
// returns false if the layout has no such data key.
func (r *Ring) Name(id ID) (string, bool) {
	if e := r.load().byID[id]; e != nil {
		return e.name, true
	}
	return "", false
}

// Check returns the error of the first data key that cannot be unwrapped, or nil if there is none.
func (r *Ring) Check() error {
	v := r.load()
	for i := range v.wrapped {
		if err := v.byID[v.wrapped[i].ID].err; err != nil {
			return err
		}
	}
	return nil
}
