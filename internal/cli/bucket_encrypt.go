package cli

import (
	"context"
	"fmt"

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

// createEncrypted creates a bucket and then gives it a default encryption, unless e is zero.
func createEncrypted(ctx context.Context, cl *client.Client, name string, o client.BucketOptions, e client.Encryption) error {
	if err := cl.CheckEncryption(ctx, e); err != nil {
		return err
	}
	if err := cl.CreateBucket(ctx, name, o); err != nil || e.IsZero() || o.DryRun {
		return err
	}
	if err := cl.SetBucket(ctx, name, client.BucketSettings{Encryption: &e, Why: o.Why}); err != nil {
		return fmt.Errorf("bucket %s was created, but setting its default encryption may have failed; run foci bucket set %s --encrypt=%s: %w", name, name, e.Key, err)
	}
	return nil
}
