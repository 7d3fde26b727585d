package clustercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cli/command"
)

const layoutCompressionHelp = `Set the compression of new buckets and file systems to on, off or all. Without SETTING, the command
shows the default. The default applies unless the request for a new bucket has its own setting.

With "on", encrypted data is not compressed, because compressed lengths reveal something about the
content. With "all", encrypted data is compressed too, unless it uses a customer's key.

Existing buckets without any setting of their own follow the default too. File systems, and buckets
with a setting such as versioning, do not change. Change them with foci bucket set --compress.

Changing the default needs an administrator credential.

  # Compress new buckets and file systems
  foci layout compression on
  # Show the default
  foci layout compression
  # Stop compressing new buckets and file systems
  foci layout compression off`

func layoutCompression(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "compression [SETTING]",
		Short: "Show or set the compression of new buckets",
		Long:  layoutCompressionHelp,
	}
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, args []string) (err error) {
		var setting client.Compression
		if len(args) > 0 {
			if setting, err = client.ParseCompression(args[0]); err != nil {
				return command.Usage(err)
			}
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			ctx, cancel := context.WithTimeout(ctx, r.Timeout)
			defer cancel()
			if setting != "" {
				if err := bucketlayout.SetDefaultCompression(ctx, cl, setting, command.Invocation()); err != nil {
					return err
				}
			}
			now := cl.DefaultCompression()
			return a.Print(struct {
				DefaultCompression client.Compression `json:"default_compression"`
			}{now}, func() error { return printDefaultCompression(a, now) })
		})
	})
}

func printDefaultCompression(a *command.App, setting client.Compression) error {
	switch setting {
	case client.CompressionOn:
		return a.Line("new buckets are compressed, except for encrypted data")
	case client.CompressionAll:
		return a.Line("new buckets are compressed, including encrypted data")
	}
	return a.Line("new buckets are not compressed")
}
