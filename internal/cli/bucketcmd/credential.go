package bucketcmd

import (
	"crypto/rand"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/transport/auth"
)

func credentialCommand(a *command.App) *cobra.Command {
	var f credentialFlags
	c := &cobra.Command{
		Use:   "client-credential NAME --rights RIGHTS",
		Short: "Create a credential file for the CLI, a mount or a Go program",
		Long: `Create the file that --credential takes. S3 clients need a key pair instead; see foci user.

A credential is a certificate, signed with the cluster key or by the certificate authority (CA) from
foci init --tls. Nodes accept it without further configuration, but a client cannot join the cluster
as a member. It is valid for 90 days. The commands and the Go client renew the file while they are
connected.

--rights is required, because a credential cannot get rights later. It is a comma-separated list.
*=OPS applies to all buckets and BUCKET=OPS to one bucket, where OPS is r, w or rw. The right admin
allows cluster administration.

  # Sign a credential for two buckets with the cluster key
  foci client-credential app --key cluster.key --rights photos=r,music=rw --out app.credential
  # Sign a credential for all buckets with the CA
  foci client-credential app --ca ca.pem --ca-key ca.key --rights '*=rw' --out app.credential`,
		Args: command.UsageArgs(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error { return f.forClient(a, c, args[0]) },
	}
	f.addClientFlags(c)
	f.addCAFlags(c)
	c.Flags().StringVarP(&f.out, "out", "o", "", "output file, which must not exist (default: standard output)")
	return c
}

func accessKeyDerive(a *command.App) *cobra.Command {
	var f credentialFlags
	c := &cobra.Command{
		Use:   "derive NAME --key FILE --rights RIGHTS",
		Short: "Compute a key pair from the cluster key, without a running cluster",
		Long: `Print an S3 key pair that belongs to no user. The cluster does not store or list the pair, and the
pair does not expire. If the cluster is running, prefer foci user add.

To revoke the pair, run foci revocation add NAME, or replace the cluster key. The pair is also
rejected once its name has been given to a user.

  # Print a key pair that can only read one bucket
  foci access-key derive reader --key cluster.key --rights photos=r`,
		Args: command.UsageArgs(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			if f.key == "" {
				return command.Usagef("--key is missing: give the file with the cluster key")
			}
			return f.forS3(a, c, args[0])
		},
	}
	f.addClientFlags(c)
	return c
}

// NodeCertificateCommand builds foci node certificate.
func NodeCertificateCommand(a *command.App) *cobra.Command {
	var f credentialFlags
	c := &cobra.Command{
		Use:   "certificate NAME --id ID --ca FILE --ca-key FILE",
		Short: "Create the certificate of a node, in a cluster with its own CA",
		Long: `Write a node's certificate and private key to NAME.pem and NAME.key. Only a cluster from
foci init --tls needs this command. In other clusters, the nodes sign their own certificates.

foci node ls --json shows the ID of each node. A node that is not in the layout takes its ID from its
certificate, so use --id new for such a node.

  # Create the certificate of a new node d in keys/
  foci node certificate d --id new --ca ca.pem --ca-key ca.key --out keys`,
		Args: command.UsageArgs(cobra.ExactArgs(1)),
		RunE: func(_ *cobra.Command, args []string) error {
			if f.node == "" || f.ca == "" || f.caKey == "" {
				return command.Usagef("a node's certificate needs --id, --ca and --ca-key")
			}
			return f.forNode(a, args[0])
		},
	}
	f.addCAFlags(c)
	c.Flags().StringVar(&f.node, "id", "", `ID of the node; "new" generates an ID`)
	c.Flags().StringVarP(&f.out, "out", "o", "", "output directory (default: the current directory)")
	return c
}

// credentialFlags are the flags of the commands that use the cluster key or the CA.
type credentialFlags struct {
	key, ca, caKey, node, rights, out string
}

func (f *credentialFlags) addClientFlags(c *cobra.Command) {
	c.Flags().StringVar(&f.key, "key", "", "file with the cluster key")
	c.Flags().StringVar(&f.rights, "rights", "", "rights of the client (required)")
}

// clientRights parses --rights. The flag has no default, because the rights become a part of the credential or key pair.
func (f *credentialFlags) clientRights(c *cobra.Command) (rights.Rights, error) {
	if !c.Flags().Changed("rights") {
		return rights.Rights{}, command.Usagef("--rights is missing, and the client cannot get rights later: give --rights BUCKET=rw for one bucket, or --rights '*=rw' for all")
	}
	r, err := rights.Parse(f.rights)
	return r, command.Usage(err)
}

func (f *credentialFlags) addCAFlags(c *cobra.Command) {
	c.Flags().StringVar(&f.ca, "ca", "", "file with the CA certificate")
	c.Flags().StringVar(&f.caKey, "ca-key", "", "file with the CA private key")
}

// forClient writes the credential of a client.
func (f *credentialFlags) forClient(a *command.App, c *cobra.Command, name string) error {
	switch {
	case (f.key != "") == (f.ca != "" || f.caKey != ""):
		return command.Usagef("cannot sign the credential: give either --key, or --ca and --ca-key")
	case f.key == "" && (f.ca == "" || f.caKey == ""):
		return command.Usagef("certificates need both --ca and --ca-key")
	}
	if err := account.CheckNewName(name); err != nil {
		return command.Usage(err)
	}
	text, err := f.client(c, name)
	if err != nil {
		return err
	}
	if f.out == "" {
		_, err := a.Stdout.Write(text)
		return err
	}
	return credential.WriteNew("credential", filepath.Dir(f.out), []credential.File{{Name: filepath.Base(f.out), Text: text, Mode: 0o600}})
}

// forS3 prints the key pair of an S3 client.
func (f *credentialFlags) forS3(a *command.App, c *cobra.Command, name string) error {
	r, err := f.clientRights(c)
	if err != nil {
		return err
	}
	key, err := auth.LoadKey(files.OS(), f.key)
	if err != nil {
		return err
	}
	pair, err := account.NewPair(key, name, r)
	if err != nil {
		return command.Usage(err)
	}
	return printPair(a, pair)
}

// client returns the text of a client's credential.
func (f *credentialFlags) client(c *cobra.Command, name string) ([]byte, error) {
	r, err := f.clientRights(c)
	if err != nil {
		return nil, err
	}
	ca, err := f.authority()
	if err != nil {
		return nil, err
	}
	return ca.Client(name, r, time.Now())
}

func (f *credentialFlags) forNode(a *command.App, name string) error {
	id, err := f.id()
	if err != nil {
		return command.Usage(err)
	}
	ca, err := f.authority()
	if err != nil {
		return err
	}
	if err := auth.CheckName(name); err != nil {
		return command.Usage(err)
	}
	files, err := credential.ForNode(ca, id, name, name, time.Now())
	if err != nil {
		return err
	}
	dir := f.out
	if dir == "" {
		dir = "."
	}
	if err := credential.WriteNew("credential", dir, files); err != nil {
		return err
	}
	return PrintCreatedFiles(a, dir, files)
}

// id returns the node ID from the flags, or generates an ID for "new".
func (f *credentialFlags) id() (id foci.NodeID, err error) {
	if f.node == newNode {
		u, err := foci.NewUUID(rand.Reader)
		return foci.NodeID(u), err
	}
	return id, id.UnmarshalText([]byte(f.node))
}

// newNode is the value of --id that generates an ID.
const newNode = "new"

// authority returns the signing authority: the cluster key, or a separate authority.
func (f *credentialFlags) authority() (*auth.Authority, error) {
	if f.key == "" {
		return auth.LoadAuthority(files.OS(), f.ca, f.caKey)
	}
	key, err := auth.LoadKey(files.OS(), f.key)
	if err != nil {
		return nil, err
	}
	return key.Authority()
}

// PrintCreatedFiles lists the files that were created, and where each file is needed.
func PrintCreatedFiles(a *command.App, dir string, files []credential.File) error {
	made := struct {
		Dir   string            `json:"dir"`
		Files []credential.File `json:"files"`
	}{dir, files}
	return a.Print(made, func() error {
		rows := make([][]string, len(files))
		for i, f := range files {
			rows[i] = []string{filepath.Join(dir, f.Name), fmt.Sprintf("%04o", f.Mode), f.For}
		}
		return a.Table("FILE MODE FOR", rows)
	})
}
