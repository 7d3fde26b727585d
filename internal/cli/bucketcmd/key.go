package bucketcmd

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/vfs"
)

func keyCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "master-key",
		Short: "Create, list and rotate the master keys for encryption at rest",
		Long: `Every storage node reads the same master keys from a file outside its data directories
(master_key_file under [encryption] in foci.toml). foci up and foci init create that file with the
key "default". The names of further keys are the key IDs for SSE-KMS.

Keep a copy of the file in a safe place. Encrypted objects and their backups cannot be read without it.

  # Create the file for an existing cluster, then copy it to every node
  foci master-key create --master-key-file /etc/foci/master.key
  # Show which nodes have which keys
  foci master-key ls
  # Encrypt all new objects of a bucket
  foci bucket set photos --encrypt`,
	}, keyCreate(a), keyDefault(a), keyList(a), keyRotate(a))
}

// keyName returns the name that the optional argument gives.
func keyName(args []string) (string, error) {
	if len(args) == 0 {
		return keyring.Default, nil
	}
	return args[0], command.Usage(keyring.CheckName(args[0]))
}

func keyCreate(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "create [NAME] --master-key-file FILE",
		Short: "Add a random key to a master key file",
		Long: `Add a random key to a local master key file, and create the file if it does not exist. NAME defaults
to "default". The command never removes a key, prints no secret, and does not contact the cluster.

Run the command once, and copy the file to every node. The nodes reload the file when it changes.

  # Create a file with the key "default"
  foci master-key create --master-key-file /etc/foci/master.key
  # Add a key that S3 clients can name as an SSE-KMS key ID
  foci master-key create payroll --master-key-file /etc/foci/master.key
  # Add a new generation of "default", as the first step of a rotation
  foci master-key create --next --master-key-file /etc/foci/master.key`,
		Args: command.UsageArgs(cobra.MaximumNArgs(1)),
	}
	path := c.Flags().String("master-key-file", "", "the master key file to create or extend")
	next := c.Flags().Bool("next", false, "add a new generation of a key that the file already has")
	c.RunE = func(_ *cobra.Command, args []string) error {
		name, err := keyName(args)
		if err != nil {
			return err
		}
		if *path == "" {
			return command.Usagef("--master-key-file is missing: give the file to create or extend")
		}
		fingerprint, err := addMasterKey(*path, name, *next)
		if err != nil {
			return err
		}
		if *next {
			a.Message("copy the file to every node, then run: foci master-key rotate %s", name)
		} else {
			a.Message("copy the file to every node, and keep a copy in a safe place: encrypted data cannot be read without it")
		}
		return a.Print(report.KeyFingerprint{Name: name, Fingerprint: fingerprint.String()}, func() error {
			return a.Line("master key %s with fingerprint %v added to %s", name, fingerprint, *path)
		})
	}
	return c
}

// addMasterKey adds a random key at the top of a master key file, and returns the key's fingerprint.
func addMasterKey(path, name string, next bool) (keyring.ID, error) {
	text := keyring.NewFile(name)
	var old *keyring.Masters
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		if old, err = node.ReadMasterKeys(path); err != nil {
			return keyring.ID{}, err
		}
		if text, err = files.ReadTextFile(files.OS(), path, keyring.MaxFileSize); err != nil {
			return keyring.ID{}, err
		}
		text = keyring.Prepend(text, name)
	}
	switch _, exists := keyring.Newest(old.List(), name); {
	case exists && !next:
		return keyring.ID{}, &foci.Error{Kind: foci.Invalid, Where: path, Msg: "the file already has a key named " + name, Fix: "use another name, or add --next to start a rotation"}
	case next && !exists:
		return keyring.ID{}, &foci.Error{Kind: foci.Invalid, Where: path, Msg: "there is no key named " + name + " to rotate", Fix: "check the name and the path, or omit --next to create the key"}
	}
	all, err := keyring.Parse(text)
	if err != nil {
		return keyring.ID{}, err
	}
	if err := files.WriteSecretLike(path, path, text); err != nil {
		return keyring.ID{}, &foci.Error{Kind: foci.ReadOnly, Where: path, Msg: "cannot be written", Err: vfs.Cause(err)}
	}
	return all.List()[0].Fingerprint, nil
}

func keyList(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the master keys and the nodes that have them",
		Long: `List each generation of each master key with its fingerprint, which is not secret. STATE is one of:

  in use   stored data needs this generation, so every node must have it
  unused   nothing has been encrypted under this name yet
  next     this generation takes over with foci master-key rotate
  old      only backups from before a rotation may need this generation

  # Check that every node has a new key
  foci master-key ls`,
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, _ []string) error {
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error { return listKeys(ctx, a, cl) })
	})
}

func listKeys(ctx context.Context, a *command.App, cl *client.Client) error {
	keys, err := bucketlayout.MasterKeys(ctx, cl)
	if err != nil {
		return err
	}
	var rows [][]string
	names := func(list []string) string { return cmp.Or(strings.Join(list, ","), "-") }
	for _, k := range keys {
		rows = a.List(rows, k, []string{k.Name, k.Fingerprint, string(k.State), names(k.Nodes), names(k.Missing)})
	}
	switch {
	case len(keys) == 0:
		a.Message("no node has a master key; see foci help master-key")
	case len(keys[0].Unknown) > 0:
		a.Message("these nodes did not report their keys: %s", names(keys[0].Unknown))
	}
	if len(rows) == 0 {
		return nil
	}
	return a.Table("NAME FINGERPRINT STATE NODES MISSING", rows)
}

func keyDefault(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "default [NAME]",
		Short: "Encrypt the buckets by default",
		Long: `Encrypt the new objects of every bucket under the master key NAME, which defaults to "default". A bucket
keeps a key of its own, and foci bucket set --no-encrypt exempts a bucket. Stored objects do not change.
A cluster has this setting from the start if you gave its first node your own master key file.

  # Encrypt all buckets from now on
  foci master-key default
  # Encrypt only the buckets that have a key of their own
  foci master-key default --off`,
	}
	off := c.Flags().Bool("off", false, "stop encrypting by default")
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		name, err := keyName(args)
		result := "buckets are encrypted by default, under master key " + name
		switch {
		case err != nil:
			return err
		case *off && len(args) > 0:
			return command.Usagef("--off cannot be combined with the name of a key")
		case *off:
			name, result = "", "buckets are not encrypted by default"
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			if err := peer.Of(cl).SetBucket(ctx, &layout.BucketChange{Name: layout.DefaultBucket, Encryption: &name}, command.Invocation(), nil); err != nil {
				return err
			}
			return a.Print(map[string]string{"default_encryption": name}, func() error { return a.Line("%s", result) })
		})
	})
}

func keyRotate(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "rotate [NAME]",
		Short: "Switch to the newest generation of a master key",
		Long: `Make the cluster use the newest generation of a master key. NAME defaults to "default". The command
rewrites no object: it wraps the data keys with the new generation, and creates a data key for later
writes. It changes nothing unless every node is up and has the new generation. If the command is
interrupted, run it again.

Afterwards you can delete the old generation from the file. Keep a copy of it for as long as you keep
backups from before the rotation. This command needs an administrator credential.

  # Add a new generation to the file, and copy the file to every node
  foci master-key create --next --master-key-file /etc/foci/master.key
  # Switch to the new generation
  foci master-key rotate`,
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		name, err := keyName(args)
		if err != nil {
			return err
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error { return rotateKey(ctx, a, cl, name) })
	})
}

func rotateKey(ctx context.Context, a *command.App, cl *client.Client, name string) error {
	before, err := bucketlayout.MasterKeys(ctx, cl)
	if err != nil {
		return err
	}
	now, err := bucketlayout.RotateMasterKey(ctx, cl, name, command.Invocation())
	if err != nil {
		return err
	}
	changed := !slices.ContainsFunc(before, func(k bucketlayout.MasterKey) bool {
		return k.KeyFingerprint == now && k.State == bucketlayout.KeyInUse
	})
	result := struct {
		report.KeyFingerprint
		Changed bool `json:"changed"`
	}{now, changed}
	return a.Print(result, func() error {
		if !changed {
			a.Message("to rotate the key, first add a generation with foci master-key create --next, and copy the file to every node")
			return a.Line("master key %s already uses its newest generation, with fingerprint %s", name, now.Fingerprint)
		}
		return a.Line("master key %s rotated to fingerprint %s", name, now.Fingerprint)
	})
}
