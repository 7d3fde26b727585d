package layout

import (
	"slices"

	"github.com/foci-store/foci/internal/base/keyring"
)

// DataKeys is the part of a layout that holds the wrapped keys that encrypt records. A key is never removed.
type DataKeys []keyring.DataKey

// CurrentKey returns the data key that encrypts new records under the named master key, or nil if that
// master key has never been used.
func (ks DataKeys) CurrentKey(name string) *keyring.DataKey {
	for i := range ks {
		if d := &ks[i]; d.Name == name && !d.Retired {
			return d
		}
	}
	return nil
}

// DataKey returns the data key with the given ID, or nil if the layout has no such key.
func (ks DataKeys) DataKey(id keyring.ID) *keyring.DataKey {
	if i := slices.IndexFunc(ks, func(d keyring.DataKey) bool { return d.ID == id }); i >= 0 {
		return &ks[i]
	}
	return nil
}

// MasterKeys returns the master keys that every node needs in order to unwrap the data keys.
func (ks DataKeys) MasterKeys() (all []keyring.Master) {
	for _, d := range ks {
		if m := (keyring.Master{Name: d.Name, Fingerprint: d.Master}); !slices.Contains(all, m) {
			all = append(all, m)
		}
	}
	return all
}

type keyList []keyring.DataKey

func (l *keyList) UnmarshalJSON(b []byte) error {
	return decodeList(b, (*[]keyring.DataKey)(l), keyring.MaxDataKeys, "data keys")
}
