//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"path/filepath"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/spf13/cobra"

	"github.com/foci-store/foci/csi/internal/driver"
	"github.com/foci-store/foci/csi/internal/grant"
	"github.com/foci-store/foci/csi/internal/mounter"
	"github.com/foci-store/foci/internal/base/release"
)

const (
	defaultStateDir = "/var/lib/foci-csi"
	stateDirHelp    = "directory on the Kubernetes node that the node service and the mount service share"
	// The names of the files in the state directory.
	mounterSocket = "mounter.sock"
	nodeKeyFile   = "node.key"
	publishedDir  = "published"
)

type nodeFlags struct {
	driverFlags
	node, stateDir, kubeletDir string
}

func nodeCommand() *cobra.Command {
	var o nodeFlags
	c := &cobra.Command{
		Use: "node", Short: "Serve the kubelet's requests on one Kubernetes node", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return o.run(c.Context()) },
	}
	o.add(c)
	f := c.Flags()
	f.StringVar(&o.node, "node-name", "", "name of this Kubernetes node")
	f.StringVar(&o.stateDir, "state-dir", defaultStateDir, stateDirHelp)
	f.StringVar(&o.kubeletDir, "kubelet-dir", "/var/lib/kubelet", "directory that contains all mount points")
	return c
}

func (o *nodeFlags) run(ctx context.Context) error {
	if err := o.check(); err != nil {
		return err
	}
	if o.node == "" {
		return errors.New("--node-name is missing: give the name of this Kubernetes node")
	}
	root, err := filepath.EvalSymlinks(o.kubeletDir)
	if err != nil || !filepath.IsAbs(root) {
		return fmt.Errorf("--kubelet-dir %q: want the absolute path of an existing directory", o.kubeletDir)
	}
	key, err := grant.LoadNodeKey(filepath.Join(o.stateDir, nodeKeyFile))
	if err != nil {
		return err
	}
	n := &driver.Node{
		Name: o.node, Key: key, Root: root, Driver: o.name,
		Mounter:      mounter.Client{Socket: filepath.Join(o.stateDir, mounterSocket)},
		Publications: driver.Publications(filepath.Join(o.stateDir, publishedDir)),
	}
	for _, remote := range o.remotes {
		n.Connection = append(n.Connection, "--remote="+remote)
	}
	if o.cluster != "" {
		n.Connection = append(n.Connection, "--cluster="+o.cluster)
	}
	s := driver.NewServer(o.name)
	csi.RegisterNodeServer(s, n)
	go n.KeepRepairing(ctx)
	return o.serve(ctx, s)
}

func mounterCommand() *cobra.Command {
	c := &cobra.Command{Use: "mounter", Short: "Run the mount processes of one Kubernetes node; stopping it ends all mounts", Args: cobra.NoArgs}
	stateDir := c.Flags().String("state-dir", defaultStateDir, stateDirHelp)
	foci := c.Flags().String("foci", "foci", "the foci program")
	c.RunE = func(c *cobra.Command, _ []string) error {
		program, err := exec.LookPath(*foci)
		if err != nil {
			return fmt.Errorf("--foci: %w", err)
		}
		s, err := mounter.NewService(program, *stateDir)
		if err != nil {
			return err
		}
		l, err := listen(filepath.Join(*stateDir, mounterSocket))
		if err != nil {
			return err
		}
		slog.Info("serving", "version", release.Version, "socket", l.Addr().String())
		return s.Serve(c.Context(), l)
	}
	return c
}
