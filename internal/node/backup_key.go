package node

import (
	"encoding/json"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/serve"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// backupKey creates or unwraps the key of a backup file. That key opens objects of any bucket, so the
// requester must be an administrator who may read all buckets.
func (e *env) backupKey(in *mesh.Incoming, m *wire.BackupKey) {
	if !serve.Requester(in).Rights.Allows(rights.Read, "") {
		in.Fail(&foci.Error{Kind: foci.Denied, Msg: "the keys of a backup need the right to read all buckets", Fix: "use a credential with the right *=r"})
		return
	}
	var d keyring.DataKey
	if json.Unmarshal(m.DataKey, &d) != nil || d.Check() != nil {
		in.Fail(foci.Errorf(foci.Invalid, "the request for the key of a backup has a malformed data key"))
		return
	}
	key, err := e.keys.Masters().BackupKey(&d, m.Wrapped)
	_ = status.Respond(in, key, err)
}
