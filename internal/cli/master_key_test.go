//go:build unix

package cli_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func writeKeyFiles(t *testing.T, text []byte, paths ...string) {
	t.Helper()
	for _, path := range paths {
		// A node that reloads its keys must never see a partial file.
		clitest.WriteFile(t, path+".new", text)
		if err := os.Rename(path+".new", path); err != nil {
			t.Fatal(err)
		}
	}
}

func TestKeyCreate(t *testing.T) {
	t.Chdir(t.TempDir())
	const file = "--master-key-file=master.key"
	clitest.WantOutput(t, false, "no key named default", "master-key", "create", "--next", file)
	clitest.WantOutput(t, true, "master key default with fingerprint", "master-key", "create", file)
	clitest.SameFromEveryEditor(t, "master.key", func() (any, error) {
		m, err := node.ReadMasterKeys("master.key")
		return m.List(), err
	})
	if err := errors.Join(os.Chmod("master.key", 0o640), os.Rename("master.key", "real"), os.Symlink("real", "master.key")); err != nil {
		t.Fatal(err)
	}
	clitest.WantOutput(t, false, "already has a key named default", "master-key", "create", file)
	clitest.WantOutput(t, false, "lowercase", "master-key", "create", "Two Words", file)
	clitest.WantOutput(t, true, `"name":"payroll"`, "master-key", "create", "payroll", "--json", file)
	m, err := node.ReadMasterKeys("real")
	if info, _ := os.Stat("real"); err != nil || len(m.List()) != 2 || info.Mode() != 0o640 {
		t.Errorf("the link's target has keys %v and mode %v: %v", m.List(), info.Mode(), err)
	}
	damaged := append(clitest.ReadFile(t, "real"), "x"...)
	writeKeyFiles(t, damaged, "real")
	clitest.WantOutput(t, false, `line \d+ of the master key file`, "master-key", "create", "third", file)
	if !bytes.Equal(clitest.ReadFile(t, "real"), damaged) {
		t.Error("a file that could not be read was changed")
	}
}

// awaitSameLayout waits until every node has the newest layout of any node.
func awaitSameLayout(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	testwait.Until(t, time.Minute, "one layout", func() error {
		for _, n := range c.Nodes {
			if n.Layout().Epoch != c.Nodes[0].Layout().Epoch {
				return errors.New("the epochs differ")
			}
		}
		return nil
	})
}

// restartNodes restarts one node after another, and waits until all nodes are linked.
func restartNodes(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	for i := range c.Nodes {
		if err := errors.Join(c.Stop(i), c.Start(i)); err != nil {
			t.Fatal(err)
		}
	}
	testwait.Until(t, time.Minute, "all links", func() error {
		for _, n := range c.Nodes {
			for _, r := range n.Peer().KeyReports(t.Context(), c.Layout.Nodes) {
				if r.Err != nil {
					return r.Err
				}
			}
		}
		return nil
	})
}

func TestMasterKeyRotation(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir, old := t.TempDir(), keyring.NewFile(keyring.Default)
		paths := []string{filepath.Join(dir, "n1.key"), filepath.Join(dir, "n2.key"), filepath.Join(dir, "n3.key")}
		writeKeyFiles(t, old, paths...)
		c := clitest.StartNodes(t, 3, func(i int, cfg *node.Config) { cfg.MasterKeys, cfg.MasterKeyFile = nil, paths[i] })
		clitest.WantOutput(t, true, `default +\w+ +unused +n1,n2,n3 +-`, "master-key", "ls")
		clitest.WantOutput(t, false, "nothing to rotate", "master-key", "rotate")
		clitest.MustRun(t, "put", "photos/plain", os.DevNull)
		clitest.WantOutput(t, true, "encryption master key default", "bucket", "set", "photos", "--encrypt")
		clitest.MustRun(t, "put", "photos/before", paths[0])
		awaitSameLayout(t, c)
		first := c.Nodes[0].Layout().DataKeys[0]
		secret, err := c.Nodes[0].Keys().ByID(first.ID)
		if err != nil {
			t.Fatal(err)
		}

		clitest.MustRun(t, "master-key", "create", "--next", "--master-key-file", paths[0])
		both := clitest.ReadFile(t, paths[0])
		onlyNew := bytes.Replace(both, old[bytes.Index(old, []byte("\ndefault "))+1:], nil, 1)
		clitest.WantOutput(t, true, `in use +n1,n2,n3 +-\n.* next +n1 +n2,n3`, "master-key", "ls")
		clitest.WantOutput(t, false, "different keys of this name", "master-key", "rotate")
		writeKeyFiles(t, both, paths[1])
		writeKeyFiles(t, onlyNew, paths[2]) // The old generation is deleted too early.
		clitest.WantOutput(t, false, "node n3 cannot use its master key file", "master-key", "rotate")
		clitest.WantOutput(t, false, "(?s)n3.*lacks key \"default\"", "doctor")
		writeKeyFiles(t, both, paths[2])
		if err := c.Stop(2); err != nil {
			t.Fatal(err)
		}
		clitest.WantOutput(t, false, "did not report their keys: n3", "master-key", "rotate")
		restartNodes(t, c)
		clitest.WantOutput(t, true, "rotated to fingerprint", "master-key", "rotate")
		clitest.WantOutput(t, true, "already uses its newest generation", "master-key", "rotate")
		clitest.WantOutput(t, true, first.Master.String()+" +old", "master-key", "ls")
		awaitSameLayout(t, c)

		writeKeyFiles(t, onlyNew, paths...)
		restartNodes(t, c)
		for _, n := range c.Nodes {
			got, err := n.Keys().ByID(first.ID)
			current, _, currentErr := n.Keys().Current(keyring.Default)
			if err != nil || currentErr != nil || !bytes.Equal(got.Bytes(), secret.Bytes()) || current == first.ID || len(n.Layout().DataKeys) != 2 {
				t.Fatalf("after the rotation: %v, %v; current data key %v of %d", err, currentErr, current, len(n.Layout().DataKeys))
			}
		}
		if out, _ := clitest.MustRun(t, "get", "photos/before"); out != string(old) {
			t.Error("an object from before the rotation has changed")
		}

		writeKeyFiles(t, keyring.NewFile(keyring.Default), paths[1])
		restartNodes(t, c)
		clitest.WantOutput(t, false, "(?s)n2.*cannot read or write some encrypted objects.*a different key", "doctor")
		writeKeyFiles(t, onlyNew, paths[1])
		testwait.Until(t, time.Minute, "the reload of the corrected file", c.Nodes[1].Keys().Check)
	})
}

func TestBucketEncryptionFlags(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clitest.StartNodes(t, 1, nil)
		clitest.WantOutput(t, false, "absent", "bucket", "create", "photos", "--encrypt=absent")
		clitest.WantOutput(t, false, "absent", "fs", "create", "home", "--encrypt=absent")
		clitest.WantOutput(t, false, "--wait=false", "bucket", "create", "photos", "--encrypt", "--wait=false")
		clitest.MustRun(t, "bucket", "create", "photos", "--encrypt", "--dry-run")
		if epoch := c.Nodes[0].Layout().Epoch; epoch != 1 {
			t.Fatalf("refused commands and a dry run led to epoch %d", epoch)
		}
		clitest.MustRun(t, "bucket", "create", "photos", "--encrypt=payroll", "--versions=2")
		clitest.MustRun(t, "fs", "create", "home", "--encrypt")
		clitest.WantOutput(t, true, `(?s)ENCRYPTION.*\nhome [^\n]* default\b[^\n]*\nphotos [^\n]* payroll\b`, "bucket", "ls")
		clitest.WantOutput(t, true, "encryption +master key payroll", "bucket", "stat", "photos")
		clitest.WantOutput(t, false, "cannot be combined", "bucket", "set", "photos", "--encrypt", "--no-encrypt")
		clitest.WantOutput(t, true, "encryption none", "bucket", "set", "photos", "--no-encrypt")
		clitest.MustRun(t, "bucket", "set", "photos", "--encrypt")
		clitest.MustRun(t, "bucket", "rm", "photos")
		clitest.MustRun(t, "bucket", "create", "photos", "--versions=2")
		clitest.WantOutput(t, true, "encryption +none", "bucket", "stat", "photos")
	})
}
