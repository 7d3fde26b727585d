package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/recoverykey"
	"github.com/foci-store/foci/internal/remote/recovery"
	"github.com/foci-store/foci/internal/server/container"
	"github.com/foci-store/foci/internal/server/credential"
)

const recoveryKeyEnv = "FOCI_RECOVERY_KEY"

// recoveryKeyFlag is the flag --recovery-key.
type recoveryKeyFlag struct {
	path    string
	command *cobra.Command
}

func (f *recoveryKeyFlag) add(c *cobra.Command) {
	f.command = c
	c.Flags().StringVar(&f.path, "recovery-key", "", "`file` with the recovery key (default $"+recoveryKeyEnv+")")
}

// load returns nil if neither the flag nor the variable names a file, or if the command lacks the flag.
func (f *recoveryKeyFlag) load(a *command.App) (*recoverykey.Key, error) {
	if f.command == nil {
		return nil, nil
	}
	if f.path == "" && f.command.Flags().Changed("recovery-key") {
		return nil, command.Usagef("--recovery-key is empty: want the path of your copy of %s", recoverykey.File)
	}
	path := cmp.Or(f.path, a.Host().Getenv(recoveryKeyEnv))
	if path == "" {
		return nil, nil
	}
	return loadRecoveryKey(path)
}

func loadRecoveryKey(path string) (*recoverykey.Key, error) {
	if strings.Contains(strings.ToUpper(path), "AGE-SECRET-KEY-") { // The error from loading the file would print the key.
		return nil, command.Usagef("give the path of a file with the recovery key, not the key itself")
	}
	return recoverykey.Load(path)
}

const recoveryKeyHelp = `The recovery key opens the cluster's encrypted backups. Each backup also holds the cluster key and the
master keys, sealed to the recovery key, so a restore needs no other key of the cluster.

The first start of a cluster writes the key to the file recovery.key, beside cluster.key. Copy that file
to a safe place away from the server, such as a password manager. The nodes keep only the key's public
half, so nobody can recover a lost key. No encrypted backup begins until you have confirmed your copy.

  # Confirm that you have a copy of the key
  foci recovery-key confirm
  # Give a cluster from an earlier release its first recovery key, on a node
  foci recovery-key create`

func recoveryKeyCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use: "recovery-key", Short: "Create and confirm the key that opens encrypted backups", Long: recoveryKeyHelp,
	}, recoveryKeyConfirm(a), recoveryKeyCreate(a), recoveryKeyShow(a))
}

// describeRecoveryKey returns the rows of the startup message that ask the owner to save an unconfirmed recovery key
// from dir.
func describeRecoveryKey(l *layout.Snapshot, dir string) [][2]string {
	path := filepath.Join(dir, recoverykey.File)
	if l == nil || l.Recovery == nil || l.Recovery.Confirmed || !exists(path) {
		return nil
	}
	return [][2]string{{"backups", "copy " + path + " to a safe place away from this machine, and run foci recovery-key confirm"}}
}

// printRecoveryKey prints a message, or the key's state as JSON. The argument file is empty unless the command has written a
// key file.
func printRecoveryKey(a *command.App, cl *client.Client, file, message string) error {
	result := struct {
		State     recovery.State `json:"state"`
		PublicKey string         `json:"public_key,omitempty"`
		File      string         `json:"file,omitempty"`
	}{recovery.StateOf(cl), recovery.Recipient(cl), file}
	return a.Print(result, func() error { return a.Line("%s", message) })
}

func recoveryKeyShow(a *command.App) *cobra.Command {
	c := &cobra.Command{Use: "show", Short: "Show the public half of the key, and whether the key is confirmed", Long: `Show the beginning of the recovery key's public half, which the key's file names in a comment. --json
prints the complete public half.

  # Find out which of your files has the present key
  foci recovery-key show`}
	return a.QueryCommand(c, func(_ context.Context, cl *client.Client) error {
		message := "the cluster has no recovery key; run foci recovery-key create on a node"
		key := "the recovery key with the public key " + recoverykey.Abbreviate(recovery.Recipient(cl))
		switch recovery.StateOf(cl) {
		case recovery.Unconfirmed:
			message = key + " is not confirmed; run foci recovery-key confirm"
		case recovery.Confirmed:
			message = key + " is confirmed"
		}
		return printRecoveryKey(a, cl, "", command.Printable(message))
	})
}

func recoveryKeyConfirm(a *command.App) *cobra.Command {
	var file recoveryKeyFlag
	c := &cobra.Command{
		Use: "confirm [ENDING]", Short: "Prove that you have a copy of the key", Args: command.UsageArgs(cobra.MaximumNArgs(1)),
		Long: `Enter the last 8 characters of the recovery key, to allow encrypted backups. Read them from your copy,
not from the server's file, which a fire would destroy together with the data. Repeat the command at any
time to test a copy.

  # Enter the characters at a prompt
  foci recovery-key confirm
  # Check a copy of the file, for example in a script
  foci recovery-key confirm --recovery-key /media/usb/recovery.key`,
	}
	file.add(c)
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		ending, err := readEnding(c.Context(), a, &file, args)
		if err != nil {
			return err
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			if err := recovery.Confirm(ctx, cl, ending); err != nil {
				return err
			}
			return printRecoveryKey(a, cl, "", "the recovery key is confirmed; keep your copy safe, because the nodes cannot recover the key")
		})
	})
}

// readEnding returns the last characters of the recovery key from the argument, the key's file or a prompt.
func readEnding(ctx context.Context, a *command.App, file *recoveryKeyFlag, args []string) (string, error) {
	if len(args) > 0 && file.path != "" {
		return "", command.Usagef("give either ENDING or --recovery-key")
	}
	if len(args) > 0 {
		return args[0], nil
	}
	key, err := file.load(a)
	switch {
	case err != nil:
		return "", err
	case key != nil:
		return key.Ending(), nil
	case !a.Interactive():
		return "", command.Usagef("give the last %d characters of the recovery key as the argument, or your copy of its file with --recovery-key", recoverykey.EndingLength)
	}
	answers, err := a.AskHidden(ctx, fmt.Sprintf("Last %d characters of your copy of the recovery key", recoverykey.EndingLength))
	if err != nil {
		return "", err
	}
	return answers[0], nil
}

const recoveryKeyCreateHelp = `Set the cluster's recovery key. The command needs the file cluster.key, so run it on a node, as root or as
the node's user. A credential alone cannot set the key.

After a replacement, backups stop until you confirm the new key. The new key opens a repository from that
repository's next backup on, so keep the old key until then. The old key still opens the existing
repositories. If the old key may have been stolen, replace it, rotate the cluster key and the master keys,
replace the recovery key once more, and back up to a new location.

  # Create the first recovery key of a cluster from an earlier release
  foci recovery-key create
  # Replace a lost key
  foci recovery-key create --replace
  # Use a key from age-keygen -pq, or another cluster's key to continue its repository
  foci recovery-key create --replace --from /media/usb/recovery.key`

// recoveryKeyFlags are the flags of foci recovery-key create.
type recoveryKeyFlags struct {
	command.Remote
	clusterKey, from, out string
	replace               bool
}

func recoveryKeyCreate(a *command.App) *cobra.Command {
	var f recoveryKeyFlags
	c := &cobra.Command{Use: "create", Short: "Create or replace the key, on a node", Long: recoveryKeyCreateHelp, Args: command.UsageArgs(cobra.NoArgs)}
	c.RunE = func(c *cobra.Command, _ []string) error {
		for _, name := range []string{"key", "from", "out"} {
			if c.Flags().Changed(name) && c.Flag(name).Value.String() == "" {
				return command.Usagef("--%s is empty: want the path of a file", name)
			}
		}
		if f.from != "" && f.out != "" {
			return command.Usagef("--from creates no key, so it cannot be combined with --out")
		}
		if f.out != "" && exists(f.out) {
			return command.Usagef("--out %s: the file exists", command.Printable(f.out))
		}
		if f.clusterKey == "" {
			dir, err := container.DefaultDir(a.Host())
			if err != nil {
				return err
			}
			f.clusterKey = filepath.Join(dir, credential.KeyFile)
		}
		if f.from != "" {
			return f.use(c.Context(), a)
		}
		return f.create(c.Context(), a)
	}
	c.Flags().StringVar(&f.clusterKey, "key", "", "the node's `file` with the cluster key (default: as for foci serve DISK)")
	c.Flags().StringVar(&f.from, "from", "", "use the recovery key in this `file` instead of a new key")
	c.Flags().StringVar(&f.out, "out", "", "write the new key to this `file` (default: "+recoverykey.File+" beside the cluster key)")
	c.Flags().BoolVar(&f.replace, "replace", false, "replace the cluster's present recovery key")
	f.Add(a, c)
	return c
}

func errHasRecoveryKey() error {
	return &foci.Error{Kind: foci.PreconditionFailed, Msg: "the cluster already has a recovery key", Fix: "see foci recovery-key show; to replace the key, add --replace"}
}

func (f *recoveryKeyFlags) create(ctx context.Context, a *command.App) error {
	return f.WithClient(ctx, func(ctx context.Context, cl *client.Client) error {
		was := recovery.StateOf(cl)
		if was != recovery.None && !f.replace {
			return errHasRecoveryKey()
		}
		path := cmp.Or(f.out, filepath.Join(filepath.Dir(f.clusterKey), recoverykey.File))
		if err := recovery.Create(ctx, cl, f.clusterKey, path); err != nil {
			return err
		}
		if was == recovery.Confirmed {
			a.Message("keep the old key until each repository has a new backup")
		}
		return printRecoveryKey(a, cl, path, "wrote the recovery key to "+command.Printable(path)+"; copy the file to a safe place away from the server, and run foci recovery-key confirm")
	})
}

func (f *recoveryKeyFlags) use(ctx context.Context, a *command.App) error {
	key, err := loadRecoveryKey(f.from)
	if err != nil {
		return err
	}
	return f.WithClient(ctx, func(ctx context.Context, cl *client.Client) error {
		if recovery.StateOf(cl) == recovery.Confirmed && recovery.Recipient(cl) != key.Recipient() && !f.replace {
			return errHasRecoveryKey()
		}
		if err := recovery.Use(ctx, cl, f.clusterKey, key); err != nil {
			return err
		}
		return printRecoveryKey(a, cl, "", "the key in "+command.Printable(f.from)+" is the cluster's confirmed recovery key")
	})
}
