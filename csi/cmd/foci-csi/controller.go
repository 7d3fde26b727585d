//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/csi/internal/driver"
	"github.com/foci-store/foci/csi/internal/provision"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	// dialTimeout limits one attempt to connect to the cluster, and dialPause is the time between two attempts.
	dialTimeout = 30 * time.Second
	dialPause   = 2 * time.Second
)

type controllerFlags struct {
	driverFlags
	clusterKey, caCert, caKey string
	static                    []string
}

func controllerCommand() *cobra.Command {
	var o controllerFlags
	c := &cobra.Command{
		Use: "controller", Short: "Manage volumes and snapshots, and grant volumes to nodes", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return o.run(c.Context()) },
	}
	o.add(c)
	f := c.Flags()
	f.StringVar(&o.clusterKey, "cluster-key", "", "file with the cluster key, which signs the credentials of the mounts")
	f.StringVar(&o.caCert, "ca", "", "ca.pem of a cluster that has a separate authority")
	f.StringVar(&o.caKey, "ca-key", "", "ca.key of a cluster that has a separate authority")
	f.StringArrayVar(&o.static, "static", nil, "existing file system that persistent volumes may name; repeatable")
	c.MarkFlagsRequiredTogether("ca", "ca-key")
	c.MarkFlagsMutuallyExclusive("cluster-key", "ca")
	c.MarkFlagsOneRequired("cluster-key", "ca")
	return c
}

// authority reads the signing key from its file.
func (o *controllerFlags) authority() (*auth.Authority, error) {
	if o.clusterKey == "" {
		return auth.LoadAuthority(files.OS(), o.caCert, o.caKey)
	}
	key, err := auth.LoadKey(files.OS(), o.clusterKey)
	if err != nil {
		return nil, err
	}
	return key.Authority()
}

func (o *controllerFlags) run(ctx context.Context) error {
	ca, err := o.authority()
	if err = errors.Join(err, o.check()); err != nil {
		return err
	}
	for _, name := range o.static {
		if err := foci.ValidateBucket(name); err != nil {
			return fmt.Errorf("--static: %w", err)
		}
	}
	cfg := client.Config{Remotes: o.remotes, Cluster: o.cluster, Credential: o.clusterKey, Logger: slog.Default()}
	if o.clusterKey == "" {
		dir, err := os.MkdirTemp("", "foci-csi")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		if cfg.Credential, err = issueOwnCredential(ca, dir); err != nil {
			return err
		}
	}
	c, err := dialPatiently(ctx, cfg)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // Kubernetes repeats the calls that fail.
	s := driver.NewServer(o.name)
	csi.RegisterControllerServer(s, &driver.Controller{Store: provision.New(c), Authority: o.authority, Static: o.static})
	return o.serve(ctx, s)
}

// issueOwnCredential writes the controller's credential to dir, where the client renews it.
func issueOwnCredential(ca *auth.Authority, dir string) (path string, err error) {
	credential, err := ca.Client("foci-csi", rights.Full(), time.Now())
	if err != nil {
		return "", err
	}
	path = filepath.Join(dir, "controller.credential")
	return path, files.OS().WriteSecret(path, credential)
}

// dialPatiently waits for a cluster that is still starting.
func dialPatiently(ctx context.Context, cfg client.Config) (*client.Client, error) {
	for {
		attempt, cancel := context.WithTimeout(ctx, dialTimeout)
		c, err := client.Dial(attempt, cfg)
		cancel()
		if kind := foci.KindOf(err); err == nil || kind == foci.Invalid || kind == foci.Denied {
			return c, err
		}
		slog.Warn("waiting for the cluster", "err", err.Error())
		if !wait.For(ctx, dialPause) {
			return nil, err
		}
	}
}
