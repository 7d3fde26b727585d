package layout

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/protocol/feature"
)

// CurrentKey returns the data key that encrypts new records under the named master key, or nil if that
// master key has never been used.
func (l *Layout) CurrentKey(name string) *keyring.DataKey {
	for i := range l.DataKeys {
		if d := &l.DataKeys[i]; d.Name == name && !d.Retired {
			return d
		}
	}
	return nil
}

// DataKey returns the data key with the given ID, or nil if the layout has no such key.
func (l *Layout) DataKey(id keyring.ID) *keyring.DataKey {
	if i := slices.IndexFunc(l.DataKeys, func(d keyring.DataKey) bool { return d.ID == id }); i >= 0 {
		return &l.DataKeys[i]
	}
	return nil
}

// MasterKeys returns the master keys that every node needs in order to unwrap the data keys.
func (l *Layout) MasterKeys() (all []keyring.Master) {
	for _, d := range l.DataKeys {
		if m := (keyring.Master{Name: d.Name, Fingerprint: d.Master}); !slices.Contains(all, m) {
			all = append(all, m)
		}
	}
	return all
}

// EncryptionOf returns the name of the master key that encrypts all new records of a bucket, or "" if the
// bucket has no default encryption.
func (s *Snapshot) EncryptionOf(bucket string) string { return s.Buckets[bucket].Encryption }

// PutKeys returns a layout with the given data keys. A key replaces the key that has the same ID. No change
// removes a data key, because a stored record may need it. PutKeys also raises the feature level, so the
// caller must have checked that all nodes support encryption.
//
// Every request with an older epoch becomes stale, so that all clients learn of the keys.
func (l *Layout) PutKeys(keys []keyring.DataKey) (*Layout, error) {
	next := l.next()
	next.putKeys(keys)
	next.switchWholeRing()
	return next.validated()
}

func (l *Layout) putKeys(keys []keyring.DataKey) {
	l.raise(feature.Protection)
	for _, d := range keys {
		if old := l.DataKey(d.ID); old != nil {
			*old = d
		} else {
			l.DataKeys = append(l.DataKeys, d)
		}
	}
}

// WithKeys returns a copy of l, with the same epoch, and adds the given data keys that l lacks. The copy is
// the base for another change, and must not be committed itself. An added key is marked as retired if its
// name already has a current key.
func (l *Layout) WithKeys(keys []keyring.DataKey) *Layout {
	c := l.Clone()
	for _, d := range keys {
		if c.DataKey(d.ID) == nil {
			d.Retired = d.Retired || c.CurrentKey(d.Name) != nil
			c.putKeys([]keyring.DataKey{d})
		}
	}
	return c
}

// WithKeysOf is like [Layout.WithKeys] for the keys of a layout that a recovery of the keepers discards. If both
// layouts have a data key, it keeps l's copy, unless the available master keys can unwrap only the other copy.
func (l *Layout) WithKeysOf(other *Layout, available []keyring.Master) *Layout {
	c := l.WithKeys(other.DataKeys)
	for _, d := range other.DataKeys {
		if own := c.DataKey(d.ID); !keyring.Has(available, own.Master) && keyring.Has(available, d.Master) {
			own.Master, own.Wrapped = d.Master, d.Wrapped
		}
	}
	c.raise(other.Level()) // Records of that level may already exist.
	return c
}

// checkKeys validates the data keys and the buckets' default encryption.
func (l *Layout) checkKeys() error {
	if len(l.DataKeys) > keyring.MaxDataKeys {
		return foci.Errorf(foci.TooLarge, "%d data keys, want at most %d", len(l.DataKeys), keyring.MaxDataKeys)
	}
	ids, current := make(map[keyring.ID]bool), make(map[string]int)
	for _, d := range l.DataKeys {
		if err := d.Check(); err != nil {
			return err
		}
		if ids[d.ID] || !l.Allows(feature.Protection) {
			return foci.Errorf(foci.Invalid, "data key %v is listed twice, or the layout does not record that all nodes support encryption", d.ID)
		}
		if ids[d.ID] = true; !d.Retired {
			current[d.Name]++
		}
	}
	for _, d := range l.DataKeys {
		if current[d.Name] != 1 {
			return foci.Errorf(foci.Invalid, "master key %q has %d current data keys, want 1", d.Name, current[d.Name])
		}
	}
	for name, b := range l.Buckets {
		if b.Encryption != "" && current[b.Encryption] == 0 {
			return foci.Errorf(foci.Invalid, "bucket %s: master key %q has no data key", foci.Clip(name), foci.Clip(b.Encryption))
		}
	}
	return nil
}

type keyList []keyring.DataKey

func (l *keyList) UnmarshalJSON(b []byte) error {
	return decodeList(b, (*[]keyring.DataKey)(l), keyring.MaxDataKeys, "data keys")
}
