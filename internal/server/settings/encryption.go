package settings

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/server/credential"
)

// Encryption is the [encryption] section of the configuration file.
type Encryption struct {
	// MasterKeyFile is the path of the file with the master keys, relative to the configuration file. The file
	// must be outside the node's directory and its backends' directories, and must not be world-readable. It
	// is reloaded when it changes. A node of foci up uses the local cluster's file by default.
	MasterKeyFile string `toml:"master_key_file,omitempty"`
}

// completeEncryption validates the [encryption] section and fills in its default.
func (c *Node) completeEncryption() error {
	stores := c.Role == foci.RoleData.String()
	switch path := &c.Encryption.MasterKeyFile; {
	case !stores && *path != "":
		return foci.Errorf(foci.Invalid, "role %s stores nothing and needs no master key: remove encryption.master_key_file, or set role to data", c.Role)
	case stores && *path == "":
		*path = credential.MasterKeyFileOf(c.Dir)
	}
	return nil
}
