package command

import (
	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/transfer"
)

// EncryptFlag is the value of --encrypt.
type EncryptFlag struct{ client.Encryption }

func (f *EncryptFlag) String() string { return f.Key }
func (f *EncryptFlag) Type() string   { return "string" }

// Set refuses an empty name, so that --encrypt="$UNSET" does not store plain text.
func (f *EncryptFlag) Set(name string) error {
	if name == "" {
		return Usagef("want the name of a master key, or --encrypt alone for the key %s", client.DefaultKey)
	}
	f.Key = name
	return nil
}

// AddEncrypt defines --encrypt, which applies to all writes of the command's session.
func (r *Remote) AddEncrypt(c *cobra.Command) {
	c.Flags().Var(&r.Encrypt, "encrypt", "encrypt the content at rest under the master key with this `NAME`; write --encrypt=NAME to choose a key")
	c.Flags().Lookup("encrypt").NoOptDefVal = client.DefaultKey
}

// CheckEncrypt refuses --encrypt if the destination is not in the store.
func (r *Remote) CheckEncrypt(to transfer.Place) error {
	if !to.Remote && !r.Encrypt.IsZero() {
		return Usagef("--encrypt: DST is a local path, and only objects in the store can be encrypted")
	}
	return nil
}

// AddDefault defines --encrypt for a command that sets a bucket's default encryption.
func (f *EncryptFlag) AddDefault(c *cobra.Command) {
	c.Flags().Var(f, "encrypt", "encrypt all new data at rest under the master key with this `NAME`; write --encrypt=NAME to choose a key")
	c.Flags().Lookup("encrypt").NoOptDefVal = client.DefaultKey
}
