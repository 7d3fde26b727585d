package node

import (
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/storage/envelope"
)

// backendKeys implements [store.Keys] with the node's layout and key ring.
type backendKeys struct{ *env }

func (k backendKeys) DefaultOf(bucket string) string {
	if l := k.layout.Load(); l != nil {
		return l.EncryptionOf(bucket)
	}
	return ""
}

func (k backendKeys) Current(name string) (envelope.Key, error) {
	id, key, err := k.keys.Current(name)
	if err != nil {
		return envelope.Key{}, err
	}
	return envelope.Key{Name: name, ID: envelope.KeyID(id), Secret: key.Bytes()}, nil
}

func (k backendKeys) ByID(id envelope.KeyID) ([]byte, error) {
	key, err := k.keys.ByID(keyring.ID(id))
	if err != nil {
		return nil, err
	}
	return key.Bytes(), nil
}
