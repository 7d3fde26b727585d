package localcluster

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/server/credential"
)

// makeMasterKey creates the master key file if it is missing. It creates no file if the cluster has already encrypted
// data, because a new key could not decrypt that data. The nodes then report the missing key.
func (l *Spec) makeMasterKey(nodes []Node) error {
	path := filepath.Join(l.Dir, credential.MasterKeyFile)
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, n := range nodes {
		if stored := n.storedLayout(); stored != nil && len(stored.DataKeys) > 0 {
			return nil
		}
	}
	return files.OS().WriteSecret(path, keyring.NewFile(keyring.Default))
}
