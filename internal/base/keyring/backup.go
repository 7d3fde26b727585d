package keyring

import (
	"fmt"

	"github.com/foci-store/foci"
)

// BackupKey is the key of one file of a backup. It is the only key that a node sends to a client. It is
// random, and protects only data that the client reads anyway.
type BackupKey struct {
	Key     []byte `json:"key"`
	Wrapped []byte `json:"wrapped"` // Wrapped is Key, wrapped by a data key. It is not secret.
}

// BackupKey unwraps the key of a backup file with a data key, or creates a key if wrapped is empty.
func (m *Masters) BackupKey(d *DataKey, wrapped []byte) (BackupKey, error) {
	data, err := m.Unwrap(d)
	if err != nil {
		return BackupKey{}, err
	}
	// The wrapping key serves no other purpose, so a caller cannot misuse this function to unwrap a data key or to
	// decrypt a record.
	aead := keyOf(data.derive("foci backup", KeySize)).wrapper()
	if len(wrapped) == 0 {
		key := newKey().Bytes()
		return BackupKey{key, aead.Seal(nil, nil, key, d.additionalData())}, nil
	}
	key, err := aead.Open(nil, nil, wrapped, d.additionalData())
	if err != nil {
		return BackupKey{}, foci.Errorf(foci.Invalid, "data key %v cannot unwrap the key of the backup file, because that key is damaged", d.ID)
	}
	return BackupKey{key, wrapped}, nil
}

// Text returns the keys as the lines of a master key file. The text is secret.
func (m *Masters) Text() (text []byte) {
	for _, k := range m.List() {
		text = fmt.Appendf(text, "%s %x\n", k.Name, m.keys[k.Fingerprint].Bytes())
	}
	return text
}
