package cli

import (
	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
)

// addDefault defines --encrypt for a command that sets a bucket's default encryption.
func (f *encryptFlag) addDefault(c *cobra.Command) {
	c.Flags().Var(f, "encrypt", "encrypt all new data at rest under the master key with this `NAME`; write --encrypt=NAME to choose a key")
	c.Flags().Lookup("encrypt").NoOptDefVal = client.DefaultKey
}

// bucketEncryptionFlags are the flags of foci bucket set for the default encryption.
type bucketEncryptionFlags struct {
	encrypt encryptFlag
	off     bool
}

func (f *bucketEncryptionFlags) add(c *cobra.Command) {
	f.encrypt.addDefault(c)
	c.Flags().BoolVar(&f.off, "no-encrypt", false, "remove the default encryption; encrypted objects stay encrypted")
}

// setting returns the value for BucketSettings.Encryption.
func (f *bucketEncryptionFlags) setting() (*client.Encryption, error) {
	switch {
	case f.off && !f.encrypt.IsZero():
		return nil, usagef("--encrypt and --no-encrypt cannot be combined")
	case f.off || !f.encrypt.IsZero():
		return &f.encrypt.Encryption, nil
	}
	return nil, nil
}
