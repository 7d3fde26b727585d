package layout

import (
	"github.com/foci-store/foci/internal/base/keyring"
)

// KeyEditor adds and replaces data keys.
type KeyEditor struct{ base *Layout }

// EditKeys returns the [KeyEditor] whose edits start from l.
func (l *Layout) EditKeys() KeyEditor { return KeyEditor{l} }

// PutKeys returns a layout with the given data keys. A key replaces the key that has the same ID. No change
// removes a data key, because a stored record may need it.
//
// Every request with an older epoch becomes stale, so that all clients learn of the keys.
func (ed KeyEditor) PutKeys(keys []keyring.DataKey) (*Layout, error) {
	next := newDraft(ed.base)
	next.putKeys(keys)
	next.switchSettings()
	return next.validated()
}

func (next draft) putKeys(keys []keyring.DataKey) {
	for _, d := range keys {
		if old := next.DataKey(d.ID); old != nil {
			*old = d
		} else {
			next.DataKeys = append(next.DataKeys, d)
		}
	}
}

// WithKeys returns a copy of the layout, with the same epoch, and adds the given data keys that the layout lacks.
// The copy is the base for another change, and must not be committed itself. An added key is marked as retired if its
// name already has a current key.
func (ed KeyEditor) WithKeys(keys []keyring.DataKey) *Layout {
	c := draft{ed.base.Clone()}
	for _, d := range keys {
		if c.DataKey(d.ID) == nil {
			d.Retired = d.Retired || c.CurrentKey(d.Name) != nil
			c.putKeys([]keyring.DataKey{d})
		}
	}
	return c.Layout
}

// WithKeysOf is like [KeyEditor.WithKeys] for the keys of a layout that a recovery of the keepers discards. If both
// layouts have the same data key, the result normally keeps the base layout's copy of the key. It takes the discarded
// layout's copy if that is the only copy that the available master keys can unwrap.
func (ed KeyEditor) WithKeysOf(other *Layout, available []keyring.Master) *Layout {
	c := ed.WithKeys(other.DataKeys)
	for _, d := range other.DataKeys {
		if own := c.DataKey(d.ID); !keyring.Has(available, own.Master) && keyring.Has(available, d.Master) {
			own.Master, own.Wrapped = d.Master, d.Wrapped
		}
	}
	return c
}
