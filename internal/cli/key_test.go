//go:build unix

package cli

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// wantOutput runs a command, and checks whether it succeeds and that its output matches a pattern. No output
// may contain a key.
func wantOutput(t *testing.T, succeeds bool, pattern string, args ...string) {
	t.Helper()
	status, stdout, stderr := fociCommand(t, args...)
	out := stdout + stderr
	if (status == statusDone) != succeeds || !regexp.MustCompile(pattern).MatchString(out) || regexp.MustCompile("[0-9a-f]{64}").MatchString(out) {
		t.Fatalf("foci %q: status %d, want success %t and %q, without a key:\n%s", args, status, succeeds, pattern, out)
	}
}

func readKeyFile(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func writeKeyFiles(t *testing.T, text []byte, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if err := replaceSecret(path, text); err != nil {
			t.Fatal(err)
		}
	}
}

func TestKeyCreate(t *testing.T) {
	t.Chdir(t.TempDir())
	const file = "--master-key-file=master.key"
	wantOutput(t, false, "no key named default", "key", "create", "--next", file)
	wantOutput(t, true, "master key default with fingerprint", "key", "create", file)
	sameFromEveryEditor(t, "master.key", func() (any, error) {
		m, err := node.ReadMasterKeys("master.key")
		return m.List(), err
	})
	if err := errors.Join(os.Chmod("master.key", 0o640), os.Rename("master.key", "real"), os.Symlink("real", "master.key")); err != nil {
		t.Fatal(err)
	}
	wantOutput(t, false, "already has a key named default", "key", "create", file)
	wantOutput(t, false, "lowercase", "key", "create", "Two Words", file)
	wantOutput(t, true, `"name":"payroll"`, "key", "create", "payroll", "--json", file)
	m, err := node.ReadMasterKeys("real")
	if info, _ := os.Stat("real"); err != nil || len(m.List()) != 2 || info.Mode() != 0o640 {
		t.Errorf("the link's target has keys %v and mode %v: %v", m.List(), info.Mode(), err)
	}
	damaged := append(readKeyFile(t, "real"), "x"...)
	writeKeyFiles(t, damaged, "real")
	wantOutput(t, false, `line \d+ of the master key file`, "key", "create", "third", file)
	if !bytes.Equal(readKeyFile(t, "real"), damaged) {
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
	t.Chdir(t.TempDir())
	paths, old := []string{"n1.key", "n2.key", "n3.key"}, keyring.NewFile(keyring.Default)
	writeKeyFiles(t, old, paths...)
	c := startNodes(t, 3, func(i int, cfg *node.Config) { cfg.MasterKeys, cfg.MasterKeyFile = nil, paths[i] })
	wantOutput(t, true, `default +\w+ +unused +n1,n2,n3 +-`, "key", "ls")
	wantOutput(t, false, "nothing to rotate", "key", "rotate")
	mustRun(t, "put", "photos/plain", os.DevNull)
	wantOutput(t, true, "encryption master key default", "bucket", "set", "photos", "--encrypt")
	mustRun(t, "put", "photos/before", "n1.key")
	awaitSameLayout(t, c)
	first := c.Nodes[0].Layout().DataKeys[0]
	secret, err := c.Nodes[0].Keys().ByID(first.ID)
	if err != nil {
		t.Fatal(err)
	}

	mustRun(t, "key", "create", "--next", "--master-key-file", paths[0])
	both := readKeyFile(t, paths[0])
	onlyNew := bytes.Replace(both, old[bytes.Index(old, []byte("\ndefault "))+1:], nil, 1)
	wantOutput(t, true, `in use +n1,n2,n3 +-\n.* next +n1 +n2,n3`, "key", "ls")
	wantOutput(t, false, "different keys of this name", "key", "rotate")
	writeKeyFiles(t, both, paths[1])
	writeKeyFiles(t, onlyNew, paths[2]) // The old generation is deleted too early.
	wantOutput(t, false, "node n3 cannot use its master key file", "key", "rotate")
	wantOutput(t, false, "(?s)n3.*lacks key \"default\"", "doctor")
	writeKeyFiles(t, both, paths[2])
	if err := c.Stop(2); err != nil {
		t.Fatal(err)
	}
	wantOutput(t, false, "did not report their keys: n3", "key", "rotate")
	restartNodes(t, c)
	wantOutput(t, true, "rotated to fingerprint", "key", "rotate")
	wantOutput(t, true, "already uses its newest generation", "key", "rotate")
	wantOutput(t, true, first.Master.String()+" +old", "key", "ls")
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
	if out, _ := mustRun(t, "get", "photos/before"); out != string(old) {
		t.Error("an object from before the rotation has changed")
	}

	writeKeyFiles(t, keyring.NewFile(keyring.Default), paths[1])
	restartNodes(t, c)
	wantOutput(t, false, "(?s)n2.*cannot read or write some encrypted objects.*a different key", "doctor")
	writeKeyFiles(t, onlyNew, paths[1])
	testwait.Until(t, time.Minute, "the reload of the corrected file", c.Nodes[1].Keys().Check)
}

func TestRunningNodeGetsAMasterKey(t *testing.T) {
	n := serveAudited(t)
	wantOutput(t, true, "no node has a master key", "key", "ls")
	path := filepath.Join(t.TempDir(), "master.key")
	initial := readKeyFile(t, "master.key") // from foci init
	writeKeyFiles(t, initial, path)
	config := append(readKeyFile(t, "foci.toml"), "[encryption]\nmaster_key_file = '"+path+"'\n"...)
	if err := errors.Join(os.WriteFile("foci.toml", config, 0o600), syscall.Kill(os.Getpid(), syscall.SIGHUP)); err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, time.Minute, "the reload", func() error {
		if out, _ := mustRun(t, "key", "ls"); !strings.Contains(out, "unused") {
			return errors.New(out)
		}
		return nil
	})
	mustRun(t, "put", "photos/a", "nodes.toml", "--encrypt", "--credential", "client.credential")
	mustRun(t, "key", "create", "--next", "--master-key-file", path)
	wantOutput(t, false, "admin", "key", "rotate", "--credential", "client.credential")
	mustRun(t, "key", "rotate")
	n.stop()
	text, _ := auditLines(t, filepath.Join("audit", "changes.log"))
	for _, action := range []string{"key.reload", "key.first_use", "key.rotate"} {
		if !strings.Contains(text, `"action":"`+action+`"`) {
			t.Errorf("the audit log lacks %s:\n%s", action, text)
		}
	}
	if strings.Contains(text, string(initial[len(initial)-33:len(initial)-1])) {
		t.Error("the audit log contains the master key")
	}
}

func TestBucketEncryptionFlags(t *testing.T) {
	c := startNodes(t, 1, nil)
	wantOutput(t, false, "absent", "bucket", "create", "photos", "--encrypt=absent")
	wantOutput(t, false, "absent", "fs", "create", "home", "--encrypt=absent")
	wantOutput(t, false, "--wait=false", "bucket", "create", "photos", "--encrypt", "--wait=false")
	mustRun(t, "bucket", "create", "photos", "--encrypt", "--dry-run")
	if epoch := c.Nodes[0].Layout().Epoch; epoch != 1 {
		t.Fatalf("refused commands and a dry run led to epoch %d", epoch)
	}
	mustRun(t, "bucket", "create", "photos", "--encrypt=payroll", "--versions=2")
	mustRun(t, "fs", "create", "home", "--encrypt")
	wantOutput(t, true, `(?s)ENCRYPTION.*\nhome [^\n]* default\b[^\n]*\nphotos [^\n]* payroll\b`, "bucket", "ls")
	wantOutput(t, true, "encryption +master key payroll", "bucket", "stat", "photos")
	wantOutput(t, false, "cannot be combined", "bucket", "set", "photos", "--encrypt", "--no-encrypt")
	wantOutput(t, true, "encryption none", "bucket", "set", "photos", "--no-encrypt")
	mustRun(t, "bucket", "set", "photos", "--encrypt")
	mustRun(t, "bucket", "rm", "photos")
	mustRun(t, "bucket", "create", "photos", "--versions=2")
	wantOutput(t, true, "encryption +none", "bucket", "stat", "photos")
}
