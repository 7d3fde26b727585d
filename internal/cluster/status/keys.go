package status

import (
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/protocol/report"
)

// AskKeys asks a node to read its master key file again, and to describe its keys. The response is a Keys.
const AskKeys = "keys"

// Keys describes the master keys of a node. It holds no secret.
type Keys struct {
	MasterKeys   []keyring.Master `json:"master_keys,omitempty"`    // MasterKeys lists names and fingerprints, in the order of the file.
	KeyError     string           `json:"key_error,omitempty"`      // KeyError says why a data key cannot be unwrapped, or is empty.
	KeyFileError string           `json:"key_file_error,omitempty"` // KeyFileError says why the last reload of the master key file failed, or is empty.
}

// AddTo copies the description into a node's report, where fingerprints are text.
func (k Keys) AddTo(r *report.NodeReport) {
	r.KeyError, r.KeyFileError = k.KeyError, k.KeyFileError
	for _, m := range k.MasterKeys {
		r.MasterKeys = append(r.MasterKeys, report.KeyFingerprint{Name: m.Name, Fingerprint: m.Fingerprint.String()})
	}
}
