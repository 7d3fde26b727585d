package node

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/envelope"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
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

// errOldEncryptionClient refuses a marked record to a client that cannot handle the mark. The client would
// return a customer's ciphertext as content, or store the record again in plain text.
var errOldEncryptionClient = &foci.Error{
	Kind: foci.Invalid, Msg: "the object is encrypted, which this client's release does not support", Fix: "upgrade the client",
}

// errMarkTooEarly refuses a marked record that some node may be unable to store.
var errMarkTooEarly = &foci.Error{
	Kind: foci.Invalid, Msg: "the record is marked as encrypted, but the cluster has not enabled encryption", Fix: "upgrade all nodes, and write the object again",
}

// adaptEntry prepares an entry of the given bucket for a requester of any release; see also [hideCompression]. For a
// requester that predates encryption, adaptEntry removes a mark that has no salt and names the bucket's default key,
// because the default restores that mark if the record is stored again. For any other mark, adaptEntry fails.
func (e *env) adaptEntry(in *mesh.Incoming, bucket string, entry *record.Entry) error {
	if err := checkOldForm(in, entry.Shard); err != nil {
		return err
	}
	hideCompression(in, entry)
	if entry.Encryption == "" || !wire.PredatesProtection(in.From.Protocol) {
		return nil
	}
	if entry.Encryption != record.EncryptWith(backendKeys{e}.DefaultOf(bucket)) {
		return errOldEncryptionClient
	}
	entry.Encryption = ""
	return nil
}

// adaptEntries prepares log entries for a requester of any release. It fails if the requester cannot
// handle one of them.
func (e *env) adaptEntries(in *mesh.Incoming, bucket string, entries []wire.FetchedEntry) error {
	for i := range entries {
		if err := e.adaptEntry(in, bucket, &entries[i].Entry); err != nil {
			return err
		}
	}
	return checkEntries(in, entries)
}

// adaptVersions is like adaptEntries for the response to m.
func (e *env) adaptVersions(in *mesh.Incoming, b *store.Backend, m *wire.VersionSet, rows []wire.VersionRow) error {
	if !predatesCompression(in) {
		return nil
	}
	bucket := bucketOf(b, &m.Scope, m.ID)
	for i := range rows {
		if err := e.adaptEntry(in, bucket, &rows[i].Entry); err != nil {
			return err
		}
	}
	return nil
}
