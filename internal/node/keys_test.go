package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

func TestFirstUseNeedsTheRightToWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := guard(t)
		bucket := strings.Repeat("b", 63)
		for rights, want := range map[string]foci.Kind{"*=r": foci.Denied, "other=rw": foci.Denied, bucket + "=rw": foci.Invalid} {
			g.become(t, rights)
			_, err := call(t, g.link, &wire.Ask{What: wire.AskKey + bucket + "/" + strings.Repeat("k", keyring.MaxNameLen)})
			if foci.KindOf(err) != want || want == foci.Invalid && !strings.Contains(err.Error(), "has no master key of this name") {
				t.Errorf("rights %s: got %v, want an error of kind %v", rights, err, want)
			}
		}
	})
}

// The S3 gateway of a node uses the node's own peer, which has no link to the node.
func TestSingleNodeCreatesItsOwnDataKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(1), Groups: 1})
		if err := c.Nodes[0].Peer().RequireKey(t.Context(), "photos", keyring.Default); err != nil {
			t.Fatal(err)
		}
		if _, _, err := c.Nodes[0].Keys().Current(keyring.Default); err != nil {
			t.Error(err)
		}
	})
}

func TestUnsafeMasterKeyFileIsRefused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			at, link string // the file, and a symbolic link to it that the node is given
			mode     os.FileMode
			want     string
		}{
			"node directory":    {"n1/keys/master.key", "", 0o600, "inside the data directory"},
			"backend directory": {"disk/master.key", "", 0o600, "inside the data directory"},
			"link to inside":    {"n1/master.key", "link", 0o600, "inside the data directory"},
			"world-readable":    {"master.key", "", 0o644, "other users"},
			"link to outside":   {"n1-keys/master.key", "n1/link", 0o640, ""},
		} {
			dir := t.TempDir()
			path := filepath.Join(dir, c.at)
			cfg := testcluster.Config{Dir: dir, Tables: testcluster.Nodes(1), Groups: 1, Change: func(_ int, cfg *node.Config) {
				cfg.Backends, cfg.MasterKeyFile = []node.Backend{{Dir: filepath.Join(dir, "disk")}}, path
				if _, err := os.Stat(path); err != nil {
					cfg.MasterKeyFile = ""
				}
			}}
			cluster := testcluster.Start(t, cfg)
			err := errors.Join(cluster.Stop(0), os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, keyring.NewFile(keyring.Default), 0o600), os.Chmod(path, c.mode))
			if c.link != "" {
				err, path = errors.Join(err, os.Symlink(path, filepath.Join(dir, c.link))), filepath.Join(dir, c.link)
			}
			if err != nil {
				t.Fatal(err)
			}
			if err := cluster.Start(0); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: got %v, want %q", name, err, c.want)
			}
			if err := cluster.Close(); err != nil {
				t.Error(err)
			}
		}
	})
}
