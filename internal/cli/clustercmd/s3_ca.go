package clustercmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/server/s3ca"
)

const s3CAHelp = `Print the certificate that S3 clients must trust if the nodes issue their own certificates for HTTPS.
The file holds no secret. Copy it to each client, and set:

  aws, AWS SDKs   export AWS_CA_BUNDLE=/path/s3-ca.pem
  rclone          export RCLONE_CA_CERT=/path/s3-ca.pem, and unset AWS_CA_BUNDLE
  restic          restic --cacert /path/s3-ca.pem
  mc              mkdir -p ~/.mc/certs/CAs && cp s3-ca.pem ~/.mc/certs/CAs/
  curl            curl --cacert s3-ca.pem
  browsers        import the file as an authority for websites

After you add a name with foci serve --s3-name, copy the file again. If the cluster key was stolen or
lost, use --replace, which needs an administrator credential. Every client then needs the new file.

  # Save the file
  foci s3-ca > s3-ca.pem
  # Make the nodes create another authority
  foci s3-ca --replace`

func s3CACommand(a *command.App) *cobra.Command {
	var replaces bool
	c := &cobra.Command{Use: "s3-ca", Short: "Print the certificate that S3 clients must trust", Long: s3CAHelp, Args: command.UsageArgs(cobra.NoArgs)}
	c.Flags().BoolVar(&replaces, "replace", false, "discard the authority, so that the nodes create another; all S3 clients then need the new file")
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, _ []string) error {
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			authority := peer.Of(cl).Layout().Gateways.Authority
			if authority == nil {
				return &foci.Error{
					Kind: foci.NotFound, Msg: "the cluster has no authority for S3, because no node has needed a certificate",
					Fix: "start a node with --addr and --plain-http=false",
				}
			}
			if replaces {
				ctx, cancel := context.WithTimeout(ctx, r.Timeout)
				defer cancel()
				err := peer.Of(cl).ChangeSetting(ctx, &status.ChangeRequest{DropS3Authority: true, Why: command.Invocation()})
				if err == nil {
					a.Message("the nodes create a new authority within seconds; run foci s3-ca, and give its output to every S3 client")
				}
				return err
			}
			text := string(s3ca.PEM(authority))
			return a.Print(struct {
				Certificate string `json:"certificate"`
			}{text}, func() error {
				for line := range strings.SplitSeq(strings.TrimSpace(text), "\n") {
					if err := a.Line("%s", line); err != nil {
						return err
					}
				}
				return nil
			})
		})
	})
}
