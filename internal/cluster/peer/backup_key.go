package peer

import (
	"context"
	"encoding/json"

	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// BackupKey asks any node to run [keyring.Masters.BackupKey]. It fails with NotReady if the nodes lack the
// master key.
func (p *Peer) BackupKey(ctx context.Context, d *keyring.DataKey, wrapped []byte) (key keyring.BackupKey, err error) {
	text, err := json.Marshal(d)
	if err != nil {
		return key, err
	}
	err = p.askAny(ctx, wire.MethodBackupKey, &wire.BackupKey{DataKey: text, Wrapped: wrapped}, &key)
	return key, err
}
