package cli

import (
	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/transfer"
)

// encryptFlag is the value of --encrypt.
type encryptFlag struct{ client.Encryption }

func (f *encryptFlag) String() string { return f.Key }
func (f *encryptFlag) Type() string   { return "string" }

// Set refuses an empty name, so that --encrypt="$UNSET" does not store plain text.
func (f *encryptFlag) Set(name string) error {
	if name == "" {
		return usagef("want the name of a master key, or --encrypt alone for the key %s", client.DefaultKey)
	}
	f.Key = name
	return nil
}

// addEncrypt defines --encrypt, which applies to all writes of the command's session.
func (r *remoteFlags) addEncrypt(c *cobra.Command) {
	c.Flags().Var(&r.encrypt, "encrypt", "encrypt the content at rest under the master key with this `NAME`; write --encrypt=NAME to choose a key")
	c.Flags().Lookup("encrypt").NoOptDefVal = client.DefaultKey
}

// checkEncrypt refuses --encrypt if the destination is not in the store.
func (r *remoteFlags) checkEncrypt(to transfer.Place) error {
	if !to.Remote && !r.encrypt.IsZero() {
		return usagef("--encrypt: DST is a local path, and only objects in the store can be encrypted")
	}
	return nil
}
