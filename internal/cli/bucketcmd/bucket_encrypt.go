package bucketcmd

import (
	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
)

// bucketEncryptionFlags are the flags of foci bucket create and set for the default encryption.
type bucketEncryptionFlags struct {
	encrypt command.EncryptFlag
	off     bool
}

func (f *bucketEncryptionFlags) add(c *cobra.Command) {
	f.encrypt.AddDefault(c)
	c.Flags().BoolVar(&f.off, "no-encrypt", false, "do not encrypt new objects, whatever the cluster's default; encrypted objects stay encrypted")
}

// setting returns the value for BucketSettings.Encryption.
func (f *bucketEncryptionFlags) setting() (*client.Encryption, error) {
	switch {
	case f.off && !f.encrypt.IsZero():
		return nil, command.Usagef("--encrypt and --no-encrypt cannot be combined")
	case f.off || !f.encrypt.IsZero():
		return &f.encrypt.Encryption, nil
	}
	return nil, nil
}
