package objectcmd

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/base/sharelink"
	"github.com/foci-store/foci/internal/cli/command"
)

func shareCommand(a *command.App) *cobra.Command {
	var expires, version, endpoint string
	c := &cobra.Command{
		Use:   "share KEY",
		Short: "Print a link that lets anyone download an object",
		Long: `Print a presigned S3 URL for the object KEY (bucket/key). Anyone who has the URL can download that
object, without a credential, until the link expires. A node that serves S3 signs the link. You need
the right to read the bucket.

The link reads the version that is current at each download, unless you give --version. It stops
working when your credential is revoked. A single link cannot be revoked.

The link's address is --endpoint, or else the node's setting s3.public_url, or else the address on
which its gateway listens. The signature covers the address, so you cannot edit it afterwards.

  # Share a file for one hour
  foci share docs/report.pdf
  # Share a file for a week, through a load balancer
  foci share docs/report.pdf --expires 7d --endpoint https://s3.example.org`,
	}
	c.Flags().StringVar(&expires, "expires", "1h", "`DURATION` for which the link is valid, such as 30m, 12h or 7d; at most 7d")
	c.Flags().StringVar(&version, "version", "", "share the version with this `ID` instead of the current one")
	c.Flags().StringVar(&endpoint, "endpoint", "", "`URL` at which the recipient reaches the S3 gateway")
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		name, err := command.ParseName(args[0])
		if err != nil {
			return err
		}
		o, err := shareOptions(c, expires, version, endpoint)
		if err != nil {
			return err
		}
		return guardedSession(c.Context(), a, r, name, reading(client.OpenOptions{VersionID: o.VersionID}), func(s *client.Session) error {
			link, err := s.Share(c.Context(), name, o)
			if err != nil {
				return err
			}
			for _, warning := range link.Warnings {
				a.Message("%s", warning)
			}
			return a.Print(link, func() error { return a.Line("%s", link.URL) })
		})
	})
}

// shareOptions validates the flags of foci share. An empty value is an error, because it usually comes from
// an unset variable.
func shareOptions(c *cobra.Command, expires, version, endpoint string) (o client.ShareOptions, err error) {
	if o.Expires, err = parseExpiry(expires); err != nil {
		return o, err
	}
	if c.Flags().Changed("version") {
		if o.VersionID, err = client.ParseVersionID(version); err != nil {
			return o, command.Usagef("--version: %v", err)
		}
	}
	if o.Endpoint = endpoint; c.Flags().Changed("endpoint") {
		if _, err := sharelink.ParseEndpoint(endpoint); err != nil {
			return o, command.Usagef("--endpoint: %v", err)
		}
	}
	return o, nil
}

// parseExpiry parses the value of --expires.
func parseExpiry(text string) (time.Duration, error) {
	d, err := display.ParseDuration(text)
	if err != nil {
		return 0, command.Usagef("--expires %.80q: want a duration like 30m, 12h or 7d, and at most 7 days", text)
	}
	if err := sharelink.CheckExpiry(d); err != nil {
		return 0, command.Usagef("--expires %s: %v", text, err)
	}
	return d, nil
}
