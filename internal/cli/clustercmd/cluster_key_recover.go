package clustercmd

import (
	"context"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/cryptrepo"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/transport/auth"
)

const clusterKeyRecoverHelp = `Make the stored secrets of users, providers and destinations usable again, with the keys of a former
cluster. You need this command after foci serve --adopt, or after a restore that ran without the key.
Run it on a node, as root or as the node's user.

The keys come from a saved cluster.key, or from an encrypted repository at LOCATION. With LOCATION, the
node also gets the master keys. Afterwards, run foci confirm-restore to accept the old credentials of
mounts and clients.

With --out, the command only writes the backup's cluster.key and master.key to a directory, and needs no
cluster.

  # Recover the secrets with a key that has turned up
  foci cluster-key recover --old-key old/cluster.key
  # Recover the secrets and the master keys from a backup
  foci cluster-key recover /mnt/backup/repo --recovery-key recovery.key
  # Get the files for foci serve DISK... --key keys/cluster.key --master-key-file keys/master.key
  foci cluster-key recover /mnt/backup/repo --recovery-key recovery.key --out keys`

// keyRecovery is one run of foci cluster-key recover.
type keyRecovery struct {
	backupFlags
	old oldKeyFlags
	out string
}

func clusterKeyRecover(a *command.App) *cobra.Command {
	var q keyRecovery
	c := &cobra.Command{
		Use: "recover [LOCATION]", Short: "Recover secrets and credentials with a former cluster key", Long: clusterKeyRecoverHelp,
	}
	c.Flags().StringVar(&q.out, "out", "", "only write the keys from LOCATION to this `directory`")
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := q.check(c, args); err != nil {
			return err
		}
		if len(args) == 0 {
			return q.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error { return q.recover(ctx, cl, nil) })
		}
		return q.with(c.Context(), args[0], q.out == "", 0, func(ctx context.Context, cl *client.Client, l location) error {
			from, err := l.choose(ctx, backup.Choice{ID: q.id})
			if err != nil {
				return err
			}
			keys, err := l.keys(ctx, backup.Summarize(from).Backup)
			switch {
			case err != nil:
				return err
			case keys == nil:
				return command.Usagef("--recovery-key is missing: only the recovery key opens the keys in an encrypted repository")
			case len(keys.Cluster) == 0:
				return &foci.Error{Kind: foci.NotFound, Where: args[0], Msg: "the repository holds no keys that this recovery key opens"}
			case q.out != "":
				if keys.IsOfOtherKey {
					q.app.Message("the backup was made under another recovery key, so these keys may not be the backup's keys")
				}
				return q.writeKeys(keys.Cluster, keys.Masters.Text())
			}
			return q.recover(ctx, cl, keys)
		})
	}
	q.old.add(c)
	q.addID(c)
	q.locationFlags.add(a, c)
	q.addAsOf(c)
	return c
}

func (q *keyRecovery) check(c *cobra.Command, args []string) error {
	for _, name := range []string{"old-key", "dir", "out", "backup"} {
		if c.Flags().Changed(name) && c.Flag(name).Value.String() == "" {
			return command.Usagef("--%s is empty: give it a value, or leave it out", name)
		}
	}
	for _, name := range []string{"out", "backup", "recovery-key", "endpoint", "secret", "region", "addressing", "ca", "as-of"} {
		if c.Flags().Changed(name) && len(args) == 0 {
			return command.Usagef("--%s needs the LOCATION of a repository", name)
		}
	}
	switch {
	case len(args) == 0 && q.old.file == "":
		return command.Usagef("no key: give --old-key FILE, or a LOCATION and --recovery-key FILE")
	case q.out != "" && q.old != oldKeyFlags{}:
		return command.Usagef("--out cannot be combined with --old-key or --dir")
	}
	return nil
}

func (q *keyRecovery) recover(ctx context.Context, cl *client.Client, unsealed *cryptrepo.Keys) error {
	k, err := q.old.load(ctx, q.app, &q.Remote, cl, unsealed)
	if err != nil {
		return err
	}
	if err = k.Prepare(ctx, peer.Of(cl).Layout().DataKeys); err == nil {
		err = k.Finish(ctx)
	}
	for _, note := range k.notes {
		q.app.Message("%s", note)
	}
	if err != nil {
		return err
	}
	remedies, err := lockedSecrets(ctx, cl)
	if err != nil {
		return err
	}
	if len(remedies) > 0 {
		return &foci.Error{
			Kind: foci.Denied, Msg: "the keys do not open " + command.Plural(len(remedies), "stored secret"),
			Fix: "try another key, or replace the secrets that foci doctor lists",
		}
	}
	if waits, _ := held.Any(ctx, cl.Session(client.SessionOptions{})); waits { // foci doctor repeats the advice.
		q.app.Message("run foci confirm-restore to let the old credentials of mounts and clients work again")
	}
	return q.app.Print(struct{}{}, func() error { return q.app.Line("all stored secrets are usable") })
}

func (q *keyRecovery) writeKeys(clusterKeys []auth.Key, masterKeys []byte) error {
	all := []credential.File{{Name: credential.KeyFile, For: "foci serve --key", Text: auth.KeysText(clusterKeys...), Mode: 0o600}}
	if len(masterKeys) > 0 {
		all = append(all, credential.File{Name: credential.MasterKeyFile, For: "foci serve --master-key-file", Text: masterKeys, Mode: 0o600})
	}
	if err := credential.WriteNew("recover", q.out, all); err != nil {
		return err
	}
	for _, f := range all {
		err := q.app.Print(f, func() error { return q.app.Line("wrote %s, for %s", filepath.Join(q.out, f.Name), f.For) })
		if err != nil {
			return err
		}
	}
	return nil
}
