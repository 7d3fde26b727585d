package wire

import "github.com/foci-store/foci/internal/protocol/codec"

// maxKeyField limits each field of a [BackupKey] request, in bytes.
const maxKeyField = 1024

// BackupKey asks a node for the key of one file of a backup. The body of the response is JSON with
// that key and its wrapped form. The node reveals neither the data key nor the master key.
type BackupKey struct {
	// DataKey is the JSON of a wrapped data key, which may come from another cluster.
	DataKey []byte
	// Wrapped is the file's key, wrapped by that data key. If Wrapped is empty, the node creates a key.
	Wrapped []byte
}

// Append appends the binary encoding to b.
func (k *BackupKey) Append(b []byte) []byte {
	return codec.AppendBytes(codec.AppendBytes(b, k.DataKey), k.Wrapped)
}

// Decode reads the encoding that Append writes.
func (k *BackupKey) Decode(r *codec.Reader) {
	k.DataKey, k.Wrapped = r.Bytes(maxKeyField), r.Bytes(maxKeyField)
}
