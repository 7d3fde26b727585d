package objectcmd

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
)

// addEncryption defines --encrypt and --no-encrypt for a command that replaces objects.
func addEncryption(c *cobra.Command, r *command.Remote, noEncrypt *bool) {
	r.AddEncrypt(c)
	c.Flags().BoolVar(noEncrypt, "no-encrypt", false, "upload the content unencrypted, even if it replaces an encrypted object")
}

// checkEncryption validates the flags of [addEncryption] for a copy.
func checkEncryption(r *command.Remote, o *transfer.Options) error {
	switch {
	case !o.NoEncrypt:
		return r.CheckEncrypt(o.To)
	case !r.Encrypt.IsZero():
		return command.Usagef("--encrypt and --no-encrypt cannot be combined")
	case o.From.Remote || slices.ContainsFunc(o.More, func(p transfer.Place) bool { return p.Remote }):
		return command.Usagef("--no-encrypt applies only to uploads; a copy within the store keeps its encryption")
	}
	return nil
}
