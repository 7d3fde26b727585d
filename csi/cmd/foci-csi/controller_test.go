//go:build linux

package main

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/csi/internal/grant"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/authtest"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/transport/auth"
)

func TestSeparateAuthority(t *testing.T) {
	ca, err := auth.NewAuthority("test", time.Now())
	must(t, err)
	x := &fixture{dir: t.TempDir()}
	x.cluster, err = testcluster.New(testcluster.Config{Dir: t.TempDir(), Tables: testcluster.Nodes(1), Groups: 1, Change: func(i int, c *node.Config) {
		c.Auth = authtest.Node(t, ca, c.Layout.Nodes[i].ID, t.TempDir())
	}})
	must(t, err)
	t.Cleanup(func() { must(t, x.cluster.Close()) })
	caKey, err := ca.Key()
	must(t, errors.Join(err, os.WriteFile(x.path("ca.pem"), ca.Cert(), 0o600), os.WriteFile(x.path("ca.key"), caKey, 0o600)))

	ctx, stop := context.WithCancel(t.Context())
	root, ended := newRoot(), make(chan error, 1)
	root.SetArgs([]string{"controller", "--socket", x.path("s"), "--remote", x.cluster.Addrs[0], "--ca", x.path("ca.pem"), "--ca-key", x.path("ca.key")})
	go func() { ended <- root.ExecuteContext(ctx) }()
	defer func() {
		stop()
		must(t, <-ended)
	}()
	x.ControllerClient = csi.NewControllerClient(connect(t, x.path("s")))

	key, err := grant.LoadNodeKey(x.path("node.key"))
	must(t, err)
	id := x.create(t, claim(mib, nil))
	granted, err := x.ControllerPublishVolume(ctx, &csi.ControllerPublishVolumeRequest{VolumeId: id, NodeId: key.NodeID("a"), VolumeCapability: capability()})
	must(t, err)
	credential, err := key.Open(id, granted.PublishContext["grant"])
	must(t, errors.Join(err, os.WriteFile(x.path("credential"), credential, 0o600)))
	fsys, err := focifs.Open(ctx, x.dial(t, x.path("credential")), id, focifs.Options{})
	must(t, err)
	must(t, errors.Join(fsys.WriteFile("file", []byte("text"), 0o644), fsys.Close()))
}
