package clustercmd

import (
	"context"
	"errors"
	"net"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/localcluster"
	"github.com/foci-store/foci/internal/console"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/server"
	"github.com/foci-store/foci/internal/transport/auth"
)

// defaultConsole is the address of the console, if its port is free.
const defaultConsole = "127.0.0.1:9001"

// consoleGrace is how long foci console may take to finish its requests and disconnect after a signal.
const consoleGrace = 10 * time.Second

func consoleCommand(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	var cfg console.Config
	var certFile, keyFile string
	c := &cobra.Command{
		Use:   "console",
		Short: "Serve a web console for the cluster, until Ctrl-C",
		Long: `Serve a web interface that shows the cluster's health, mesh and transactions, and manages its nodes,
buckets, objects and users. The command prints a link, and runs until Ctrl-C. With --json, it prints
{"event":"ready","url":…}.

The console is a client of the cluster and has exactly the rights of its credential. The link
contains an access token, which changes at every start. Anyone who has the link and can reach the
address has those rights too.

By default, the console listens on loopback, at port 9001 or at any free port if 9001 is taken. Any
address other than loopback requires --tls-cert and --tls-key. Browsers must then use a name or
address that the certificate lists.

  # Serve the console for the selected context
  foci console
  # Serve a console that has only the rights of another credential
  foci console --credential viewer.credential
  # Serve the console to other machines
  foci console --listen 0.0.0.0:9443 --tls-cert console.pem --tls-key console.key`,
		RunE: func(c *cobra.Command, _ []string) error {
			if (certFile == "") != (keyFile == "") {
				return command.Usagef("--tls-cert and --tls-key must be given together")
			}
			if err := console.CheckListen(cfg.Listen, certFile != ""); err != nil {
				return command.Usage(err)
			}
			if certFile != "" {
				cert, err := server.LoadKeyPair(certFile, keyFile)
				if err != nil {
					return foci.Errorf(foci.Invalid, "--tls-cert %s and --tls-key %s: %w", certFile, keyFile, err)
				}
				cfg.Certificate = &cert
			}
			return serveConsole(c.Context(), a, &r, cfg, !c.Flags().Changed("listen"))
		},
	}
	r.Add(a, c)
	c.Flags().StringVar(&cfg.Listen, "listen", defaultConsole, "host:port at which to serve the console; port 0 selects a free port")
	c.Flags().StringVar(&certFile, "tls-cert", "", "PEM file with the certificate chain for HTTPS")
	c.Flags().StringVar(&keyFile, "tls-key", "", "PEM file with the private key for HTTPS")
	return c
}

// consoleEvent is the output of foci console --json.
type consoleEvent struct {
	Event string `json:"event"`
	URL   string `json:"url"`
}

func serveConsole(ctx context.Context, a *command.App, r *command.Remote, cfg console.Config, anyPort bool) error {
	a.SetGrace(consoleGrace)
	if err := makeOutputPrivate(a); err != nil {
		return err
	}
	target, err := r.Config()
	if err != nil {
		return err
	}
	if cfg.Client, err = r.Dial(ctx); err != nil {
		return err
	}
	defer func() { _ = command.CloseClient(ctx, cfg.Client) }()
	cfg.Context = r.UsedContext.Name
	s, err := startConsole(cfg, target.Credential, anyPort)
	if err != nil {
		return err
	}
	if err = a.Print(consoleEvent{"ready", s.URL()}, func() error { return a.Line("Console: %s", s.URL()) }); err == nil {
		select {
		case <-ctx.Done():
		case <-s.Done():
		}
	}
	return errors.Join(err, s.Close())
}

// makeOutputPrivate restricts a redirected output file to its owner, because the output has secrets, such as the console's
// link. It fails if all users of the machine can still read the file.
func makeOutputPrivate(a *command.App) error {
	f, ok := a.Stdout.(*os.File)
	if !ok {
		return nil
	}
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	_ = f.Chmod(0o600) // Another user's file keeps its mode, and so does a file on Windows. The check below decides.
	exposure, err := files.Exposed(f, "FILE")
	if exposure == nil {
		return err
	}
	return &foci.Error{
		Kind: foci.Invalid, Where: "standard output", Fix: exposure.Fix,
		Msg: "other users can read the output file (" + exposure.Detail + "), and the output grants access to the cluster",
	}
}

// startConsole starts a console for a client that uses the given credential file. With anyPort, it
// uses a free port if it cannot listen at the configured port.
func startConsole(cfg console.Config, credential string, anyPort bool) (*console.Server, error) {
	cfg.Rights = rights.Full() // The cluster key has all rights, and so does any client of a cluster without a key.
	if credential != "" {
		c, err := auth.LoadCredential(files.OS(), credential, nil)
		if err != nil {
			return nil, err
		}
		if certs := c.Certificates(); certs != nil {
			cfg.Principal, cfg.Rights = certs.Name().Client, certs.Name().Rights
		}
	}
	s, err := console.Start(cfg)
	if _, cannotListen := errors.AsType[*net.OpError](err); cannotListen && anyPort {
		host, _, _ := net.SplitHostPort(cfg.Listen) // Start has validated the address.
		cfg.Listen = net.JoinHostPort(host, "0")
		return console.Start(cfg)
	}
	return s, err
}

// localConsole is the console of foci up.
type localConsole struct {
	listen string // listen is empty if the console is disabled.
	client *client.Client
	server *console.Server
}

// start starts the console of a local cluster that is ready, and returns its link. It returns "" if
// the console is disabled.
func (c *localConsole) start(ctx context.Context, l *localcluster.Spec, e localcluster.Event) (url string, err error) {
	if c.listen == "" {
		return "", nil
	}
	var target client.Config
	if l.Key {
		target.Credential = l.AdminCredential()
	}
	for _, n := range e.Nodes {
		target.Remotes = append(target.Remotes, n.Addr.HostPort())
	}
	ctx, cancel := context.WithTimeout(ctx, command.DefaultTimeout)
	defer cancel()
	if c.client, err = client.Dial(ctx, target); err != nil {
		return "", err
	}
	cfg := console.Config{Client: c.client, Context: e.Context, Listen: c.listen}
	if len(e.Nodes) > 0 && e.Nodes[0].S3 != "" { // Only the first node serves S3.
		cfg.S3 = s3URL(&e.Nodes[0])
	}
	if c.server, err = startConsole(cfg, target.Credential, true); err != nil {
		return "", err
	}
	return c.server.URL(), nil
}

func (c *localConsole) close(ctx context.Context) (err error) {
	if c.server != nil {
		err = c.server.Close()
	}
	if c.client != nil {
		_ = command.CloseClient(ctx, c.client)
	}
	return err
}
